package console

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"html/template"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"weir/client/where"
	"weir/internal/text/quantity"

	"weir/client"
)

// content is a key, a value or a header, as text.
type content struct {
	// Kind is null, empty, text, JSON, number, binary, the format of a schema, or the message of an
	// internal topic.
	Kind    string
	Text    string
	Cut     bool // Text is not everything
	Shown   int  // bytes that Text shows, 0 if Text is not the data itself
	Size    int
	Words   string // what it means, or ""
	Schema  string // by which it was decoded, or ""
	Problem string // why the schema that it names was not used
	Hint    string // what would decode it
	Guess   string // why its message type is uncertain
	JSON    bool   // Text is JSON, or its beginning
	Exact   bool   // Text is complete, and means the same as the data if it is pasted
	Dumped  bool   // Text has lines of hexadecimal numbers, which must not be broken

	cause  error // why data that names a schema is not decoded
	isLong bool  // the cause says that the data only seems to name one: see records.Codec.IsLong
}

// Plain reports whether Text is what the producer wrote, not a description of it.
func (c content) Plain() bool { return c.Kind == "text" || c.Kind == "JSON" || c.Schema != "" }

// describe returns data as at most about most bytes of text.
func describe(data []byte, most int) content {
	c := content{Size: len(data)}
	switch {
	case data == nil:
		c.Kind = "null"
		c.Text = "null"
	case len(data) == 0:
		c.Kind = "empty"
		c.Text = "empty"
	case where.IsText(data):
		c.Kind = "text"
		show := visible
		if isJSON(data) {
			c.Kind, show = "JSON", visibleJSON
		}
		c.Text, c.Shown = show(data, most)
		c.Cut, c.Exact = c.Shown < len(data), c.Text == string(data)
	case len(data) == 8 || len(data) == 4:
		c.Kind = "number"
		n, _ := where.Integer(data)
		c.Text = strconv.FormatInt(n, 10)
	default:
		c.Kind = "binary"
		c.Shown = min(len(data), most/3)
		c.Text, c.Cut = fmt.Sprintf("% x", data[:c.Shown]), c.Shown < len(data)
	}
	return c
}

// isJSON reports whether data is an object or an array in JSON.
func isJSON(data []byte) bool {
	first := bytes.TrimLeft(data, " \t\r\n")
	return len(first) > 0 && strings.IndexByte("{[", first[0]) >= 0 && json.Valid(data)
}

// visible returns text in which every character can be seen and none changes the direction or the
// place of others: control characters and the like become escapes such as \x1b. shown is how many
// bytes of data fit into most bytes of text.
func visible(data []byte, most int) (text string, shown int) {
	var b strings.Builder
	for i := 0; i < len(data); {
		if b.Len() >= most {
			return b.String(), i
		}
		r, n := utf8.DecodeRune(data[i:])
		switch {
		case r == utf8.RuneError && n == 1:
			fmt.Fprintf(&b, `\x%02x`, data[i])
		case r == '\n' || r == '\t' || !hidden(r):
			b.WriteRune(r)
		case r == '\r':
			b.WriteString(`\r`)
		case r < 0x80:
			fmt.Fprintf(&b, `\x%02x`, r)
		case r > 0xffff:
			fmt.Fprintf(&b, `\U%08x`, r)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
		i += n
	}
	return b.String(), len(data)
}

// visibleJSON is visible for valid JSON, which keeps its meaning. Escapes of visible non-ASCII characters, as Python
// writes them, become those characters.
func visibleJSON(data []byte, most int) (text string, shown int) {
	var b strings.Builder
	for shown < len(data) && b.Len() < most {
		r, n := decodeJSONRune(data[shown:])
		switch {
		case r == '\\':
			b.Write(data[shown : shown+n])
		case r == utf8.RuneError && n == 1:
			fmt.Fprintf(&b, `\x%02x`, data[shown]) // JSON has no spelling for it
		case r == '\r': // can only be white space
		case r == '\n' || r == '\t' || !hidden(r):
			b.WriteRune(r)
		default:
			for _, unit := range utf16.AppendRune(nil, r) {
				fmt.Fprintf(&b, `\u%04x`, unit)
			}
		}
		shown += n
	}
	return b.String(), shown
}

// decodeJSONRune returns the first character of JSON text. An escape that must stay is a backslash of two bytes.
func decodeJSONRune(data []byte) (r rune, size int) {
	if data[0] != '\\' || len(data) == 1 {
		return utf8.DecodeRune(data)
	}
	unit := func(at int) rune {
		if len(data) < at+6 || data[at] != '\\' || data[at+1] != 'u' {
			return 0
		}
		n, _ := strconv.ParseUint(string(data[at+2:at+6]), 16, 16) // 0 if it is invalid
		return rune(n)
	}
	if r, size = unit(0), 6; utf16.IsSurrogate(r) {
		r, size = utf16.DecodeRune(r, unit(6)), 12
	}
	if r < utf8.RuneSelf || r == utf8.RuneError || unicode.IsSpace(r) {
		return '\\', 2
	}
	return r, size
}

// hidden reports whether a character is invisible. Joiners stay: they are part of letters and of
// emoji.
func hidden(r rune) bool {
	return unicode.IsControl(r) || unicode.In(r, unicode.Cf, unicode.Zl, unicode.Zp, unicode.Co) && r != '\u200c' &&
		r != '\u200d'
}

// safeText is visible for short texts, such as messages of brokers.
func safeText(s string) string {
	text, _ := visible([]byte(s), 2000)
	return text
}

// safe is visible for names, such as those of groups. They stay in one line: browsers would show a
// line break or a tab as a space, and two different names as the same.
func safe(s string) string {
	return strings.NewReplacer("\n", `\n`, "\t", `\t`).Replace(safeText(s))
}

// indented returns JSON with line breaks. Other text stays as it is.
func indented(data []byte) []byte {
	var b bytes.Buffer
	if json.Indent(&b, data, "", "  ") != nil {
		return data
	}
	return b.Bytes()
}

// dump makes c show the beginning of data as hexadecimal numbers beside their characters.
func (c *content) dump(data []byte, most int) {
	c.Dumped = true
	c.Shown = min(len(data), most)
	c.Text, c.Cut = hex.Dump(data[:c.Shown]), c.Shown < c.Size
}

// functions are what templates can call.
var functions = template.FuncMap{
	"known": func(n int64) string { // -1 stands for a number that is not known
		if n < 0 {
			return "unknown"
		}
		return count(n)
	},
	"count": func(n any) string { return count(reflect.ValueOf(n).Int()) },
	// lag also formats other sums that can lack partitions.
	"lag":    func(sum int64, isExact bool) string { return client.FormatLag(sum, isExact, count) },
	"bytes":  func(n any) string { return size(reflect.ValueOf(n).Int()) },
	"plural": func(n any, what string) string { return plural(reflect.ValueOf(n).Int(), what) },
	"safe":   safe, "iso": iso, "since": since, "sentence": sentence,
	"clock": func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05.000") },
	"ids":   ids, "age": client.Age, "join": strings.Join,
	"isTopic": func(name string) bool { return client.CheckTopicName(name) == nil },
}

// ids lists the ids of brokers.
func ids(all []int32) string {
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(all), " ", ", "), "[]")
}

func iso(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// count formats a number with a thin space between thousands.
func count[T int | int32 | int64](n T) string {
	s := strconv.FormatInt(int64(n), 10)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "\u202f" + s[i:]
	}
	return s
}

func plural[T int | int32 | int64](n T, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return count(n) + " " + what + "s"
}

// size formats a number of bytes.
func size[T int | int64](n T) string { return quantity.Bytes(int64(n), 2) }

// since formats a time that has passed.
func since(d time.Duration) string {
	switch {
	case d < time.Millisecond:
		return fmt.Sprintf("%d µs", d.Microseconds())
	case d < 10*time.Millisecond:
		return fmt.Sprintf("%.1f ms", d.Seconds()*1000)
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}
