package readable

import (
	"slices"
	"sort"

	"google.golang.org/protobuf/encoding/protowire"

	"weir/schema/serde"
)

// unknownName is the member that holds the encoded fields that a schema lacks.
const unknownName = "(unknown fields)"

// A wire is one occurrence of a field in a message.
type wire struct {
	index  int // of the field in its message type; the number of fields for an unknown one
	kind   protowire.Type
	number uint64
	bytes  []byte
	raw    []byte // with the tag
}

// wires are the occurrences of a message's fields.
type wires []wire

// readWires appends the fields of a message in the order of the data. It omits the members of a oneof
// that a later member has replaced.
func readWires(all wires, m message, data []byte) (wires, error) {
	fields, inOneofs := m.Fields(), 0
	for len(data) > 0 {
		tag, kind, size := protowire.ConsumeTag(data)
		if size < 0 {
			return nil, protowire.ParseError(size)
		}
		w, n := readWire(tag, kind, data[size:])
		if n < 0 {
			return nil, protowire.ParseError(n)
		}
		w.index, w.raw, data = fields.Len(), data[:size+n], data[size+n:]
		f := fields.ByNumber(tag)
		if f != nil && (kind == protowire.VarintType || kind == protowire.BytesType || !isMissing(f)) {
			w.index = f.Index()
			if o := f.ContainingOneof(); o != nil && !o.IsSynthetic() {
				inOneofs++
			}
		}
		all = append(all, w)
	}
	if inOneofs > 1 {
		all = all.withoutReplaced(m)
	}
	return all, nil
}

// readWire reads the value after a tag. A negative size is an error of package protowire.
func readWire(tag protowire.Number, kind protowire.Type, data []byte) (w wire, size int) {
	switch w.kind = kind; kind {
	case protowire.VarintType:
		w.number, size = protowire.ConsumeVarint(data)
	case protowire.Fixed32Type:
		var n uint32
		n, size = protowire.ConsumeFixed32(data)
		w.number = uint64(n)
	case protowire.Fixed64Type:
		w.number, size = protowire.ConsumeFixed64(data)
	case protowire.BytesType:
		w.bytes, size = protowire.ConsumeBytes(data)
	case protowire.StartGroupType:
		w.bytes, size = protowire.ConsumeGroup(tag, data)
	default:
		size = protowire.ConsumeFieldValue(tag, kind, data)
	}
	return w, size
}

func (all wires) withoutReplaced(m message) wires {
	const replaced = -1
	current := map[int]int{} // for each oneof
	for i, w := range slices.Backward(all) {
		if w.index == m.Fields().Len() {
			continue
		}
		if o := m.Fields().Get(w.index).ContainingOneof(); o != nil {
			if later, ok := current[o.Index()]; ok && later != w.index {
				all[i].index = replaced
			}
			current[o.Index()] = all[i].index
		}
	}
	return slices.DeleteFunc(all, func(w wire) bool { return w.index == replaced })
}

func (all wires) sortByField() wires {
	slices.SortStableFunc(all, func(a, b wire) int { return a.index - b.index })
	return all
}

// of returns the occurrences of a field. all must be sorted.
func (all wires) of(index int) wires {
	all = all[sort.Search(len(all), func(i int) bool { return all[i].index >= index }):]
	return all[:sort.Search(len(all), func(i int) bool { return all[i].index > index })]
}

// single returns the value of a field that is not repeated: the last scalar, or all messages merged.
func (all wires) single(f field) wire {
	if len(all) == 0 {
		return wire{kind: serde.WireType(f.Kind())}
	}
	w := all[len(all)-1]
	if len(all) > 1 && f.Message() != nil {
		w.bytes = nil
		for _, part := range all {
			w.bytes = append(w.bytes, part.bytes...)
		}
	}
	return w
}

// isPackable reports whether the elements of a repeated field can share one tag.
func isPackable(f field) bool {
	return f.Message() == nil && serde.WireType(f.Kind()) != protowire.BytesType
}

// eachElement calls yield for the elements of a repeated field. Packed ones have no raw bytes.
func (all wires) eachElement(f field, yield func(wire)) error {
	for _, w := range all {
		if w.kind != protowire.BytesType || !isPackable(f) {
			yield(w)
			continue
		}
		for kind, data := serde.WireType(f.Kind()), w.bytes; len(data) > 0; {
			element, size := readWire(f.Number(), kind, data)
			if size < 0 {
				return protowire.ParseError(size)
			}
			yield(element)
			data = data[size:]
		}
	}
	return nil
}

func (w wire) appendValue(out []byte) []byte {
	switch w.kind {
	case protowire.VarintType:
		return protowire.AppendVarint(out, w.number)
	case protowire.Fixed32Type:
		return protowire.AppendFixed32(out, uint32(w.number))
	case protowire.Fixed64Type:
		return protowire.AppendFixed64(out, w.number)
	default:
		return protowire.AppendBytes(out, w.bytes)
	}
}

func (w wire) appendField(out []byte, tag protowire.Number) []byte {
	if w.raw != nil {
		return append(out, w.raw...)
	}
	out = protowire.AppendTag(out, tag, w.kind)
	if w.kind == protowire.StartGroupType {
		return protowire.AppendGroup(out, tag, w.bytes)
	}
	return w.appendValue(out)
}

func bytesWire(b []byte) wire { return wire{kind: protowire.BytesType, bytes: b} }
