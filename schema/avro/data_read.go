package avro

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"weir/schema"
)

var (
	errShort = errors.New("it is truncated")
	errDeep  = errors.New("values are nested too deeply")
)

// A DataReader converts data to JSON. The fields of records have the order of the schema.
//
// Without a Presenter, the result is in Avro's JSON encoding: a value of a union is in an object
// that names its branch, and bytes are a string of characters below 256. With a Presenter, the
// result is for people, and values of unions stand alone unless IsAmbiguous objects.
type DataReader struct {
	MaxSize   int // of the result, in bytes
	Presenter Presenter
	// IsAmbiguous, if set, reports whether the JSON of a union's value does not identify its branch.
	// Such a value is written as {"@type": branch, "value": JSON}.
	IsAmbiguous func(union, branch *Type, json []byte) bool
}

// An Extent is the data of a value. Its parts are a record's fields, an array's elements, a map's keys
// and values in turn, or a union's value.
type Extent struct {
	Data  []byte
	Parts []Extent
}

// Locate returns the extents of data that Convert accepts.
func (r *DataReader) Locate(t *Type, data []byte) Extent {
	if t.Kind == Bytes {
		return Extent{Data: data}
	}
	var outer Extent
	v := &dataValue{DataReader: r, in: data, extent: &outer}
	v.writeValue(t, 0)
	return outer.Parts[0]
}

// A Presenter appends scalar values as JSON for people.
type Presenter interface {
	// AppendNumber appends an int or a long, whose logical type can be a date or a time.
	AppendNumber(out []byte, t *Type, n int64) []byte
	// AppendFloat appends a float of 32 bits or a double of 64 bits.
	AppendFloat(out []byte, f float64, bits int) []byte
	// AppendBytes appends bytes or a fixed, whose logical type can be a decimal.
	AppendBytes(out []byte, t *Type, b []byte) []byte
}

// Convert converts data that has a type. Unlike elsewhere in Avro, data whose whole type is bytes
// has no length, because Confluent's serializers leave the length out.
func (r *DataReader) Convert(t *Type, data []byte) ([]byte, error) {
	v := &dataValue{DataReader: r, in: data, out: make([]byte, 0, len(data)+min(2*len(data), 4096))}
	switch t.Kind {
	case Bytes:
		v.writeBytes(t, data)
		return v.out, nil
	case Union:
		// Confluent's REST proxy does not name the branch of a union that is the whole type.
		v.writeBranch(t, 0, false)
	default:
		v.writeValue(t, 0)
	}
	if v.err == nil && len(v.in) > 0 {
		v.fail(fmt.Errorf("%d bytes follow the value", len(v.in)))
	}
	return v.out, v.err
}

// dataValue is data on its way to JSON. After an error, all reads return zero.
type dataValue struct {
	*DataReader
	in, out []byte
	err     error
	extent  *Extent // of the enclosing value; nil except in Locate
}

func (v *dataValue) fail(err error) {
	if v.err == nil {
		v.in = nil
		v.err = err
	}
}

func (v *dataValue) readBytes(n int64) []byte {
	if n < 0 || n > int64(len(v.in)) {
		v.fail(errShort)
		return nil
	}
	b := v.in[:n]
	v.in = v.in[n:]
	return b
}

func (v *dataValue) readLong() int64 {
	n, size := binary.Varint(v.in)
	if size <= 0 {
		v.fail(errShort)
		return 0
	}
	v.in = v.in[size:]
	return n
}

func (v *dataValue) writeText(s string) {
	v.out = schema.AppendQuoted(v.out, strings.ToValidUTF8(s, "\uFFFD"))
}

// writeValue converts the next value of the data.
func (v *dataValue) writeValue(t *Type, depth int) {
	outer, data := v.extent, v.in
	if outer == nil {
		v.writeContent(t, depth)
		return
	}
	v.extent = &Extent{}
	v.writeContent(t, depth)
	outer.Parts = append(outer.Parts, Extent{data[:len(data)-len(v.in)], v.extent.Parts})
	v.extent = outer
}

var mapKey = &Type{Kind: String}

func (v *dataValue) writeContent(t *Type, depth int) {
	if depth > maxDepth {
		v.fail(errDeep)
	}
	if len(v.out) > v.MaxSize {
		v.fail(fmt.Errorf("as text it has more than %d MB", v.MaxSize>>20))
	}
	if v.err != nil {
		return
	}
	switch t.Kind {
	case Record:
		v.out = append(v.out, '{')
		for i := range t.Fields {
			v.writeText(t.Fields[i].Name)
			v.out = append(v.out, ':')
			v.writeValue(t.Fields[i].Type, depth+1)
			if i < len(t.Fields)-1 {
				v.out = append(v.out, ',')
			}
		}
		v.out = append(v.out, '}')
	case Array:
		v.out = append(v.out, '[')
		v.readBlocks(func() { v.writeValue(t.Items[0], depth+1) })
		v.out = append(v.out, ']')
	case Map:
		v.out = append(v.out, '{')
		v.readBlocks(func() {
			v.writeValue(mapKey, depth)
			v.out = append(v.out, ':')
			v.writeValue(t.Items[0], depth+1)
		})
		v.out = append(v.out, '}')
	case Union:
		v.writeBranch(t, depth, v.Presenter == nil)
	default:
		v.writeScalar(t)
	}
}

// writeBranch converts a value of a union. If isNamed is true, it names the branch, except for
// null.
func (v *dataValue) writeBranch(t *Type, depth int, isNamed bool) {
	i := v.readLong()
	if v.err == nil && (i < 0 || i >= int64(len(t.Items))) {
		v.fail(errors.New("it refers to a type that is not in the union"))
	}
	if v.err != nil {
		return
	}
	branch := t.Items[i]
	if !isNamed || branch.Kind == Null {
		start := len(v.out)
		v.writeValue(branch, depth+1)
		if v.err == nil && v.IsAmbiguous != nil && v.IsAmbiguous(t, branch, v.out[start:]) {
			label := append(schema.AppendQuoted([]byte(`{"@type":`), branch.FullName()), `,"value":`...)
			v.out = append(slices.Insert(v.out, start, label...), '}')
		}
		return
	}
	v.out = append(v.out, '{')
	v.writeText(branch.FullName())
	v.out = append(v.out, ':')
	v.writeValue(branch, depth+1)
	v.out = append(v.out, '}')
}

// readBlocks calls item for each element of an array or a map.
func (v *dataValue) readBlocks(item func()) {
	for first := true; v.err == nil; {
		n := v.readLong()
		if n == 0 {
			return
		}
		if n < 0 {
			n = -n
			v.readLong() // the bytes of the block, for readers that skip it
		}
		for ; n != 0 && v.err == nil; n-- {
			if !first {
				v.out = append(v.out, ',')
			}
			first = false
			item()
		}
	}
}

// writeScalar converts a value that contains no other values.
func (v *dataValue) writeScalar(t *Type) {
	switch t.Kind {
	case Null:
		v.out = append(v.out, "null"...)
	case Boolean:
		b := v.readBytes(1)
		v.out = strconv.AppendBool(v.out, len(b) > 0 && b[0] != 0)
	case Int, Long:
		n := v.readLong()
		if v.Presenter != nil {
			if t.Kind == Int && n != int64(int32(n)) {
				v.fail(errors.New("an int has more than 32 bits"))
			}
			v.out = v.Presenter.AppendNumber(v.out, t, n)
		} else {
			v.out = strconv.AppendInt(v.out, n, 10)
		}
	case Float:
		if b := v.readBytes(4); b != nil {
			bits := binary.LittleEndian.Uint32(b)
			v.writeFloat(float64(math.Float32frombits(bits)), 32)
		}
	case Double:
		if b := v.readBytes(8); b != nil {
			v.writeFloat(math.Float64frombits(binary.LittleEndian.Uint64(b)), 64)
		}
	case String:
		v.writeText(string(v.readBytes(v.readLong())))
	case Enum:
		i := v.readLong()
		if i < 0 || i >= int64(len(t.Symbols)) {
			v.fail(errors.New("it refers to a symbol that is not in the enum"))
			return
		}
		v.writeText(t.Symbols[i])
	case Bytes:
		v.writeBytes(t, v.readBytes(v.readLong()))
	case Fixed:
		v.writeBytes(t, v.readBytes(int64(t.Size)))
	}
}

func (v *dataValue) writeFloat(f float64, bits int) {
	if v.Presenter != nil {
		v.out = v.Presenter.AppendFloat(v.out, f, bits)
		return
	}
	number := newFloat(f, bits)
	v.out = number.appendTo(v.out)
}

func (v *dataValue) writeBytes(t *Type, b []byte) {
	if v.Presenter != nil {
		v.out = v.Presenter.AppendBytes(v.out, t, b)
		return
	}
	characters := make([]rune, len(b))
	for i, c := range b {
		characters[i] = rune(c)
	}
	v.out = schema.AppendQuoted(v.out, string(characters))
}
