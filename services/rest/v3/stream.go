package v3

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"weir/internal/net/httpmemory"
	"weir/internal/text/textfile"
	"weir/services/rest/cluster"
)

const (
	// maxRecord limits the JSON of a record in a stream. As the decoder reads ahead, a record can
	// be somewhat longer.
	maxRecord = 16 << 20
	// recordCost is how many bytes of memory a record needs for each byte of its JSON.
	recordCost = 4
	// pendingCost is what a record needs beside its data until it is answered.
	pendingCost = 1 << 10
	// maxPending is how many records of a stream may wait for their answers.
	maxPending = 1000
)

// produceStream writes the records that a client sends one after the other, and answers each of
// them in the same order. It reads the next records before the answers to the previous ones are
// there.
func (a *API) produceStream(w http.ResponseWriter, r *http.Request) {
	q := &request{Request: r, w: w}
	err := q.checkTypes()
	if err == nil {
		err = q.checkCharset()
	}
	if err != nil {
		writeError(w, toAPIError(err))
		return
	}
	control := http.NewResponseController(w)
	// Without these calls, the server would drop the rest of the request at the first answer, and
	// end a stream that lasts long. They fail only for a ResponseWriter without a connection.
	_ = control.EnableFullDuplex()
	_ = control.SetReadDeadline(time.Time{})
	_ = control.SetWriteDeadline(time.Time{})
	w.Header().Set("Content-Type", jsonType)

	// A record that was read is produced even if the client disconnects.
	q.Request = r.WithContext(context.WithoutCancel(r.Context()))
	parts := httpmemory.NewStream(w, q.Request, recordCost)
	all := make(chan *pending, maxPending)
	written := make(chan struct{})
	go func() {
		defer close(written)
		a.answerStream(q, control, all)
	}()
	a.readStream(q, parts, all)
	close(all)
	<-written
	parts.Close()
}

// readStream produces the records of a stream. A record that cannot be produced does not end it,
// but text that is no JSON does.
func (a *API) readStream(q *request, parts *httpmemory.Stream, out chan<- *pending) {
	body := &limitedReader{in: textfile.NewReader(parts)}
	in := newDecoder(body)
	var sequence cluster.Sequence
	for isJSON := true; isJSON; {
		if parts.Next() { // the decoder would keep its large buffer
			in = newDecoder(io.MultiReader(in.Buffered(), body))
		}
		httpmemory.FromContext(q.Context()).AwaitReleases()
		body.left = maxRecord
		record := &recordBody{}
		err := in.Decode(&record)
		switch {
		case errors.Is(err, io.EOF):
			return
		case errors.Is(err, errTooLarge), httpmemory.IsRefusal(err), isExplained(err):
			isJSON = false
		case err != nil:
			err, isJSON = explainJSON(err)
		case record == nil:
			err = badRequest("null is not a record")
		}
		if err != nil {
			out <- &pending{err: err}
			continue
		}
		size := pendingCost + len(record.Key.data()) + len(record.Value.data())
		if err := httpmemory.FromContext(q.Context()).Reserve(q.Context(), size); err != nil {
			out <- &pending{err: err}
			continue
		}
		p := a.produce(q, &sequence, record)
		p.size = size
		out <- p
	}
}

// newDecoder returns a decoder for records.
func newDecoder(in io.Reader) *json.Decoder {
	d := json.NewDecoder(in)
	d.DisallowUnknownFields()
	return d
}

// answerStream writes the answers in the order of the records. It goes on when the client has
// disconnected, because the reader of the stream waits for it.
func (a *API) answerStream(
	q *request, control *http.ResponseController, all <-chan *pending,
) {
	out := bufio.NewWriter(q.w)
	flush := func() {
		_ = out.Flush() // fails only if the client has disconnected
		_ = control.Flush()
	}
	for p := range all {
		if !p.isDone() {
			flush()
		}
		a.wait(q.Context(), p)
		_, _ = out.Write(p.describe())
		httpmemory.FromContext(q.Context()).Release(p.size)
		if len(all) == 0 {
			flush()
		}
	}
	flush()
}

// describe returns the line of the answer for a record.
func (p *pending) describe() []byte {
	var answer any = p.answer
	if p.err != nil {
		answer = inStream(toAPIError(p.err))
	} else {
		p.answer.Code = http.StatusOK
	}
	line := encodeJSONText(answer)
	return append(line, "\r\n"...)
}

// errTooLarge ends a stream.
var errTooLarge = &apiError{http.StatusRequestEntityTooLarge, http.StatusRequestEntityTooLarge,
	fmt.Sprintf("A record has more than %d bytes", maxRecord)}

// limitedReader refuses to read more than left bytes.
type limitedReader struct {
	in   io.Reader
	left int
}

func (l *limitedReader) Read(p []byte) (int, error) {
	if l.left <= 0 {
		return 0, errTooLarge
	}
	n, err := l.in.Read(p[:min(len(p), l.left)])
	l.left -= n
	return n, err
}
