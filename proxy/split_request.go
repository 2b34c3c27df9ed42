package proxy

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A request that concerns several brokers is split by the elements of one of its lists, and the
// responses are merged. The code finds fields by name with reflection, because Kafka uses the same
// names in all messages. A test checks every key that is split, and TestKmsgFields in package
// protocol fails if kmsg renames a field.

// splitter builds one request for each broker.
type splitter struct {
	original reflect.Value
	list     string                  // the field that is split
	byBroker map[int32]reflect.Value // pointers to the new requests
}

func newSplitter(req kmsg.Request, list string) *splitter {
	return &splitter{reflect.ValueOf(req).Elem(), list, map[int32]reflect.Value{}}
}

// listFor returns the split list in the request for a broker. A new request is a copy of the
// original with an empty list.
func (s *splitter) listFor(broker int32) reflect.Value {
	v, ok := s.byBroker[broker]
	if !ok {
		v = reflect.New(s.original.Type())
		v.Elem().Set(s.original)
		v.Elem().FieldByName(s.list).SetZero()
		s.byBroker[broker] = v
	}
	return v.Elem().FieldByName(s.list)
}

func (s *splitter) requests() map[int32]kmsg.Request {
	out := make(map[int32]kmsg.Request, len(s.byBroker))
	for broker, v := range s.byBroker {
		out[broker] = v.Interface().(kmsg.Request)
	}
	return out
}

// splitByElement splits a request by the broker of each element in a list. Elements keep their
// order.
func splitByElement(
	req kmsg.Request, list string, broker func(element reflect.Value) int32,
) map[int32]kmsg.Request {
	s := newSplitter(req, list)
	elements := s.original.FieldByName(list)
	for i := range elements.Len() {
		element := elements.Index(i)
		part := s.listFor(broker(element))
		part.Set(reflect.Append(part, element))
	}
	return s.requests()
}

// splitByPartition splits a request by the broker of each partition in its Topics list.
func splitByPartition(
	req kmsg.Request, broker func(topicPartition) int32,
) map[int32]kmsg.Request {
	s := newSplitter(req, "Topics")
	topics := s.original.FieldByName("Topics")
	for i := range topics.Len() {
		topic := topics.Index(i)
		partitions := topic.FieldByName("Partitions")
		begun := map[int32]bool{} // brokers whose last topic is this one
		for j := range partitions.Len() {
			partition := partitions.Index(j)
			id := broker(partitionIn(topic, partition))
			part := s.listFor(id)
			if !begun[id] {
				begun[id] = true
				empty := reflect.New(topic.Type()).Elem()
				empty.Set(topic)
				empty.FieldByName("Partitions").SetZero()
				part.Set(reflect.Append(part, empty))
			}
			last := part.Index(part.Len() - 1).FieldByName("Partitions")
			last.Set(reflect.Append(last, partition))
		}
	}
	return s.requests()
}

// mergeResponses appends the lists of all responses to those of the first one, and combines the
// partitions of a topic. The result has the first error code and the longest throttle time. All
// other fields are those of the first response.
func mergeResponses(all []kmsg.Response) kmsg.Response {
	first := all[0]
	if len(all) == 1 {
		return first
	}
	merged := reflect.ValueOf(first).Elem()
	topicIndex := map[any]int{}
	for _, resp := range all[1:] {
		next := reflect.ValueOf(resp).Elem()
		for i := range next.NumField() {
			to := merged.Field(i)
			from := next.Field(i)
			switch name := next.Type().Field(i).Name; {
			case name == "ThrottleMillis":
				to.SetInt(max(to.Int(), from.Int()))
			case name == "ErrorCode":
				if to.Int() == 0 {
					to.Set(from)
				}
			case from.Kind() != reflect.Slice:
			case name == "Topics" && hasPartitions(from.Type().Elem()):
				mergeTopics(to, from, topicIndex)
			default:
				to.Set(reflect.AppendSlice(to, from))
			}
		}
	}
	return first
}

func hasPartitions(topic reflect.Type) bool {
	if topic.Kind() != reflect.Struct {
		return false
	}
	_, ok := topic.FieldByName("Partitions")
	return ok
}

// mergeTopics appends the topics of from to the list to. index maps each topic to its index in the
// list; the first call fills it.
func mergeTopics(to, from reflect.Value, index map[any]int) {
	key := func(topic reflect.Value) any {
		name, id := topicOf(topic)
		return [2]any{name, id}
	}
	if len(index) == 0 {
		for i := range to.Len() {
			index[key(to.Index(i))] = i
		}
	}
	for i := range from.Len() {
		topic := from.Index(i)
		existing, known := index[key(topic)]
		if !known {
			index[key(topic)] = to.Len()
			to.Set(reflect.Append(to, topic))
			continue
		}
		partitions := to.Index(existing).FieldByName("Partitions")
		partitions.Set(reflect.AppendSlice(partitions, topic.FieldByName("Partitions")))
	}
}
