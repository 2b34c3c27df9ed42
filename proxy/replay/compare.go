package replay

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// Rules maps the names of the rules that allow responses to differ to their reasons.
var Rules = map[string]string{
	"addresses": "each cluster has its own hosts, ports and racks",
	"ids":       "each cluster chooses its own ids; requests were translated",
	"moment":    "log ends and metadata depend on timing; records are compared by offset over the whole run",
	"text":      "error messages are free-form text",
	"throttle":  "throttle times depend on other load",
	"times":     "timestamps depend on when a request is sent",
}

// freeFields maps the names of fields that may differ to the rule that allows it.
var freeFields = map[string]string{
	"ThrottleMillis": "throttle",
	"ErrorMessage":   "text",

	"Host": "addresses", "Port": "addresses", "Rack": "addresses", "RackID": "addresses",
	"ClientHost": "addresses",

	"StartTimestamp": "times", "LastTimestamp": "times", "LogAppendTime": "times",
	"IssueTimestamp": "times", "ExpiryTimestamp": "times", "MaxTimestamp": "times",
	"LastFetchTimestamp": "times", "LastCaughtUpTimestamp": "times",

	"FinalizedFeaturesEpoch": "moment",
}

// keyFields identify the elements of a list.
var keyFields = []string{
	"Topic", "TopicID", "Partition", "Group", "GroupID", "TransactionalID", "MemberID", "NodeID",
	"Name", "Key", "ApiKey", "ResourceType", "ResourceName", "ConfigName", "Feature", "Dir", "Host",
	"Port", "ProducerID",
}

// Difference is a kind of difference between responses. Each pair of error codes is a kind of its
// own. For all other fields there is one kind per field, and Was and Now are the first values that
// differed.
type Difference struct {
	Key    string // Kafka's name of the API
	Field  string // the path of the field in the response
	Was    string // in the recording
	Now    string // in the replay
	Times  int    // how often it occurred
	Sample string // where it occurred first
}

// comparison collects differences.
type comparison struct {
	ids         *idMap
	differences map[differenceKey]*Difference
	ignored     map[string]int // how often each of Rules applied

	// The API and the position in the recording of what is compared now.
	api, position string
}

// differenceKey tells kinds of differences apart: see Difference.
type differenceKey struct{ api, field, wasCode, nowCode string }

func (c *comparison) addDifference(field, was, now string) {
	key := differenceKey{api: c.api, field: field}
	if strings.HasSuffix(field, "ErrorCode") {
		key.wasCode = was
		key.nowCode = now
	}
	d := c.differences[key]
	if d == nil {
		d = &Difference{Key: c.api, Field: field, Was: was, Now: now, Sample: c.position}
		c.differences[key] = d
	}
	d.Times++
}

// compareResponses compares the responses to a request and learns the ids that the other cluster
// chose. It modifies was.
func (c *comparison) compareResponses(req kmsg.Request, was, now kmsg.Response, position string) {
	api, _ := protocol.Lookup(req.Key())
	c.api = api.Name
	c.position = position
	if m, ok := now.(*kmsg.MetadataResponse); ok {
		c.ids.learnBrokers(was.(*kmsg.MetadataResponse), m)
	}
	scope := c.ids.memberScope(reflect.ValueOf(req).Elem(), "")
	c.ids.learnFromResponse(was, now, scope)
	c.ids.translate(was, scope)
	c.compareValues("", "", reflect.ValueOf(was).Elem(), reflect.ValueOf(now).Elem())
}

// compareValues compares two values. path leads to them from the response, and field is the name of
// the last field in it.
func (c *comparison) compareValues(path, field string, was, now reflect.Value) {
	if rule := freeFields[field]; rule != "" {
		if !reflect.DeepEqual(was.Interface(), now.Interface()) {
			c.ignored[rule]++
		}
		return
	}
	switch was.Kind() {
	case reflect.Struct:
		c.compareStructs(path, was, now)
	case reflect.Pointer:
		switch {
		case !was.IsNil() && !now.IsNil():
			c.compareValues(path, field, was.Elem(), now.Elem())
		case was.IsNil() != now.IsNil():
			c.addDifference(path, formatValue(was), formatValue(now))
		}
	case reflect.Slice:
		if was.Type().Elem().Kind() == reflect.Struct {
			c.compareLists(path, was, now)
		} else if before, after := formatSorted(was), formatSorted(now); before != after {
			c.addDifference(path, before, after)
		}
	default:
		switch {
		case was.Equal(now):
		case c.ids.learnID(field, was, now):
			c.ignored["ids"]++
		default:
			c.addDifference(path, formatField(field, was), formatField(field, now))
		}
	}
}

func (c *comparison) compareStructs(path string, was, now reflect.Value) {
	if path != "" {
		path += "."
	}
	if code := was.FieldByName("ErrorCode"); code.IsValid() {
		newCode := now.FieldByName("ErrorCode")
		if !code.Equal(newCode) {
			c.addDifference(path+"ErrorCode", formatField("ErrorCode", code), formatField("ErrorCode", newCode))
			return // the other fields differ as a consequence
		}
	}
	for i := range was.NumField() {
		name := was.Type().Field(i).Name
		if was.Field(i).CanSet() && name != "Version" && name != "UnknownTags" {
			c.compareValues(path+name, name, was.Field(i), now.Field(i))
		}
	}
}

// compareLists compares two lists. It matches their elements by key, in any order.
func (c *comparison) compareLists(path string, was, now reflect.Value) {
	unmatched := map[string][]int{} // indexes in now, by key
	for i := range now.Len() {
		key := elementKey(now.Index(i))
		unmatched[key] = append(unmatched[key], i)
	}
	var missing []string
	for i := range was.Len() {
		key := elementKey(was.Index(i))
		if len(unmatched[key]) == 0 {
			missing = append(missing, key)
			continue
		}
		c.compareValues(path, "", was.Index(i), now.Index(unmatched[key][0]))
		unmatched[key] = unmatched[key][1:]
	}
	for _, key := range missing {
		c.addDifference(path, "has "+key, "has none")
	}
	for _, key := range slices.Sorted(maps.Keys(unmatched)) {
		for range unmatched[key] {
			c.addDifference(path, "has none", "has "+key)
		}
	}
}

// elementKey returns the fields that identify an element in its list.
func elementKey(v reflect.Value) string {
	var parts []string
	for _, name := range keyFields {
		f := v.FieldByName(name)
		if !f.IsValid() || freeFields[name] != "" || name == "TopicID" && len(parts) > 0 {
			continue
		}
		if s := formatValue(f); s != `""` && s != "null" {
			parts = append(parts, name+" "+s)
		}
	}
	return strings.Join(parts, " ")
}

// formatField formats a value, and error codes by name.
func formatField(field string, v reflect.Value) string {
	if field == "ErrorCode" {
		return protocol.Code(v.Int()).String()
	}
	return formatValue(v)
}

// formatSorted formats a list of values in sorted order. Byte slices keep their order.
func formatSorted(v reflect.Value) string {
	if v.Type().Elem().Kind() == reflect.Uint8 {
		return formatValue(v)
	}
	all := make([]string, v.Len())
	for i := range all {
		all[i] = formatValue(v.Index(i))
	}
	slices.Sort(all)
	return "[" + strings.Join(all, " ") + "]"
}

// formatValue formats a value in one line. It omits zero fields of structs.
func formatValue(v reflect.Value) string {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return "null"
		}
		return formatValue(v.Elem())
	case reflect.String:
		return fmt.Sprintf("%q", v.String())
	case reflect.Array:
		return protocol.UUID(v.Interface().([16]byte)).String()
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			if b := v.Bytes(); len(b) > 64 {
				return fmt.Sprintf("<%d bytes>", len(b))
			}
			return fmt.Sprintf("%q", v.Bytes())
		}
		all := make([]string, v.Len())
		for i := range all {
			all[i] = formatValue(v.Index(i))
		}
		return "[" + strings.Join(all, " ") + "]"
	case reflect.Struct:
		var all []string
		for i := range v.NumField() {
			f, name := v.Field(i), v.Type().Field(i).Name
			if !f.CanInterface() || f.IsZero() || name == "Version" || name == "UnknownTags" {
				continue
			}
			all = append(all, name+":"+formatField(name, f))
		}
		return "{" + strings.Join(all, " ") + "}"
	}
	return fmt.Sprint(v.Interface())
}
