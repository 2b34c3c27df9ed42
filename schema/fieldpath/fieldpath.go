package fieldpath

import (
	"errors"
	"fmt"
	"strings"

	"weir/internal/text/lazyregexp"
)

// Step is a part of a path.
type Step struct {
	Kind Kind
	Name string // of a Field, or the number of an Index
}

// Kind says what a step selects.
type Kind uint8

// The kinds.
const (
	Field     Kind = iota
	Index          // [0] or /0: an element of a list, or the field with this name
	AnyMember      // [*] or []: each element of a list, or each field
	AnyName        // *
	AnyPath        // ** or JSONPath's .., for any number of steps
)

const maxSteps = 100

var (
	errNoName = errors.New("a field has no name")

	number   = lazyregexp.New(`^-?[0-9]+$`)
	brackets = lazyregexp.New(`^\[\s*(?:'((?:\\.|[^'\\])+)'|"((?:\\.|[^"\\])+)"|(\*|[\pL\pN_-]*))\s*\]`)

	pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")
)

// parseSteps parses a path in any of the three notations. Except in a JSON Pointer, a backslash makes the
// next character a part of the name.
func parseSteps(text string) ([]Step, error) {
	if rest, ok := strings.CutPrefix(text, "/"); ok {
		return parsePointer(rest)
	}
	hasRoot := text == "$" || strings.HasPrefix(text, "$.") || strings.HasPrefix(text, "$[")
	if hasRoot {
		text = text[1:]
	} else {
		text = "." + text
	}
	var steps []Step
	for text != "" {
		var s Step
		switch m := brackets().FindStringSubmatch(text); {
		case m != nil:
			s, text = bracketStep(m[1]+m[2], m[3]), text[len(m[0]):]
		case hasRoot && strings.HasPrefix(text, ".."):
			s, text = Step{Kind: AnyPath}, text[1:]
		case strings.HasPrefix(text, ".["):
			text = text[1:]
			continue
		case text[0] == '.':
			s, text = cutName(text[1:], ".[")
		default:
			return nil, fmt.Errorf(`%q is not supported: use [*], [0] or ['name'], or \[ for a bracket in a name`, text)
		}
		steps = append(steps, s)
	}
	return steps, check(steps)
}

func parsePointer(text string) (steps []Step, err error) {
	for name := range strings.SplitSeq(text, "/") {
		if name == "" {
			return nil, errNoName
		}
		steps = append(steps, bracketStep("", pointerEscapes.Replace(name)))
	}
	return steps, check(steps)
}

// bracketStep returns the step for what is between brackets, either with quotes or without.
func bracketStep(quoted, bare string) Step {
	switch {
	case quoted != "":
		s, _ := cutName(quoted, "")
		return Step{Field, s.Name}
	case bare == "" || bare == "*":
		return Step{Kind: AnyMember}
	case bare == "**":
		return Step{Kind: AnyPath}
	case number().MatchString(bare):
		return Step{Index, bare}
	}
	return Step{Field, bare}
}

// cutName reads a name or a wildcard, up to the first unescaped character of ends.
func cutName(text, ends string) (s Step, rest string) {
	var name []byte
	i := 0
	for ; i < len(text) && strings.IndexByte(ends, text[i]) < 0; i++ {
		if text[i] == '\\' && i+1 < len(text) {
			i++
		}
		name = append(name, text[i])
	}
	s.Name = string(name)
	switch text[:i] {
	case "*":
		s.Kind = AnyName
	case "**":
		s.Kind = AnyPath
	}
	return s, text[i:]
}

func check(steps []Step) error {
	switch {
	case len(steps) == 0:
		return errors.New(`it names no field: use * for all fields, or \$ for the field $`)
	case len(steps) > maxSteps:
		return errors.New("it is too long")
	}
	for i, s := range steps {
		switch {
		case s == Step{}:
			return errNoName
		case s.Kind == AnyPath && (i == len(steps)-1 || steps[i+1].Kind == AnyPath):
			return errors.New("the name of a field must follow **")
		}
	}
	return nil
}
