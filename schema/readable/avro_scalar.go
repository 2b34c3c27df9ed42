package readable

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"uuid"

	"weir/schema/avro"
)

// The logical types of bytes and fixed.
const (
	logicalDecimal    = "decimal"
	logicalBigDecimal = "big-decimal"
	logicalUUID       = "uuid"
	logicalDuration   = "duration"
	// logicalUnscaled is not Avro's. It is the property that markUnscaled sets.
	logicalUnscaled = "(unscaled)"
)

const durationFormat = "%d months, %d days, %d ms"

func isBinary(t *avro.Type) bool { return t.Kind == avro.Bytes || t.Kind == avro.Fixed }

// markUnscaled restricts the bytes of Debezium's variable-scale decimals to hexadecimal. As text, 49
// would be shown as "1", and "1250" would be stored as 825374000.
func markUnscaled(t *avro.Type, seen map[*avro.Type]bool) {
	for _, item := range t.Items {
		markUnscaled(item, seen)
	}
	if t.Kind != avro.Record || seen[t] {
		return
	}
	seen[t] = true
	for i := range t.Fields {
		f := t.Fields[i].Type
		if f.Kind == avro.Bytes && t.FullName() == "io.debezium.data.VariableScaleDecimal" {
			f.Properties = append(f.Properties, avro.Property{Name: logicalUnscaled})
		}
		markUnscaled(f, seen)
	}
}

// binaryType returns the logical type of bytes or a fixed, or "". Avro ignores invalid logical types.
func binaryType(t *avro.Type) string {
	if !isBinary(t) {
		return ""
	}
	if t.Property(logicalUnscaled) != nil {
		return logicalUnscaled
	}
	logical, _ := t.Property("logicalType").Text()
	isValid := false
	switch logical {
	case logicalDecimal:
		scale, ok := t.Property("scale").Int()
		isValid = (ok || t.Property("scale") == nil) && scale >= 0 && scale <= maxDecimal &&
			(t.Kind == avro.Bytes || t.Size <= maxDecimal)
	case logicalBigDecimal:
		isValid = t.Kind == avro.Bytes
	case logicalUUID:
		isValid = t.Kind == avro.Bytes || t.Size == 16
	case logicalDuration:
		isValid = t.Kind == avro.Bytes || t.Size == 12
	}
	if !isValid {
		return ""
	}
	return logical
}

// avroPresenter shows scalars. A value that is invalid for its logical type is shown as the underlying
// number or in hexadecimal, which appendAvroScalar accepts for every logical type.
type avroPresenter struct{}

func (avroPresenter) AppendFloat(out []byte, f float64, bits int) []byte {
	return appendFloat(out, f, bits)
}

func (avroPresenter) AppendNumber(out []byte, t *avro.Type, n int64) []byte {
	if c := clockOf(t); c != nil && n >= c.first && n <= c.last {
		return append(c.toTime(n).AppendFormat(append(out, '"'), c.layout), '"')
	}
	return strconv.AppendInt(out, n, 10)
}

func (avroPresenter) AppendBytes(out []byte, t *avro.Type, b []byte) []byte {
	switch logical := binaryType(t); {
	case logical == "":
		return appendBytes(out, b)
	case logical == logicalDecimal && len(b) > 0:
		scale, _ := t.Property("scale").Int()
		if d, ok := decodeDecimal(b, int64(scale)); ok && fitsPrecision(t, d) {
			return d.appendTo(out)
		}
	case logical == logicalBigDecimal: // the unscaled value as bytes, then the scale as an int
		if length, size := binary.Varint(b); length > 0 && length < int64(len(b)-size) {
			end := size + int(length)
			scale, last := binary.Varint(b[end:])
			if d, ok := decodeDecimal(b[size:end], scale); ok && end+last == len(b) {
				return d.appendTo(out)
			}
		}
	case logical == logicalUUID && len(b) == 16:
		return fmt.Appendf(out, `"%s"`, uuid.UUID(b))
	case logical == logicalDuration && len(b) == 12:
		part := binary.LittleEndian.Uint32
		return fmt.Appendf(out, `"`+durationFormat+`"`, part(b), part(b[4:]), part(b[8:]))
	}
	return appendHex(out, b)
}

func fitsPrecision(t *avro.Type, d decimal) bool {
	precision, _ := t.Property("precision").Int()
	// Three bits are less than a digit, which spares most numbers the conversion.
	return precision <= 0 || d.unscaled.BitLen() <= 3*int(precision) || len(d.digits()) <= int(precision)
}

func appendSized[T string | []byte](out []byte, content T) []byte {
	return append(binary.AppendVarint(out, int64(len(content))), content...)
}

// appendAvroScalar encodes a value that contains no others.
func appendAvroScalar(out []byte, t *avro.Type, v *node, isDefault bool) ([]byte, error) {
	switch t.Kind {
	case avro.Null:
		if v.shape != null {
			return nil, expected("null", v)
		}
		return out, nil
	case avro.Boolean:
		n, err := readBool(v)
		return append(out, byte(n)), err
	case avro.Int, avro.Long:
		n, err := readAvroInteger(t, v)
		return binary.AppendVarint(out, n), err
	case avro.Float:
		n, err := readFloat(v, 32)
		return binary.LittleEndian.AppendUint32(out, uint32(n)), err
	case avro.Double:
		n, err := readFloat(v, 64)
		return binary.LittleEndian.AppendUint64(out, n), err
	case avro.String:
		if v.shape != text {
			return nil, expected("a string", v)
		}
		return appendSized(out, v.text), nil
	case avro.Enum:
		i := slices.Index(t.Symbols, v.text)
		if v.shape != text || i < 0 {
			return nil, expected(listNames(t.Symbols), v)
		}
		return binary.AppendVarint(out, int64(i)), nil
	default:
		b, err := readAvroBytes(t, v, isDefault)
		if err != nil || t.Kind == avro.Bytes {
			return appendSized(out, b), err
		}
		if len(b) != int(t.Size) {
			return nil, fmt.Errorf("the value has %d bytes, but %s has %d", len(b), t.FullName(), t.Size)
		}
		return append(out, b...), nil
	}
}

func readAvroInteger(t *avro.Type, v *node) (int64, error) {
	if c := clockOf(t); c != nil && v.shape != number {
		return c.read(v)
	}
	if v.shape != number {
		return 0, expected("an integer", v)
	}
	if t.Kind == avro.Int {
		return readInt(v, 32)
	}
	return readInt(v, 64)
}

// differsInLatin1 reports whether s is valid as bytes of the standard form, and is not ASCII.
func differsInLatin1(s string) bool {
	highest := rune(0)
	for _, c := range s {
		highest = max(highest, c)
	}
	return highest >= 0x80 && highest <= 0xFF
}

func readAvroBytes(t *avro.Type, v *node, isDefault bool) ([]byte, error) {
	switch logical := binaryType(t); {
	case isDefault:
		return (&avro.Type{Kind: avro.Bytes}).AppendData(nil, v.source)
	case logical == "" && differsInLatin1(v.text) && hasControl([]byte(v.text)):
		// This is binary data in the standard form, which UTF-8 would change.
		return nil, expected(`binary data in hexadecimal, such as "0x01ff"`, v)
	case logical == "" || isHex(v):
		return readBytes(v)
	case logical == logicalUnscaled:
		return nil, expected(`the unscaled number in hexadecimal two's complement, such as "0x04e2" for 1250`, v)
	case logical == logicalUUID:
		b, err := hex.DecodeString(strings.ReplaceAll(v.text, "-", ""))
		if err != nil || len(b) != 16 || v.shape != text {
			return nil, expected("a UUID", v)
		}
		return b, nil
	case logical == logicalDuration:
		var n [3]uint32
		_, err := fmt.Sscanf(v.text, durationFormat, &n[0], &n[1], &n[2])
		if err != nil || fmt.Sprintf(durationFormat, n[0], n[1], n[2]) != v.text {
			return nil, expected(`a duration such as "0 months, 2 days, 500 ms"`, v)
		}
		return binary.Append(nil, binary.LittleEndian, n)
	}
	return readAvroDecimal(t, v)
}

func readAvroDecimal(t *avro.Type, v *node) ([]byte, error) {
	d, ok := parseDecimal(v.text)
	if !ok {
		return nil, expected("a decimal number such as 12.50", v)
	}
	if binaryType(t) == logicalBigDecimal {
		return binary.AppendVarint(appendSized(nil, d.encode(0)), int64(d.scale)), nil
	}
	scale, _ := t.Property("scale").Int()
	if d, ok = d.rescale(int(scale)); !ok {
		return nil, expected(fmt.Sprintf("at most %d digits after the decimal point", scale), v)
	}
	if !fitsPrecision(t, d) {
		return nil, expected(fmt.Sprintf("at most %s digits, including %d after the decimal point",
			t.Property("precision"), scale), v)
	}
	if t.Kind == avro.Fixed {
		return d.encode(int(t.Size)), nil
	}
	return d.encode(0), nil
}
