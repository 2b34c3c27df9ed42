package commands

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/text/lazyregexp"
)

// template is a format string with kcat's placeholders.
type template []templatePart

// templatePart is text, followed by a placeholder unless verb is 0.
type templatePart struct {
	text   string
	verb   byte
	layout string // of binary data, as for kcat -s
}

// FormatPlaceholders describes the placeholders of Reading.Format.
const FormatPlaceholders = "%s value, %k key, %S and %K their sizes, %R the value's size in 4 bytes, %h headers, " +
	"%t topic, %p partition, %o offset, %T timestamp, %% a percent sign"

const layoutLetters = "<>bBhHiIqQcs$ "

func parseTemplate(format string) (t template, err error) {
	for format != "" {
		text, rest, found := strings.Cut(format, "%")
		part := templatePart{text: Unescape(text)}
		if inner, ok := strings.CutPrefix(rest, "{"); ok {
			part.layout, rest, _ = strings.Cut(inner, "}")
			if part.layout == "" || strings.Trim(part.layout, layoutLetters) != "" || rest == "" || rest[0] != 's' && rest[0] != 'k' {
				return nil, fmt.Errorf("a layout is written %%{hB s}s or %%{i}k, with the characters %q", layoutLetters)
			}
		}
		if found && (rest == "" || !strings.Contains("sSRkKhtpoT%", rest[:1])) {
			return nil, fmt.Errorf("unknown placeholder %q: use %s", fmt.Sprintf("%%%.1s", rest), FormatPlaceholders)
		}
		if format = ""; found {
			part.verb, format = rest[0], rest[1:]
		}
		t = append(t, part)
	}
	return t, nil
}

var escapeSequence = lazyregexp.New(`(?s)\\(x0?[[:xdigit:]]{1,2}|[0-9]+|.)`)

// Unescape replaces \n, \r, \t, and the numbers \x1f, \31 and \037. As in kcat, a backslash before another
// character is dropped.
func Unescape(text string) string {
	return escapeSequence().ReplaceAllStringFunc(text, func(escape string) string {
		name := escape[1:]
		if i := strings.Index("nrt", name); i >= 0 {
			return "\n\r\t"[i : i+1]
		}
		if n, err := strconv.ParseUint(strings.Replace(name, "x", "0x", 1), 0, 8); err == nil {
			return string([]byte{byte(n)})
		}
		return name
	})
}

// uses reports whether the template prints the text of a key (k) or value (s).
func (t template) uses(verb byte) bool {
	for _, part := range t {
		if part.verb == verb && part.layout == "" {
			return true
		}
	}
	return false
}

// append formats a record. key and value are what %k and %s print; sizes and layouts apply to the stored bytes.
func (t template) append(out []byte, r *kgo.Record, key, value []byte, terminal bool) (_ []byte, err error) {
	begin := len(out)
	for i := range t {
		part := &t[i]
		out = append(out, part.text...)
		switch part.verb {
		case 's':
			if part.layout == "" || value == nil {
				out = appendValue(out, value, terminal)
			} else {
				out, err = unpack(out, part.layout, r.Value, terminal)
			}
		case 'k':
			if part.layout == "" || key == nil {
				out = appendData(out, key, terminal)
			} else {
				out, err = unpack(out, part.layout, r.Key, terminal)
			}
		case 'S':
			out = strconv.AppendInt(out, sizeOf(r.Value), 10)
		case 'K':
			out = strconv.AppendInt(out, sizeOf(r.Key), 10)
		case 'R':
			size := binary.BigEndian.AppendUint32(make([]byte, 0, 4), uint32(sizeOf(r.Value)))
			out = appendData(out, size, terminal)
		case 'h':
			out = appendHeaders(out, r.Headers, terminal)
		case 't':
			out = appendData(out, r.Topic, terminal)
		case 'p':
			out = strconv.AppendInt(out, int64(r.Partition), 10)
		case 'o':
			out = strconv.AppendInt(out, r.Offset, 10)
		case 'T':
			out = strconv.AppendInt(out, r.Timestamp.UnixMilli(), 10)
		case '%':
			out = append(out, '%')
		}
		if err != nil {
			return out[:begin], fmt.Errorf("offset %d of partition %d of topic %s does not fit %%{%s}%c, so the output is incomplete: %w",
				r.Offset, r.Partition, r.Topic, part.layout, part.verb, err)
		}
	}
	return out, nil
}

func sizeOf(data []byte) int64 {
	if data == nil {
		return -1
	}
	return int64(len(data))
}

func appendHeaders(out []byte, headers []kgo.RecordHeader, terminal bool) []byte {
	for i, h := range headers {
		if i > 0 {
			out = append(out, ',')
		}
		if out = append(appendData(out, h.Key, terminal), '='); h.Value == nil {
			out = append(out, "NULL"...)
		}
		out = appendData(out, h.Value, terminal)
	}
	return out
}

// unpack appends the fields of binary data. Numbers are big-endian until the layout has a <.
func unpack(out []byte, layout string, data []byte, terminal bool) ([]byte, error) {
	isLittle := false
	for _, letter := range []byte(layout) {
		kind := strings.IndexByte("bBhHiIqQ", letter)
		size := 1 << (max(kind, 0) / 2)
		switch {
		case letter == '<', letter == '>':
			isLittle = letter == '<'
		case letter == ' ':
			out = append(out, ' ')
		case letter == 's':
			out, data = appendData(out, data, terminal), nil
		case letter == '$':
			if len(data) > 0 {
				return out, errors.New("it is too long")
			}
		case len(data) < size:
			return out, errors.New("it is too short")
		case letter == 'c':
			out, data = appendData(out, data[:1], terminal), data[1:]
		default:
			var n uint64
			for i := range size {
				if isLittle {
					i = size - 1 - i
				}
				n = n<<8 | uint64(data[i])
			}
			if unused := 64 - 8*size; kind%2 == 0 {
				out = strconv.AppendInt(out, int64(n<<unused)>>unused, 10)
			} else {
				out = strconv.AppendUint(out, n, 10)
			}
			data = data[size:]
		}
	}
	return out, nil
}
