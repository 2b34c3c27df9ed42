package textfile

import (
	"bufio"
	"errors"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// errNoText refuses other encodings than UTF-8 and UTF-16. A guess could damage the data of a
// client, and nobody would notice until somebody reads it.
var errNoText = errors.New("it is neither UTF-8 nor UTF-16")

// DecodeBody returns the body of an HTTP request as UTF-8 without a byte-order mark. Unlike Decode,
// it does not guess. It uses the memory of b if possible.
func DecodeBody(b []byte) ([]byte, error) {
	if order, mark := wide(b); order != nil {
		return decodeWide(b[mark:], order)
	}
	if len(b) >= 3 && string(b[:3]) == byteOrderMark {
		b = b[3:]
	}
	if !utf8.Valid(b) {
		return nil, errNoText
	}
	return b, nil
}

// NewBodyReader is DecodeBody for a body that is read in parts. It never waits for more than two
// bytes, because a client may send the rest later.
func NewBodyReader(body io.Reader) io.Reader { return &bodyReader{body: bufio.NewReader(body)} }

type bodyReader struct {
	body *bufio.Reader
	text io.Reader // nil before the first call of Read
}

func (r *bodyReader) Read(p []byte) (int, error) {
	if r.text == nil {
		r.text = transform.NewReader(r.body, r.chooseDecoder())
	}
	n, err := r.text.Read(p)
	if errors.Is(err, encoding.ErrInvalidUTF8) {
		err = errNoText
	}
	return n, err
}

// chooseDecoder looks at the first bytes, and skips a byte-order mark.
func (r *bodyReader) chooseDecoder() transform.Transformer {
	begin, _ := r.body.Peek(2) // Read returns the error again
	order, mark := wide(begin)
	if order == nil {
		if len(begin) > 0 && begin[0] == byteOrderMark[0] {
			if begin, _ = r.body.Peek(3); string(begin) == byteOrderMark {
				_, _ = r.body.Discard(3) // was peeked
			}
		}
		return encoding.UTF8Validator
	}
	_, _ = r.body.Discard(mark) // was peeked
	endian := unicode.LittleEndian
	if order.Uint16([]byte{0, 1}) == 1 {
		endian = unicode.BigEndian
	}
	return unicode.UTF16(endian, unicode.IgnoreBOM).NewDecoder()
}
