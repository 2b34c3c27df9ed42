package console

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/protocol/record"
)

// The parts of a record that can be downloaded. The values of its headers follow.
const (
	keyPart = iota
	valuePart
	firstHeaderPart
)

var errNoHeader = notFound("The record has no such header.")

// parsePart reads key, value or header-N.
func parsePart(name string) (part int, ok bool) {
	if number, isHeader := strings.CutPrefix(name, "header-"); isHeader {
		n, err := strconv.ParseUint(number, 10, 16)
		return firstHeaderPart + int(n), err == nil
	}
	if name == "key" {
		return keyPart, true
	}
	return valuePart, name == "value"
}

func partOf(r *kgo.Record, part int) ([]byte, error) {
	switch {
	case part == keyPart:
		return r.Key, nil
	case part == valuePart:
		return r.Value, nil
	case part-firstHeaderPart < len(r.Headers):
		return r.Headers[part-firstHeaderPart].Value, nil
	}
	return nil, errNoHeader
}

// readPart moves to a part of the record that seek has found.
func (s *stream) readPart(part int) (size int64, data io.Reader, err error) {
	advance := func(fields int) {
		for ; fields > 0 && err == nil; fields-- {
			size, data, err = s.read()
		}
	}
	if advance(min(part, valuePart) + 1); err != nil || part < firstHeaderPart {
		return size, data, err
	}
	headers, err := s.number()
	if err == nil && int64(part-firstHeaderPart) >= headers {
		err = errNoHeader
	}
	advance(2 * (part - firstHeaderPart + 1)) // names and values
	return size, data, err
}

// download sends the bytes of a key, a value or a header as a file, whatever their number.
func (s *Console) download(k *cluster, w http.ResponseWriter, r *http.Request) {
	part, ok := parsePart(r.PathValue("part"))
	if !ok {
		s.render(w, k, failed(notFound("Page not found.")))
		return
	}
	watched, stop := s.watch(k, w, r, k.mayRead(r))
	defer stop()
	ctx, cancel := context.WithTimeout(watched, patience)
	defer cancel()
	r = r.WithContext(ctx)
	t, found, _, _, err := k.records.find(r)
	partition, offset, _ := position(r)
	send := func(size int64, data io.Reader) {
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="%s-%d-%d.%s"`,
			t.Topic, partition, offset, r.PathValue("part")))
		w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
		_, _ = io.Copy(revocable{watched, w}, data) // fails if the browser has gone
	}
	if large := (*tooLarge)(nil); errors.As(err, &large) {
		err = k.records.visit(r.Context(), t, partition, offset, func(s *stream) error {
			if _, err := s.seek(offset); err != nil {
				return err
			}
			size, data, err := s.readPart(part)
			if err != nil {
				return err
			}
			browser := http.NewResponseController(w)
			verify := func() error { return s.verify(&patient{&s.stored, s.conn, browser}) }
			if size > 0 {
				send(size, &verified{&patient{data, s.conn, browser}, size, verify})
			} else if err = verify(); err == nil {
				send(0, data)
			}
			return err
		})
	} else if err == nil {
		var data []byte
		if data, err = partOf(found.Record, part); err == nil {
			send(int64(len(data)), bytes.NewReader(data))
		}
	}
	if errors.Is(err, record.ErrTooLarge) {
		err = &failure{http.StatusNotImplemented,
			"The console cannot decompress this record. A consumer can read it: " + s.shell("consume "+t.Topic)}
	}
	if err != nil {
		s.render(w, k, failed(namePermission(r, err)))
	}
}

// verified withholds the last bytes of a download unless verify succeeds. The browser then gets
// less than Content-Length, and reports a failure.
type verified struct {
	io.Reader
	left   int64
	verify func() error
}

// Read implements io.Reader.
func (v *verified) Read(b []byte) (int, error) {
	n, err := v.Reader.Read(b)
	if v.left -= int64(n); n > 0 && v.left == 0 {
		if err := v.verify(); err != nil {
			return 0, err
		}
	}
	return n, err
}

// patient reads a stream for a browser for as long as both go on.
type patient struct {
	io.Reader
	broker  net.Conn
	browser *http.ResponseController
}

// Read implements io.Reader.
func (p *patient) Read(b []byte) (int, error) {
	end := time.Now().Add(stall)
	if err := errors.Join(p.broker.SetReadDeadline(end), p.browser.SetWriteDeadline(end)); err != nil {
		return 0, err
	}
	return p.Reader.Read(b)
}
