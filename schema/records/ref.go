package records

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/schema"
)

// Part is the key or the value of a record.
type Part uint8

// The parts of a record that can have a schema.
const (
	Value Part = iota
	Key
)

// String returns "value" or "key".
func (p Part) String() string { return [...]string{"value", "key"}[p] }

// Header returns the name of the header for the part's schema id.
func (p Part) Header() string { return [...]string{schema.ValueHeader, schema.KeyHeader}[p] }

// Subject returns the part's subject in Confluent's default naming strategy.
func (p Part) Subject(topic string) string { return topic + "-" + p.String() }

// Of returns the part's data.
func (p Part) Of(r *kgo.Record) []byte { return *p.field(r) }

func (p Part) field(r *kgo.Record) *[]byte {
	if p == Key {
		return &r.Key
	}
	return &r.Value
}

// Set replaces the part with data that no id header describes, and removes such headers.
func (p Part) Set(r *kgo.Record, data []byte) {
	*p.field(r) = data
	if p.findHeader(r) >= 0 { // records can share their headers
		r.Headers = slices.DeleteFunc(slices.Clone(r.Headers), func(h kgo.RecordHeader) bool { return h.Key == p.Header() })
	}
}

// setWithHeader replaces the part and its id header, which keeps its position.
func (p Part) setWithHeader(r *kgo.Record, data, id []byte) {
	*p.field(r) = data
	r.Headers = slices.Clone(r.Headers)
	if i := p.findHeader(r); i >= 0 {
		r.Headers[i].Value = id
	} else {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: p.Header(), Value: id})
	}
}

// IDHeader returns the value of the part's id header, or nil.
func (p Part) IDHeader(r *kgo.Record) []byte {
	if i := p.findHeader(r); i >= 0 {
		return r.Headers[i].Value
	}
	return nil
}

// findHeader returns the index of the last id header, or -1.
func (p Part) findHeader(r *kgo.Record) int {
	i := len(r.Headers) - 1
	for i >= 0 && r.Headers[i].Key != p.Header() {
		i--
	}
	return i
}

// Location says where a record has the id of a schema.
type Location string

// The locations of an id.
const (
	InPrefix Location = "prefix"
	InHeader Location = "header"
	InFile   Location = "file" // the record has no id, and the schema is a local file
)

// Ref says how a key or a value is encoded. Unless In is InFile, either ID or GUID is set.
type Ref struct {
	ID      int32
	GUID    string
	Message string   // the Protobuf message type; "" for the first
	In      Location // "" means the prefix for an ID, and the header for a GUID

	subject string // set if it selects a context of the registry, which has its own ids
}

// String names the schema for a message.
func (r Ref) String() string {
	if r.In == InFile {
		return "the schema file"
	}
	return "schema " + cmp.Or(r.GUID, strconv.Itoa(int(r.ID)))
}

// frame is one way to read a key or a value. The zero frame is none.
type frame struct {
	in   Location
	id   schema.ID
	rest []byte // what follows the id, in the data or in the header
}

func (f frame) ref() Ref {
	if f.in == InHeader && f.id.Number == 0 {
		return Ref{GUID: f.id.String(), In: f.in}
	}
	return Ref{ID: f.id.Number, In: f.in}
}

func prefixFrame(data []byte) frame {
	if id, rest, ok := schema.ReadID(data); ok && id.Number != 0 {
		return frame{InPrefix, id, rest}
	}
	return frame{}
}

// findFrame prefers the header, as Confluent's deserializers do.
func findFrame(r *kgo.Record, p Part) frame {
	if id, rest, ok := schema.ReadID(p.IDHeader(r)); ok && p.Of(r) != nil {
		return frame{InHeader, id, rest}
	}
	return prefixFrame(p.Of(r))
}

// Find returns the schema that a record names for a part, without the message type.
func Find(r *kgo.Record, p Part) (Ref, bool) {
	f := findFrame(r, p)
	return f.ref(), f.in != ""
}
