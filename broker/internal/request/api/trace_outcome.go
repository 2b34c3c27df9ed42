package api

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// Outcome describes a response for a trace. It returns the first error, and the topic of a Fetch if
// there is only one, because a Fetch in a fetch session does not name its topics.
func Outcome(r Response) (topic string, code protocol.Code) {
	switch r := r.(type) {
	case *produceOp:
		return "", r.code
	case *fetchOp:
		return r.outcome()
	case *shareFetchOp:
		return r.outcome()
	case kmsg.Response:
		left := maxOutcome
		return "", firstCode(reflect.ValueOf(Decoded(r)), &left)
	}
	return "", protocol.None
}

func (o *fetchOp) outcome() (topic string, code protocol.Code) {
	code = o.code
	for i := range o.parts {
		p := &o.parts[i]
		if topic = p.name; i > 0 && topic != o.parts[0].name {
			topic = ""
			break
		}
	}
	if o.fetch.Incremental {
		topic = o.fetch.OnlyTopic()
	}
	for i := range o.parts {
		if code == protocol.None && o.send[i] {
			code = o.parts[i].res.Code
		}
	}
	return topic, code
}

func (o *shareFetchOp) outcome() (topic string, code protocol.Code) {
	code = o.code
	for i := range o.fetch.Parts {
		if code == protocol.None {
			code = o.fetch.Parts[i].Code
		}
	}
	if id, ok := o.fetch.OnlyTopic(); ok {
		if t := o.s.Image().TopicByID(id); t != nil {
			topic = t.Name
		}
	}
	return topic, code
}

// maxOutcome is the number of partitions, groups and the like in a response that are searched for
// an error.
const maxOutcome = 1000

// firstCode returns the first error code in a message.
func firstCode(v reflect.Value, left *int) protocol.Code {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			return firstCode(v.Elem(), left)
		}
	case reflect.Struct:
		if f := v.FieldByName("ErrorCode"); f.Kind() == reflect.Int16 && f.Int() != 0 {
			return protocol.Code(f.Int())
		}
		for i := range v.NumField() {
			if k := v.Field(i).Kind(); k == reflect.Slice || k == reflect.Struct ||
				k == reflect.Pointer {
				if code := firstCode(v.Field(i), left); code != protocol.None {
					return code
				}
			}
		}
	case reflect.Slice:
		if k := v.Type().Elem().Kind(); k != reflect.Struct {
			return protocol.None
		}
		for i := 0; i < v.Len() && *left > 0; i++ {
			*left--
			if code := firstCode(v.Index(i), left); code != protocol.None {
				return code
			}
		}
	}
	return protocol.None
}
