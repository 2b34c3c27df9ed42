package trace

import (
	"encoding/base64"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"weir/config"
)

// Limits of the text of a message.
const (
	maxText  = 4000
	maxItems = 20
	maxWord  = 200
)

// Text formats a message of kmsg as text. It leaves out fields with their zero value. For bytes,
// such as records and passwords, it only shows their number.
func Text(message any) string {
	w := &writer{}
	w.value(reflect.ValueOf(message))
	if w.Len() > maxText {
		return w.String()[:maxText] + "…"
	}
	return w.String()
}

type writer struct{ strings.Builder }

func (w *writer) value(v reflect.Value) {
	if w.Len() > maxText {
		return
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			w.WriteString("null")
			return
		}
		w.value(v.Elem())
	case reflect.Struct:
		w.fields(v)
	case reflect.Slice, reflect.Array:
		w.items(v)
	case reflect.String:
		text := v.String()
		if len(text) > maxWord {
			text = strings.ToValidUTF8(text[:maxWord], "") + "…"
		}
		w.WriteString(strconv.Quote(text))
	default:
		fmt.Fprint(w, v.Interface()) // numbers, and enumerations by their names
	}
}

func (w *writer) items(v reflect.Value) {
	if v.Type().Elem().Kind() == reflect.Uint8 {
		if v.Kind() == reflect.Array { // the id of a topic
			w.WriteString(base64.RawURLEncoding.EncodeToString(v.Slice(0, v.Len()).Bytes()))
			return
		}
		fmt.Fprintf(w, "<%d bytes>", v.Len())
		return
	}
	w.WriteByte('[')
	for i := range min(v.Len(), maxItems) {
		if i > 0 {
			w.WriteString(", ")
		}
		w.value(v.Index(i))
	}
	if more := v.Len() - maxItems; more > 0 {
		fmt.Fprintf(w, ", … %d more", more)
	}
	w.WriteByte(']')
}

func (w *writer) fields(v reflect.Value) {
	t := v.Type()
	w.WriteByte('{')
	first := true
	for i := range t.NumField() {
		f := t.Field(i)
		value := v.Field(i)
		if !f.IsExported() || f.Name == "Version" || f.Name == "UnknownTags" || value.IsZero() {
			continue
		}
		if !first {
			w.WriteString(", ")
		}
		first = false
		w.WriteString(f.Name + ": ")
		if f.Name == "Value" {
			w.configValue(v.FieldByName("Name"), value)
			continue
		}
		w.value(value)
	}
	w.WriteByte('}')
}

// configValue writes the field Value of a struct without secrets. A struct that also has a name is
// a config.
func (w *writer) configValue(name, value reflect.Value) {
	text := reflect.Indirect(value)
	switch {
	case name.Kind() != reflect.String || text.Kind() != reflect.String:
		w.value(value)
	case config.IsSecret(name.String()):
		w.WriteString("<hidden>")
	default:
		w.value(reflect.ValueOf(config.Redact(name.String(), text.String())))
	}
}
