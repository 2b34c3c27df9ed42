package registry

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strconv"
	"strings"

	"weir/internal/text/textfile"
	"weir/schema/state"
)

// decodeBody decodes the JSON in the body of a request. Like Jackson, which Confluent's registry
// uses, it reads byte-order marks, and converts numbers to text and the other way round.
func decodeBody(body []byte, into any) error {
	body, err := textfile.DecodeBytes(body)
	if err != nil {
		return badBody(err.Error())
	}
	if text := bytes.TrimSpace(body); len(text) == 0 || string(text) == "null" {
		return &state.Error{
			Code:    http.StatusUnprocessableEntity,
			Message: "The request has no body, but must not be null",
		}
	}
	err = json.Unmarshal(body, into)
	if _, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		if converted := convertBody(body, reflect.TypeOf(into)); converted != nil {
			reflect.ValueOf(into).Elem().SetZero()
			err = json.Unmarshal(converted, into)
		}
	}
	if err != nil {
		return badBody(explainJSON(err))
	}
	return nil
}

func badBody(why string) error {
	return &state.Error{
		Code:    http.StatusBadRequest,
		Message: "The body of the request cannot be read: " + why,
	}
}

// explainJSON describes an error of package json without the names of Go's types.
func explainJSON(err error) string {
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err.Error()
	}
	what := "the body"
	if wrong.Field != "" {
		what = wrong.Field
	}
	found, _, _ := strings.Cut(wrong.Value, " ") // without the number itself
	return fmt.Sprintf("%s must be %s, but has the type %s", what, describeType(wrong.Type), found)
}

func describeType(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Slice:
		return "a list"
	case reflect.Struct, reflect.Map:
		return "an object"
	}
	return "a 32-bit integer"
}

// convertBody returns JSON in which single values have the types of the fields in t, as far as that
// is possible. It returns nil for a text that is no JSON.
func convertBody(text []byte, t reflect.Type) []byte {
	var value any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if d.Decode(&value) != nil {
		return nil
	}
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	if e.Encode(convertValue(value, t)) != nil {
		return nil
	}
	return out.Bytes()
}

// convertValue converts a value for a field of type t. It returns other values as they are.
func convertValue(value any, t reflect.Type) any {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch v := value.(type) {
	case map[string]any:
		for name, member := range v {
			if m := memberType(t, name); m != nil {
				v[name] = convertValue(member, m)
			}
		}
	case []any:
		for i := range v {
			if t.Kind() == reflect.Slice {
				v[i] = convertValue(v[i], t.Elem())
			}
		}
	case json.Number:
		if t.Kind() == reflect.String {
			return v.String()
		}
		if f, err := v.Float64(); err == nil && t.Kind() == reflect.Int32 {
			return int64(f)
		}
	case bool:
		if t.Kind() == reflect.String {
			return strconv.FormatBool(v)
		}
	case string:
		return convertText(v, t)
	}
	return value
}

// convertText converts a text such as "true" or "1" for a field of type t.
func convertText(text string, t reflect.Type) any {
	switch t.Kind() {
	case reflect.Bool:
		if isTrue := strings.EqualFold(text, "true"); isTrue || strings.EqualFold(text, "false") {
			return isTrue
		}
	case reflect.Int32:
		if n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 32); err == nil {
			return n
		}
	}
	return text
}

// memberType returns the type of a member of a JSON object for a struct or a map, or nil.
func memberType(t reflect.Type, name string) reflect.Type {
	switch t.Kind() {
	case reflect.Map:
		return t.Elem()
	case reflect.Struct:
		for _, field := range reflect.VisibleFields(t) {
			tag, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if strings.EqualFold(tag, name) { // as in package json
				return field.Type
			}
		}
	}
	return nil
}
