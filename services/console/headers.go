package console

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
)

// A form has a line "name: value" for each header, or "name=value" as in the commands. If that would lose something, all its headers are
// written with backslash escapes. Either way, parseHeaders inverts typedHeaders line by line, so that
// editing one header cannot change another.

// nullHeader is the escape for a null value.
const nullHeader = `\N`

var escapeSeparators = strings.NewReplacer(":", `\x3a`, "=", `\x3d`)

// typedHeaders returns the lines of a form for headers.
func typedHeaders(headers []kgo.RecordHeader) (text string, escaped bool) {
	var plain, lines []string
	for _, h := range headers {
		value := escapeHeader(string(h.Value))
		if h.Value == nil {
			value = nullHeader
		}
		plain = append(plain, h.Key+": "+string(h.Value))
		lines = append(lines, escapeSeparators.Replace(escapeHeader(h.Key))+": "+value)
	}
	if slices.EqualFunc(plain, lines, func(p, l string) bool { return strings.ReplaceAll(p, `\`, `\\`) == l }) {
		return strings.Join(plain, "\n"), false
	}
	return strings.Join(lines, "\n"), true
}

func escapeHeader(text string) string {
	text, _ = visible([]byte(strings.ReplaceAll(text, `\`, `\\`)), math.MaxInt)
	text = strings.ReplaceAll(strings.ReplaceAll(text, "\n", `\n`), "\t", `\t`)
	// Typed names and values are trimmed.
	if r, n := utf8.DecodeRuneInString(text); unicode.IsSpace(r) {
		text = fmt.Sprintf(`\u%04x%s`, r, text[n:])
	}
	if r, n := utf8.DecodeLastRuneInString(text); unicode.IsSpace(r) {
		text = fmt.Sprintf(`%s\u%04x`, text[:len(text)-n], r)
	}
	return text
}

// parseHeaders reads the lines of a form.
func parseHeaders(text string, escaped bool) (headers []kgo.RecordHeader, err error) {
	lines, err := cutLines(text, ": or =", client.CutHeader)
	if err != nil {
		return nil, err
	}
	if err := checkSeparators(text); err != nil {
		return nil, err
	}
	for _, line := range lines {
		name, value := []byte(line[0]), []byte(line[1])
		if escaped {
			if name, err = unescapeHeader(line[0]); err == nil {
				value, err = unescapeHeader(line[1])
			}
			if err != nil {
				return nil, invalid(`Header “%s” has an invalid escape. Write \\ for a backslash.`, line[0])
			}
		}
		headers = append(headers, kgo.RecordHeader{Key: string(name), Value: value})
	}
	return headers, nil
}

// checkSeparators rejects a line whose name can end at a colon or at a later equals sign, as in url:/?a=b
// and ns:key=value.
func checkSeparators(text string) error {
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\r\n")
		name, value, ok := client.CutHeader(line)
		if ok && line[len(name)] == '=' && strings.Contains(name, ":") {
			short, rest, _ := strings.Cut(line, ":")
			return invalid("The header “%s” is ambiguous. Put a colon and a space after its name: “%s: %s” or “%s: %s”.",
				line, short, rest, name, value)
		}
	}
	return nil
}

func unescapeHeader(text string) ([]byte, error) {
	if text == nullHeader {
		return nil, nil
	}
	data := []byte{}
	for text != "" {
		r, isRune, rest, err := strconv.UnquoteChar(text, 0)
		if err != nil {
			return nil, err
		}
		if text = rest; isRune {
			data = utf8.AppendRune(data, r)
		} else {
			data = append(data, byte(r))
		}
	}
	return data, nil
}
