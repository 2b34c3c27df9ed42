package audit

import (
	"cmp"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

// noteResult keeps the error codes of a response for its line.
func (f *Filter) noteResult(x *filter.Exchange, r kmsg.Response) error {
	e := f.entryOf(x)
	x.Set(e)
	l, failsAll := &e.line, false
	var path [8]reflect.Value // room for the deepest response
	visitErrors(reflect.ValueOf(r).Elem(), path[:0], func(code protocol.Code, path []reflect.Value) {
		l.Result = cmp.Or(l.Result, code.String())
		topic := f.topicAt(path)
		failsAll = failsAll || topic == ""
		if topic == "" || l.Errors[topic] != "" || len(l.Errors) == maxTopics {
			return
		}
		if l.Errors == nil {
			l.Errors = map[string]string{}
		}
		l.Errors[strings.Clone(topic)] = code.String()
	})
	l.Result = cmp.Or(l.Result, "ok")
	if isRead(x.Key) && !failsAll {
		for _, topic := range l.Topics {
			if l.Errors[topic] == "" {
				f.reads.add(x, topic)
			}
		}
	}
	return nil
}

// visitErrors calls visit for each error code in a struct and below it, with the structs that contain the code.
func visitErrors(v reflect.Value, path []reflect.Value, visit func(protocol.Code, []reflect.Value)) {
	path = append(path, v)
	for i := range v.NumField() {
		switch field := v.Field(i); field.Kind() {
		case reflect.Int16:
			if field.Int() != 0 && strings.HasSuffix(v.Type().Field(i).Name, "ErrorCode") {
				visit(protocol.Code(field.Int()), path)
			}
		case reflect.Slice:
			for j := 0; j < field.Len() && field.Index(j).Kind() == reflect.Struct; j++ {
				visitErrors(field.Index(j), path, visit)
			}
		}
	}
}

// topicAt returns the topic that one of the structs is about, or "".
func (f *Filter) topicAt(path []reflect.Value) (topic string) {
	for _, v := range path {
		name := reflect.Indirect(v.FieldByName("Topic"))
		if kind := v.FieldByName("ResourceType"); kind.IsValid() && kind.Interface() == kmsg.ConfigResourceTypeTopic {
			name = v.FieldByName("ResourceName")
		}
		if name.Kind() == reflect.String && name.Len() > 0 {
			topic = name.String()
		} else if id := v.FieldByName("TopicID"); id.IsValid() {
			topic = cmp.Or(f.topicName(id.Interface().([16]byte)), topic)
		}
	}
	return topic[:min(len(topic), maxTopicName)]
}
