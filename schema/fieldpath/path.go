package fieldpath

import (
	"errors"
	"slices"
	"strconv"
	"strings"
)

// Path is a parsed path.
type Path struct {
	Text  string // without the quotation marks around it
	Steps []Step
	// Literal is the text split at dots, or nil if that leaves an empty name. It is a second meaning,
	// because names such as "size[cm]" and "/health" need no escapes.
	Literal []Step
	// Invalid is why the text has only its literal meaning, which is then in Steps too.
	Invalid error
	// Head is the first name in lower case, if it can be a word such as @key: in $.@key, it is only a
	// field. Rest is the text after it.
	Head, Rest string
}

// ErrQuotes is the error for a path with text after its closing quotation mark, or without that mark.
var ErrQuotes = errors.New("the quotation marks must be around the whole path")

// Parse parses a path. After an error, only its Text is set.
func Parse(text string) (Path, error) {
	if text = strings.TrimSpace(text); strings.HasPrefix(text, `"`) || strings.HasPrefix(text, "'") {
		name, end := Unquote(text)
		if end != len(text) {
			return Path{Text: text}, ErrQuotes
		}
		text = name
	}
	p := Path{Text: text, Literal: splitAtDots(text)}
	if strings.HasPrefix(text, ".") { // as in jq
		text = "$" + text
	}
	if p.Steps, p.Invalid = parseSteps(text); p.Invalid != nil {
		if p.Literal == nil {
			return Path{Text: p.Text}, p.Invalid
		}
		p.Steps = p.Literal
	}
	first := p.Steps[0].Name
	rest, ok := strings.CutPrefix(text, first)
	if !ok && !strings.HasPrefix(first, "@") {
		rest, ok = strings.CutPrefix(p.Text, "."+first)
	}
	if ok {
		p.Head, p.Rest = strings.ToLower(first), rest
	}
	return p, nil
}

// splitAtDots returns the steps of Path.Literal. The first ** is a wildcard, if a name follows.
func splitAtDots(text string) (steps []Step) {
	names := strings.Split(text, ".")
	deep := slices.Index(names[:len(names)-1], "**")
	for i, name := range names {
		switch {
		case name == "":
			return nil
		case name == "*":
			steps = append(steps, Step{AnyName, name})
		case i == deep:
			steps = append(steps, Step{AnyPath, name})
		default:
			steps = append(steps, Step{Field, name})
		}
	}
	return steps
}

// Unquote returns the text in the quotation marks with which a text begins, and their end. In
// single marks, as in SQL, two marks stand for one.
func Unquote(text string) (value string, end int) {
	if text[0] == '"' {
		quoted, err := strconv.QuotedPrefix(text)
		if err != nil {
			return "", 0
		}
		value, _ = strconv.Unquote(quoted)
		return value, len(quoted)
	}
	var out strings.Builder
	for i := 1; i < len(text); i++ {
		switch {
		case text[i] != '\'':
			out.WriteByte(text[i])
		case i+1 < len(text) && text[i+1] == '\'':
			out.WriteByte('\'')
			i++
		default:
			return out.String(), i + 1
		}
	}
	return "", 0
}
