package refusal

import (
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// Of returns the response that rejects a whole request. It contains everything that the
// request names, with the error code. Kafka uses the same field names in a request and its
// response, so the fields are matched by name: lists are answered element by element, and values
// are copied. A test checks every API key.
func Of(req kmsg.Request, code protocol.Code, why string) kmsg.Response {
	fetch, _ := req.(*kmsg.FetchRequest)
	share, _ := req.(*kmsg.ShareFetchRequest)
	if (fetch != nil || share != nil) && code == protocol.ClusterAuthorizationFailed {
		code = protocol.TopicAuthorizationFailed
	}
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	r := refusal{code: int16(code), why: why}
	r.copyStruct(reflect.ValueOf(resp).Elem(), reflect.ValueOf(req).Elem())
	if !slices.Contains(partitionCodes, code) {
		return resp
	}
	// A request within a session does not name its partitions. So the client has to start a new
	// session, with all partitions.
	switch resp := resp.(type) {
	case *kmsg.FetchResponse:
		resp.ErrorCode = 0
		resp.SessionID = 0
		if fetch.SessionEpoch > 0 {
			resp.Topics = nil
			resp.ErrorCode = int16(protocol.FetchSessionIDNotFound)
		}
	case *kmsg.ShareFetchResponse:
		resp.ErrorCode = 0
		if share.ShareSessionEpoch != 0 {
			resp.Topics = nil
			resp.ErrorCode = int16(protocol.ShareSessionNotFound)
		}
	}
	return resp
}

// partitionCodes are the error codes to which a consumer responds if a partition has them. If the
// whole response to a Fetch or ShareFetch has such a code, a Java consumer only sends the same
// request again.
var partitionCodes = []protocol.Code{
	protocol.NotLeaderOrFollower, protocol.ReplicaNotAvailable, protocol.KafkaStorageError,
	protocol.FencedLeaderEpoch, protocol.UnknownLeaderEpoch,
	protocol.OffsetNotAvailable, protocol.OffsetOutOfRange,
	protocol.UnknownTopicOrPartition, protocol.UnknownTopicID, protocol.InconsistentTopicID,
	protocol.TopicAuthorizationFailed, protocol.CorruptMessage,
}

// refusal fills a response with an error and with the names in the request.
type refusal struct {
	code int16
	why  string
}

// requestLists maps lists of a response to the lists of the request that have another name or are
// nested more deeply.
var requestLists = map[string][]string{
	"Coordinators":      {"CoordinatorKeys"},
	"TransactionStates": {"TransactionalIDs"},
	"Groups":            {"GroupIDs"},
	"Members":           {"MemberIDs"},
	"Results":           {"Creations", "Filters", "Users", "FeatureUpdates", "Deletions", "Upsertions"},
	"Topics":            {"Dirs.Topics", "TopicNames"},
}

// requestFields maps fields of a response to the fields of the request that have another name.
var requestFields = map[string]string{"User": "Name"}

// copyStruct fills a struct of the response from a struct of the request.
func (r refusal) copyStruct(to, from reflect.Value) {
	for i := range to.NumField() {
		f := to.Field(i)
		name := to.Type().Field(i).Name
		switch {
		case r.setError(f, name):
		case name == "Version" || name == "UnknownTags" || name == "ThrottleMillis":
		case name == "RecordBatches" || name == "Records":
			// librdkafka reads no error code beside null records. A Java share consumer cannot
			// read the response at all.
			f.SetBytes([]byte{})
		// Byte fields are no names, and the request's bytes are reused soon.
		case f.Type() == reflect.TypeFor[[]byte]():
		case f.Kind() == reflect.Slice && f.Type().Elem().Kind() == reflect.Struct:
			r.copyList(f, from, name)
		default:
			value := fieldByName(from, name)
			if !value.IsValid() {
				value = fieldByName(from, requestFields[name])
			}
			setName(f, value)
		}
	}
}

// setName sets a field to the value of the request's field if both have the same type, apart from
// being nullable.
func setName(to, value reflect.Value) {
	switch {
	case !value.IsValid():
	case value.Type() == to.Type():
		to.Set(value)
	case to.Kind() == reflect.Pointer && to.Type().Elem() == value.Type():
		to.Set(reflect.New(value.Type()))
		to.Elem().Set(value)
	case value.Kind() == reflect.Pointer && value.Type().Elem() == to.Type() && !value.IsNil():
		to.Set(value.Elem())
	}
}

// setError sets a field if it is for an error code or message, and returns whether it is.
func (r refusal) setError(f reflect.Value, name string) bool {
	switch name {
	case "ErrorCode":
		f.SetInt(int64(r.code))
		return true
	case "ErrorMessage":
		if f.Kind() == reflect.Pointer && r.why != "" {
			f.Set(reflect.ValueOf(&r.why))
		}
		return true
	}
	return false
}

// copyList fills a list of the response, named name, from the matching lists in the request.
func (r refusal) copyList(to, request reflect.Value, name string) {
	// Elements without error codes belong in a refusal only if they name what is refused, as the
	// entities of AlterClientQuotas do.
	if name != "Entity" && !HasField(to.Type().Elem(), "ErrorCode") {
		return
	}
	for _, path := range append([]string{name}, requestLists[name]...) {
		for _, list := range findLists(request, path) {
			for i := range list.Len() {
				r.appendCopy(to, list.Index(i))
			}
		}
	}
	// Before version 3 the response of DescribeLogDirs has no other place for an error code.
	if name == "Dirs" && to.Len() == 0 {
		r.appendCopy(to, reflect.New(to.Type().Elem()).Elem())
	}
}

// appendCopy appends the answer for one element of the request to a list of the response.
func (r refusal) appendCopy(list, from reflect.Value) {
	e := reflect.New(list.Type().Elem())
	if d, ok := e.Interface().(interface{ Default() }); ok {
		d.Default()
	}
	if from.Kind() == reflect.Struct {
		r.copyStruct(e.Elem(), from)
	} else {
		r.copyName(e.Elem(), from)
	}
	list.Set(reflect.Append(list, e.Elem()))
}

// copyName fills a struct of the response from a plain value that names what is refused. The first
// field of the same type gets the name.
func (r refusal) copyName(to, name reflect.Value) {
	named := false
	for i := range to.NumField() {
		f := to.Field(i)
		switch {
		case r.setError(f, to.Type().Field(i).Name), named:
		case f.Type() == name.Type():
			f.Set(name)
			named = true
		case f.Kind() == reflect.Pointer && f.Type().Elem() == name.Type():
			p := reflect.New(name.Type())
			p.Elem().Set(name)
			f.Set(p)
			named = true
		}
	}
}

// findLists returns the lists at a path. Each step of the path may itself be a list.
func findLists(v reflect.Value, path string) (lists []reflect.Value) {
	name, rest, deeper := strings.Cut(path, ".")
	f := fieldByName(v, name)
	if !f.IsValid() || f.Kind() != reflect.Slice {
		return nil
	}
	if !deeper {
		return []reflect.Value{f}
	}
	for i := range f.Len() {
		lists = append(lists, findLists(f.Index(i), rest)...)
	}
	return lists
}

// fieldByName returns a field by name, or the zero Value if it does not exist.
func fieldByName(v reflect.Value, name string) reflect.Value {
	if v.Kind() != reflect.Struct || name == "" {
		return reflect.Value{}
	}
	return v.FieldByName(name)
}

// HasField reports whether a type, or a type nested in it, has a field with a name.
func HasField(t reflect.Type, name string) bool {
	for t.Kind() == reflect.Slice || t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return false
	}
	for i := range t.NumField() {
		if f := t.Field(i); f.Name == name || HasField(f.Type, name) {
			return true
		}
	}
	return false
}
