package avro

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// AppendData converts a value in Avro's JSON encoding to data that has this type. See
// DataReader for this encoding, and for data whose whole type is bytes. Defaults do not replace
// missing fields.
//
// The value of a union that is the whole type does not need to name its branch, so that AppendData
// reads what DataReader writes. If several branches fit, the first one counts.
func (t *Type) AppendData(out []byte, json string) ([]byte, error) {
	r := &jsonReader{text: json, document: "value"}
	value, err := r.readValue()
	if err != nil {
		return nil, err
	}
	r.skipSpace()
	if r.at < len(json) {
		return nil, r.expected("the end of the value")
	}
	if t.Kind == Bytes {
		b, err := readByteText(&value)
		return append(out, b...), err
	}
	w := &dataWriter{out: out}
	if t.Kind != Union {
		err = w.writeValue(t, &value)
		return w.out, err
	}
	err = w.writeUnion(t, &value)
	if err == nil {
		return w.out, nil
	}
	for i, branch := range t.Items {
		w.out = binary.AppendVarint(out, int64(i))
		if w.writeValue(branch, &value) == nil {
			return w.out, nil
		}
	}
	return nil, err
}

// dataWriter appends values to data.
type dataWriter struct {
	out []byte
}

// mismatch returns the error for a value of another kind, in the words of Avro's library for Java.
func mismatch(wanted string, v *Value) error {
	return refuse("Expected %s. Got %s", wanted, v.tokenName())
}

// tokenName returns how Avro's library for Java calls a value in errors.
func (v *Value) tokenName() string {
	switch v.kind {
	case null:
		return "VALUE_NULL"
	case boolean:
		return "VALUE_" + strings.ToUpper(v.text)
	case integer:
		return "VALUE_NUMBER_INT"
	case float:
		return "VALUE_NUMBER_FLOAT"
	case text:
		return "VALUE_STRING"
	case list:
		return "START_ARRAY"
	}
	return "START_OBJECT"
}

// locate adds the place of a value to an error.
func locate(place string, err error) error {
	if err == nil {
		return nil
	}
	if inner, ok := err.(*placeError); ok {
		if !strings.HasPrefix(inner.place, "[") {
			place += "."
		}
		return &placeError{place + inner.place, inner.reason}
	}
	return &placeError{place, err}
}

// placeError is an error in a part of a value.
type placeError struct {
	place  string
	reason error
}

func (e *placeError) Error() string { return e.reason.Error() + " (in " + e.place + ")" }

func (w *dataWriter) writeLong(n int64) { w.out = binary.AppendVarint(w.out, n) }

func (w *dataWriter) writeText(s string) {
	w.writeLong(int64(len(s)))
	w.out = append(w.out, s...)
}

// writeValue appends a value of a type.
func (w *dataWriter) writeValue(t *Type, v *Value) error {
	switch t.Kind {
	case Record:
		return w.writeRecord(t, v)
	case Union:
		return w.writeUnion(t, v)
	case Array:
		if v.kind != list {
			return mismatch("array-start", v)
		}
		return w.writeBlock(v, func(i int) error {
			return locate(fmt.Sprintf("[%d]", i), w.writeValue(t.Items[0], &v.items[i]))
		})
	case Map:
		if v.kind != object {
			return mismatch("map-start", v)
		}
		return w.writeBlock(v, func(i int) error {
			w.writeText(v.names[i])
			return locate(v.names[i], w.writeValue(t.Items[0], &v.items[i]))
		})
	}
	return w.writeScalar(t, v)
}

// writeBlock appends the elements of an array or a map, as a single block.
func (w *dataWriter) writeBlock(v *Value, item func(i int) error) error {
	if len(v.items) > 0 {
		w.writeLong(int64(len(v.items)))
	}
	for i := range v.items {
		if err := item(i); err != nil {
			return err
		}
	}
	w.writeLong(0)
	return nil
}

// writeRecord appends the fields of a record in the order of the schema. Fields that the schema
// lacks are ignored, as in Confluent's REST proxy.
func (w *dataWriter) writeRecord(t *Type, v *Value) error {
	if v.kind != object {
		return mismatch("record-start", v)
	}
	for i := range t.Fields {
		f := &t.Fields[i]
		member := v.member(f.Name)
		for _, alias := range f.aliases {
			if member == nil {
				member = v.member(alias)
			}
		}
		if member == nil {
			return refuse("Expected field name not found: %s", f.Name)
		}
		if err := locate(f.Name, w.writeValue(f.Type, member)); err != nil {
			return err
		}
	}
	return nil
}

// writeUnion appends a value that names its branch.
func (w *dataWriter) writeUnion(t *Type, v *Value) error {
	label := string(Null)
	if v.kind == object && len(v.items) > 0 {
		label = v.names[0]
		v = &v.items[0]
	} else if v.kind != null {
		return refuse(`Expected start-union. Got %s: a value of a union names its type, as in {"%s": …}`,
			v.tokenName(), t.exampleBranch())
	}
	for i, branch := range t.Items {
		if branch.FullName() == label {
			w.writeLong(int64(i))
			return w.writeValue(branch, v)
		}
	}
	return refuse("Unknown union branch %s", label)
}

// exampleBranch returns the name of the first branch of a union that is not null.
func (t *Type) exampleBranch() string {
	for _, branch := range t.Items {
		if branch.Kind != Null {
			return branch.FullName()
		}
	}
	return string(Null)
}

// writeScalar appends a value that contains no other values.
func (w *dataWriter) writeScalar(t *Type, v *Value) error {
	switch t.Kind {
	case Null:
		if v.kind != null {
			return mismatch("null", v)
		}
	case Boolean:
		if v.kind != boolean {
			return mismatch("boolean", v)
		}
		isTrue := byte(0)
		if v.text == "true" {
			isTrue = 1
		}
		w.out = append(w.out, isTrue)
	case Int, Long:
		return w.writeInteger(t, v)
	case Float, Double:
		return w.writeFloat(t, v)
	case String:
		if v.kind != text {
			return mismatch("string", v)
		}
		w.writeText(v.text)
	case Enum:
		if v.kind != text {
			return mismatch("enum", v)
		}
		symbol := slices.Index(t.Symbols, v.text)
		if symbol < 0 {
			return refuse("Unknown symbol in enum %s", v.text)
		}
		w.writeLong(int64(symbol))
	case Bytes, Fixed:
		return w.writeBytes(t, v)
	}
	return nil
}

// writeInteger appends an int or a long. The number may have a fraction of zero, such as 5.0.
func (w *dataWriter) writeInteger(t *Type, v *Value) error {
	bits := 64
	if t.Kind == Int {
		bits = 32
	}
	if v.kind != integer && v.kind != float {
		return mismatch(string(t.Kind), v)
	}
	n, err := strconv.ParseInt(v.text, 10, bits)
	if v.kind == float {
		f, _ := parseJavaFloat(v.text)
		limit := math.Ldexp(1, bits-1)
		if f != math.Trunc(f) || f < -limit || f >= limit {
			return mismatch(string(t.Kind), v)
		}
		n = int64(f)
	} else if err != nil {
		return refuse("%s is out of the range of %s", v.text, t.Kind)
	}
	w.writeLong(n)
	return nil
}

// writeFloat appends a float or a double. Infinities and NaN are strings, because JSON has no
// numbers for them.
func (w *dataWriter) writeFloat(t *Type, v *Value) error {
	var f float64
	switch {
	case v.kind == integer || v.kind == float:
		f, _ = parseJavaFloat(v.text)
	case v.kind == text && v.text == "NaN":
		f = math.Float64frombits(0x7FF8 << 48) // the NaN of Java
	case v.kind == text && (v.text == "Infinity" || v.text == "INF"):
		f = math.Inf(1)
	case v.kind == text && (v.text == "-Infinity" || v.text == "-INF"):
		f = math.Inf(-1)
	default:
		return mismatch(string(t.Kind), v)
	}
	if t.Kind == Float {
		w.out = binary.LittleEndian.AppendUint32(w.out, math.Float32bits(float32(f)))
	} else {
		w.out = binary.LittleEndian.AppendUint64(w.out, math.Float64bits(f))
	}
	return nil
}

func (w *dataWriter) writeBytes(t *Type, v *Value) error {
	b, err := readByteText(v)
	if err != nil {
		return err
	}
	if t.Kind == Fixed {
		if len(b) != int(t.Size) {
			return refuse("Expected fixed length %d, but got %d", t.Size, len(b))
		}
		w.out = append(w.out, b...)
		return nil
	}
	w.writeText(string(b))
	return nil
}

// readByteText returns the bytes that a string stands for. Avro's library for Java replaces
// characters that stand for no byte. Here they are an error, because the data would be lost.
func readByteText(v *Value) ([]byte, error) {
	if v.kind != text {
		return nil, mismatch("bytes", v)
	}
	b := make([]byte, 0, len(v.text))
	for _, c := range v.text {
		if c > 0xFF {
			return nil, refuse("%q does not represent a byte: bytes are characters from \\u0000 to \\u00ff", c)
		}
		b = append(b, byte(c))
	}
	return b, nil
}
