package httpmemory

import (
	"bufio"
	"encoding/json"
	"io"
	"iter"
	"reflect"
)

// WriteJSON writes a value and a line break. It writes a list element by element: package json
// would hold the text of the whole list, which is often larger than the list itself.
func WriteJSON(w io.Writer, value any) error {
	list := reflect.ValueOf(value)
	if list.Kind() != reflect.Slice || list.IsNil() || list.Type().Elem().Kind() == reflect.Uint8 {
		out := json.NewEncoder(w)
		out.SetEscapeHTML(false)
		return out.Encode(value)
	}
	out := bufio.NewWriter(w)
	if err := WriteList(out, func(yield func(any) bool) {
		for i := range list.Len() {
			if !yield(list.Index(i).Interface()) {
				return
			}
		}
	}); err != nil {
		return err
	}
	_ = out.WriteByte('\n') // Flush returns the error
	return out.Flush()
}

// WriteList writes a list as JSON, element by element.
func WriteList[T any](w *bufio.Writer, all iter.Seq[T]) error {
	out := json.NewEncoder(withoutBreaks{w})
	out.SetEscapeHTML(false)
	separator := byte('[')
	for v := range all {
		_ = w.WriteByte(separator)
		if err := out.Encode(v); err != nil {
			return err
		}
		separator = ','
	}
	if separator == '[' {
		_ = w.WriteByte('[')
	}
	return w.WriteByte(']')
}

// withoutBreaks drops the line break that an encoder writes after each value.
type withoutBreaks struct{ io.Writer }

func (w withoutBreaks) Write(text []byte) (int, error) {
	n, err := w.Writer.Write(text[:len(text)-1])
	return n + 1, err
}

// CountElements counts the elements of the lists in a JSON object, and the members of the objects
// there, down to a depth. The elements of the outermost lists have the depth 2.
func CountElements(body []byte, deepest int) int {
	count, depth := 1, 0
	inString := false
	for i := 0; i < len(body); i++ {
		switch c := body[i]; {
		case inString && c == '\\':
			i++ // the next character is part of the string
		case c == '"':
			inString = !inString
		case inString:
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			depth--
		case c == ',' && depth >= 2 && depth <= deepest:
			count++
		}
	}
	return count
}
