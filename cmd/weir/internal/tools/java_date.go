package tools

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// dateFormat prints a time by a pattern of Java's SimpleDateFormat.
type dateFormat []func(time.Time) string

// dateLetters are the letters of the patterns. Numbers have at least as many digits as there are
// letters.
var dateLetters = map[rune]func(t time.Time, letters int) string{
	'y': func(t time.Time, n int) string {
		if n == 2 {
			return fmt.Sprintf("%02d", t.Year()%100)
		}
		return digit(t.Year(), n)
	},
	'M': func(t time.Time, n int) string { return dateName(t.Month().String(), int(t.Month()), n) },
	'd': func(t time.Time, n int) string { return digit(t.Day(), n) },
	'D': func(t time.Time, n int) string { return digit(t.YearDay(), n) },
	'H': func(t time.Time, n int) string { return digit(t.Hour(), n) },
	'k': func(t time.Time, n int) string { return digit((t.Hour()+23)%24+1, n) },
	'K': func(t time.Time, n int) string { return digit(t.Hour()%12, n) },
	'h': func(t time.Time, n int) string { return digit((t.Hour()+11)%12+1, n) },
	'm': func(t time.Time, n int) string { return digit(t.Minute(), n) },
	's': func(t time.Time, n int) string { return digit(t.Second(), n) },
	'S': func(t time.Time, n int) string { return digit(t.Nanosecond()/1e6, n) },
	'a': func(t time.Time, _ int) string { return t.Format("PM") },
	'z': func(t time.Time, _ int) string { return t.Format("MST") },
	'Z': func(t time.Time, _ int) string { return t.Format("-0700") },
	'X': func(t time.Time, n int) string { return t.Format([]string{"Z07", "Z0700", "Z07:00"}[min(n, 3)-1]) },
	'E': func(t time.Time, n int) string {
		if n < 4 {
			return t.Format("Mon")
		}
		return t.Format("Monday")
	},
}

func digit(value, width int) string { return fmt.Sprintf("%0*d", width, value) }

func dateName(name string, number, letters int) string {
	switch {
	case letters < 3:
		return digit(number, letters)
	case letters == 3:
		return name[:3]
	}
	return name
}

// parseDateFormat reads a pattern. Text in single quotes stands for itself.
func parseDateFormat(pattern string) (dateFormat, error) {
	var f dateFormat
	text := func(s string) { f = append(f, func(time.Time) string { return s }) }
	letters := []rune(pattern)
	for i := 0; i < len(letters); {
		r := letters[i]
		n := 1
		for i+n < len(letters) && letters[i+n] == r && r != '\'' {
			n++
		}
		i += n
		write, ok := dateLetters[r]
		switch {
		case ok:
			f = append(f, func(at time.Time) string { return write(at, n) })
		case r == '\'':
			quoted, length, err := readQuoted(letters[i:])
			if err != nil {
				return nil, err
			}
			i += length
			text(quoted)
		case r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z':
			return nil, fmt.Errorf("Illegal pattern character '%c'", r)
		default:
			text(strings.Repeat(string(r), n))
		}
	}
	return f, nil
}

// readQuoted reads the text after a quote, up to the next single one. Two quotes stand for a quote.
func readQuoted(letters []rune) (text string, length int, err error) {
	for i := 0; i < len(letters); i++ {
		switch {
		case letters[i] != '\'':
			text += string(letters[i])
		case i+1 < len(letters) && letters[i+1] == '\'':
			text += "'"
			i++
		case text == "":
			return "'", i + 1, nil
		default:
			return text, i + 1, nil
		}
	}
	return "", 0, errors.New("Unterminated quote")
}

func (f dateFormat) format(t time.Time) string {
	var b strings.Builder
	for _, part := range f {
		b.WriteString(part(t))
	}
	return b.String()
}
