package textfile

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"slices"
	"unicode/utf8"
)

// Reader is Decode for a stream. It returns all text before an InvalidError, and never waits for more
// than the rest of a character or mark. Unlike transform.Reader, it reads as much as its caller asks for:
// a bufio.Scanner searches a long line again after each read.
type Reader struct {
	Mark Mark // known after the first Read

	in         io.Reader
	keepsBytes bool // if there is no mark
	isStarted  bool
	raw, text  []byte // not yet decoded, and not yet returned
	err        error
}

// NewReader returns a reader of text.
func NewReader(in io.Reader) *Reader { return &Reader{in: in} }

// NewLineReader returns a reader of record lines. Without a byte-order mark, they may be no text, and
// stay as they are.
func NewLineReader(in io.Reader) *Reader { return &Reader{in: in, keepsBytes: true} }

// Read implements io.Reader.
func (r *Reader) Read(p []byte) (int, error) {
	for len(r.text) == 0 && len(p) > 0 {
		r.text = nil // an idle stream holds no buffer
		if r.err != nil {
			return 0, r.err
		}
		n, err := r.in.Read(p)
		if r.isStarted && r.isBinary() {
			return n, err
		}
		if r.err = err; r.isStarted && len(r.raw) == 0 {
			r.raw = p[:n] // saves a copy. decode clones what it leaves, and UTF-8 fits p again
		} else {
			r.raw = append(r.raw, p[:n]...)
		}
		r.decode()
	}
	n := copy(p, r.text)
	r.text = r.text[n:]
	return n, nil
}

func (r *Reader) isBinary() bool { return r.keepsBytes && len(r.Mark) == 0 }

// decode moves the complete characters from raw to text.
func (r *Reader) decode() {
	if !r.isStarted {
		// A mark has up to three bytes, and none is ASCII. So a short line does not wait for the next.
		hasASCII := slices.ContainsFunc(r.raw, func(c byte) bool { return c < utf8.RuneSelf })
		if len(r.raw) < 3 && !hasASCII && r.err == nil {
			return
		}
		r.Mark, r.isStarted = MarkOf(r.raw), true
		r.raw = r.raw[len(r.Mark):]
	}
	if r.isBinary() {
		r.text, r.raw = r.raw, nil
		return
	}
	text, err := r.Mark.Decode(r.raw, errors.Is(r.err, io.EOF))
	r.text, r.raw, r.err = text, bytes.Clone(r.raw[r.Mark.Size(text):]), cmp.Or(err, r.err)
}
