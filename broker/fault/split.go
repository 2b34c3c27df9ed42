package fault

import (
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/refusal"
)

// selectors is a set of the selectors that concern the body of a request.
type selectors uint8

const (
	byTopic selectors = 1 << iota
	byPartition
	byGroup
	byTransactionalID
)

// selectorFields has, for each selector in order, its name and the fields of kmsg that it compares.
var selectorFields = [...]struct {
	name   string
	fields []string
}{
	{"topic", []string{"Topic", "TopicID", "TopicNames", "ResourceName"}},
	{"partition", []string{"Partition", "Partitions"}},
	{"group", []string{"Group", "GroupID", "Groups", "GroupIDs", "CoordinatorKey", "CoordinatorKeys"}},
	{"transactional_id", []string{
		"TransactionalID", "TransactionID", "TransactionalIDs", "CoordinatorKey", "CoordinatorKeys",
	}},
}

func (s selectors) names() (names []string) {
	for i, x := range selectorFields {
		if s&(1<<i) != 0 {
			names = append(names, x.name)
		}
	}
	return names
}

func (s selectors) String() string { return strings.Join(s.names(), " or ") }

func (s *Spec) selectors() (all selectors) {
	for i, isSet := range [...]bool{s.Topic != "", s.Partition != nil, s.Group != "", s.TransactionalID != ""} {
		if isSet {
			all |= 1 << i
		}
	}
	return all
}

// selectorsOf returns what requests of a type can name.
func selectorsOf(key int16) (all selectors) {
	request := reflect.TypeOf(kmsg.RequestForKey(key))
	for i, x := range selectorFields {
		if slices.ContainsFunc(x.fields, func(name string) bool { return refusal.HasField(request, name) }) {
			all |= 1 << i
		}
	}
	// The responses of these have no result for each topic or partition that the request mentions.
	switch kmsg.Key(key) {
	case kmsg.WriteTxnMarkers, kmsg.AlterReplicaLogDirs, kmsg.DescribeLogDirs, kmsg.StreamsGroupHeartbeat,
		kmsg.StreamsGroupTopologyDescriptionUpdate, kmsg.ConsumerGroupHeartbeat:
		all &^= byTopic | byPartition
	case kmsg.CreateTopics, kmsg.DescribeTopicPartitions:
		all &^= byPartition
	}
	return all
}

// splitter divides requests of any type. It relies on the field names of kmsg, which are the same in
// all requests. A struct or a list element is selected if it and the structs around it satisfy all
// selectors.
type splitter struct {
	spec    *Spec
	topicID protocol.UUID // of spec.Topic; zero if there is no such topic
}

// satisfied returns the selectors that a field, or an element of a list, with a name satisfies.
func (s *splitter) satisfied(name string, v reflect.Value) (all selectors) {
	v = reflect.Indirect(v)
	for i, x := range selectorFields {
		if !slices.Contains(x.fields, name) {
			continue
		}
		var equal bool
		switch v.Kind() {
		case reflect.String:
			equal = v.String() == [...]string{s.spec.Topic, "", s.spec.Group, s.spec.TransactionalID}[i]
		case reflect.Int32:
			equal = s.spec.Partition != nil && v.Int() == int64(*s.spec.Partition)
		case reflect.Array:
			equal = s.topicID != protocol.UUID{} && v.Interface() == [16]byte(s.topicID)
		}
		if equal {
			all |= 1 << i
		}
	}
	return all
}

// split divides v, which is a struct or an element of the list with a name. The results are copies
// with the selected and the other parts, or the zero Value if there are none.
func (s *splitter) split(name string, v reflect.Value, open selectors) (selected, rest reflect.Value) {
	isStruct := v.Kind() == reflect.Struct
	open &^= s.satisfied(name, v)
	for i := 0; isStruct && i < v.NumField(); i++ {
		open &^= s.satisfied(v.Type().Field(i).Name, v.Field(i))
	}
	switch {
	case open == 0:
		return v, reflect.Value{}
	case !isStruct:
		return reflect.Value{}, v
	}
	selected, rest = reflect.New(v.Type()).Elem(), reflect.New(v.Type()).Elem()
	selected.Set(v)
	rest.Set(v)
	found, left := false, false
	for i := range v.NumField() {
		list := v.Field(i)
		if list.Kind() != reflect.Slice || !v.Type().Field(i).IsExported() ||
			list.Type().Elem().Kind() == reflect.Uint8 {
			continue
		}
		in, out := s.splitList(v.Type().Field(i).Name, list, open)
		if in.Len() > 0 {
			selected.Field(i).Set(in)
			rest.Field(i).Set(out)
			found, left = true, left || out.Len() > 0
		}
	}
	switch {
	case !found:
		return reflect.Value{}, v
	case !left:
		return selected, reflect.Value{}
	}
	return selected, rest
}

func (s *splitter) splitList(name string, list reflect.Value, open selectors) (selected, rest reflect.Value) {
	selected, rest = reflect.Zero(list.Type()), reflect.Zero(list.Type())
	for i := range list.Len() {
		in, out := s.split(name, list.Index(i), open)
		if in.IsValid() {
			selected = reflect.Append(selected, in)
		}
		if out.IsValid() {
			rest = reflect.Append(rest, out)
		}
	}
	return selected, rest
}

// Split returns the part of a request that the fault selects, and the rest. A part is nil if it is
// empty. The parts share memory with the request.
func (f *Fault) Split(r *Request) (selected, rest kmsg.Request) {
	return f.split(r, f.spec.selectors())
}

func (f *Fault) split(r *Request, by selectors) (selected, rest kmsg.Request) {
	s := splitter{spec: &f.spec, topicID: r.TopicID(f.spec.Topic)}
	in, out := s.split("", reflect.ValueOf(r.Body).Elem(), by)
	if in.IsValid() {
		selected = in.Addr().Interface().(kmsg.Request)
	}
	if out.IsValid() {
		rest = out.Addr().Interface().(kmsg.Request)
	}
	return selected, rest
}

// Merge adds the lists of a response to another response of the same type. Each topic and group
// appears once in the result.
func Merge(to, from kmsg.Response) { merge(reflect.ValueOf(to).Elem(), reflect.ValueOf(from).Elem()) }

func merge(to, from reflect.Value) {
	for i := range to.NumField() {
		list := to.Field(i)
		if list.Kind() != reflect.Slice || list.Type().Elem().Kind() != reflect.Struct {
			continue
		}
	elements:
		for j := range from.Field(i).Len() {
			element := from.Field(i).Index(j)
			for k := range list.Len() {
				if haveSameName(list.Index(k), element) {
					merge(list.Index(k), element)
					continue elements
				}
			}
			list.Set(reflect.Append(list, element))
		}
	}
}

func haveSameName(a, b reflect.Value) bool {
	return slices.ContainsFunc([]string{"Topic", "TopicID", "Group", "GroupID", "TransactionalID"}, func(name string) bool {
		x := a.FieldByName(name)
		return x.IsValid() && !x.IsZero() && x.Equal(b.FieldByName(name))
	})
}
