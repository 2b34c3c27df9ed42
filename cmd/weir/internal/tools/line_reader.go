package tools

import (
	"bytes"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
)

// lineReader turns lines into records as Kafka's LineMessageReader does.
type lineReader struct {
	input   io.Reader
	buf     []byte // what was read; the next line begins at start. Records keep parts of it.
	start   int
	end     int
	skipLF  bool // the last line ended with a carriage return
	number  int
	now     time.Time
	hasKey  bool
	headers bool
	lenient bool // ignore.error

	keySeparator, delimiter, pairSeparator, nameSeparator string

	split *regexp.Regexp // the pairs of headers
	null  *string
}

func newLineReader(input io.Reader, p client.Properties) (*lineReader, error) {
	text := func(name, otherwise string) string {
		if v, ok := p[name]; ok {
			return v
		}
		return otherwise
	}
	is := func(name string) bool { return strings.EqualFold(strings.TrimSpace(p[name]), "true") }
	r := &lineReader{
		input: input, hasKey: is("parse.key"), headers: is("parse.headers"), lenient: is("ignore.error"),
		keySeparator: text("key.separator", "\t"), delimiter: text("headers.delimiter", "\t"),
		pairSeparator: text("headers.separator", ","), nameSeparator: text("headers.key.separator", ":"),
	}
	if marker, ok := p["null.marker"]; ok {
		r.null = &marker
	}
	var err error
	if r.split, err = regexp.Compile(r.pairSeparator); err != nil {
		return nil, err
	}
	names := map[string]string{"key.separator": r.keySeparator, "headers.delimiter": r.delimiter,
		"headers.separator": r.pairSeparator, "headers.key.separator": r.nameSeparator}
	for _, pair := range [][2]string{{"headers.delimiter", "headers.separator"},
		{"headers.delimiter", "headers.key.separator"}, {"headers.separator", "headers.key.separator"}} {
		if names[pair[0]] == names[pair[1]] {
			return nil, kafkaError("%s and %s may not be equal", pair[0], pair[1])
		}
	}
	for _, name := range []string{"key.separator", "headers.separator", "headers.delimiter", "headers.key.separator"} {
		if r.null != nil && names[name] == *r.null {
			return nil, kafkaError("null.marker and %s may not be equal", name)
		}
	}
	return r, nil
}

// kafkaError returns a KafkaException.
func kafkaError(format string, a ...any) error {
	return &client.Exception{Class: "org.apache.kafka.common.KafkaException", Message: fmt.Sprintf(format, a...)}
}

// maxLine is the size of the longest line that is read. No broker accepts a record of this size.
const maxLine = 1 << 30

// line returns the next line without its end: a line feed, a carriage return, or both.
func (r *lineReader) line() ([]byte, error) {
	seen := 0 // bytes of the line that were searched already
	for {
		if r.skipLF && r.start < r.end {
			r.skipLF = false
			if r.buf[r.start] == '\n' {
				r.start++
			}
		}
		rest := r.buf[r.start+seen : r.end]
		n := bytes.IndexByte(rest, '\n')
		if n >= 0 {
			rest = rest[:n]
		}
		if cr := bytes.IndexByte(rest, '\r'); cr >= 0 {
			n = cr
			r.skipLF = true
		}
		if n >= 0 {
			line := r.buf[r.start : r.start+seen+n : r.start+seen+n]
			r.start += seen + n + 1
			return line, nil
		}
		seen = r.end - r.start
		if err := r.fill(); err != nil {
			line := r.buf[r.start:r.end]
			r.start = r.end
			if err == io.EOF && len(line) > 0 {
				return line, nil
			}
			return nil, err
		}
	}
}

// fill reads more input and appends it to the rest in the buffer. Records keep parts of a full
// buffer, so fill copies the rest to a new buffer in that case.
func (r *lineReader) fill() error {
	if r.end == len(r.buf) {
		rest := r.buf[r.start:r.end]
		if len(rest) >= maxLine {
			return kafkaError("Line number %d is longer than %d bytes", r.number, maxLine)
		}
		r.buf = make([]byte, max(1<<20, 2*len(rest)))
		r.start, r.end = 0, copy(r.buf, rest)
	}
	n, err := r.input.Read(r.buf[r.end:])
	r.now = time.Now()
	r.end += n
	if n > 0 {
		return nil
	}
	return err
}

// next reads a record.
func (r *lineReader) next(record *kgo.Record) error {
	r.number++
	line, err := r.line()
	if err != nil {
		return err
	}
	if r.number%256 == 0 { // reading the clock takes almost as long as reading a line
		r.now = time.Now()
	}
	record.Timestamp = r.now
	if !r.headers && !r.hasKey {
		record.Value = r.data(line)
		return nil
	}
	text := string(appendJavaText(nil, line))
	rest := text
	headers, hasHeaders, err := r.cut(r.headers, &rest, text, r.delimiter, "headers delimiter")
	if err != nil {
		return err
	}
	key, hasKey, err := r.cut(r.hasKey, &rest, text, r.keySeparator, "key separator")
	if err != nil {
		return err
	}
	if hasKey {
		record.Key = r.data([]byte(key))
	}
	record.Value = r.data([]byte(rest))
	if hasHeaders && (r.null == nil || headers != *r.null) {
		record.Headers, err = r.parseHeaders(headers)
	}
	return err
}

// data returns text as Java encodes it, or nil for the null marker.
func (r *lineReader) data(text []byte) []byte {
	if r.null != nil && string(text) == *r.null {
		return nil
	}
	if utf8.Valid(text) {
		return text
	}
	return appendJavaText(nil, text)
}

// cut takes the part of a line before a separator from rest.
func (r *lineReader) cut(enabled bool, rest *string, line, separator, name string) (string, bool, error) {
	if !enabled {
		return "", false, nil
	}
	before, after, ok := strings.Cut(*rest, separator)
	if !ok {
		if r.lenient {
			return "", false, nil
		}
		return "", false, kafkaError("No %s found on line number %d: '%s'", name, r.number, line)
	}
	*rest = after
	return before, true, nil
}

func (r *lineReader) parseHeaders(text string) ([]kgo.RecordHeader, error) {
	pairs := r.split.Split(text, -1)
	for len(pairs) > 1 && pairs[len(pairs)-1] == "" { // as Java's split
		pairs = pairs[:len(pairs)-1]
	}
	var headers []kgo.RecordHeader
	for _, pair := range pairs {
		name, value, ok := strings.Cut(pair, r.nameSeparator)
		switch {
		case !ok && r.lenient:
			headers = append(headers, kgo.RecordHeader{Key: pair})
			continue
		case !ok:
			return nil, kafkaError("No header key separator found in pair '%s' on line number %d", pair, r.number)
		case r.null != nil && name == *r.null:
			return nil, kafkaError("Header keys should not be equal to the null marker '%s' as they can't be null",
				*r.null)
		}
		headers = append(headers, kgo.RecordHeader{Key: name, Value: r.data([]byte(value))})
	}
	return headers, nil
}
