package differential

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fields describes a request, or a part of one, by kmsg's field names and with Kafka's ids. Fields
// that are missing or nil keep their defaults. Unlike kmsg's types, one description fits the
// similar parts of many requests.
type fields map[string]any

// idMap maps the ids that one broker has chosen to those of the other. Each kind of id has its own
// Go type.
type idMap map[any]any

var idFields = map[string]bool{"TopicID": true, "ProducerID": true, "ProducerIDFilters": true, "MemberID": true, "LeaderID": true, "SessionID": true}

// isChosenID reports whether the value of a field is an id that a broker may have chosen.
func isChosenID(field string, value any) bool {
	if !idFields[field] {
		return false
	}
	switch v := value.(type) {
	case [16]byte:
		return v != [16]byte{}
	case int64:
		return v >= 0
	case int32:
		return field == "SessionID" && v != 0
	case string:
		return v != ""
	}
	return false
}

func (ids idMap) translate(field string, value any) any {
	if isChosenID(field, value) && ids[value] != nil {
		return ids[value]
	}
	return value
}

// build returns the request with translated ids.
func (f fields) build(key kmsg.Key, ids idMap) kmsg.Request {
	request := key.Request()
	ids.fill(reflect.ValueOf(request).Elem(), "", f)
	return request
}

func (ids idMap) fill(to reflect.Value, field string, value any) {
	if b, ok := value.(batch); ok {
		b.producer = ids.translate("ProducerID", b.producer).(int64)
		to.SetBytes(b.encode())
		return
	}
	switch from := reflect.ValueOf(value); {
	case value == nil:
	case to.Kind() == reflect.Pointer:
		to.Set(reflect.New(to.Type().Elem()))
		ids.fill(to.Elem(), field, value)
	case to.Kind() == reflect.Struct:
		to.Addr().Interface().(interface{ Default() }).Default()
		for name, v := range value.(fields) {
			if f := to.FieldByName(name); f.IsValid() {
				ids.fill(f, name, v)
			} else if name != "Topic" && name != "TopicID" { // many requests have only one of them
				panic(fmt.Sprintf("%s has no field %s", to.Type(), name))
			}
		}
	case to.Kind() == reflect.Slice:
		to.Set(reflect.MakeSlice(to.Type(), from.Len(), from.Len()))
		for i := range from.Len() {
			ids.fill(to.Index(i), field, from.Index(i).Interface())
		}
	default:
		to.Set(reflect.ValueOf(ids.translate(field, from.Convert(to.Type()).Interface())))
	}
}

func (f fields) String() string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if f[name] != nil {
			parts = append(parts, name+":"+formatValue(f[name]))
		}
	}
	return "{" + strings.Join(parts, " ") + "}"
}

// formatValue formats a field of a request for the trace.
func formatValue(value any) string {
	switch v := value.(type) {
	case [16]byte:
		return fmt.Sprintf("%x", v[:4])
	case []byte:
		return fmt.Sprintf("%q", strings.ReplaceAll(string(v), "\x00", "."))
	case string:
		return short(v)
	case batch:
		var times []string
		for _, r := range v.records {
			times = append(times, relativeTime(v.first+r.time))
		}
		return fmt.Sprintf("(producer %d epoch %d sequence %d attributes %#x times %v)", v.producer, v.epoch, v.sequence, v.attributes, times)
	}
	return fmt.Sprint(value)
}
