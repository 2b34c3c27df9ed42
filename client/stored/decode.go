package stored

import (
	_ "embed"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
	"strconv"
	"strings"
	"sync"

	"weir/protocol"
)

// recordSchemas describes the records in which Kafka's coordinators store groups and transactions.
// It has a message in each line: flexible is the first version with compact lengths and tagged
// fields, from and to are versions, and tag is the number of a tagged field plus one.
//
//go:embed records.json
var recordSchemas string

type recordSchema struct {
	Name     string
	Of       string // groups, transactions or shares; "" for a message inside other records
	Key      int16  // the type of the record
	Flexible int16
	Fields   []recordField
}

type recordField struct {
	Name, Type string
	From, To   int16 // To is 0 for no limit
	Nullable   bool
	Tag        uint64
	Default    string
	Fields     []recordField
}

var schemasByName = sync.OnceValue(func() map[string]*recordSchema {
	var all []*recordSchema
	if err := json.Unmarshal([]byte(recordSchemas), &all); err != nil {
		panic(err) // the file is part of the program
	}
	byName := map[string]*recordSchema{}
	for _, s := range all {
		byName[s.Name] = s
	}
	return byName
})

// schemaOf returns the schema of a key or a value by the type of the record. of says which
// coordinator wrote it.
func schemaOf(kind int16, coordinator, suffix string) *recordSchema {
	for name, s := range schemasByName() {
		if s.Key == kind && s.Of == coordinator && strings.HasSuffix(name, suffix) {
			return s
		}
	}
	return nil
}

// errTruncated is a record that ends before its last field.
var errTruncated = errors.New("the record is too short")

// recordDecoder translates the fields of a record to JSON, in the form of Kafka's tools.
type recordDecoder struct {
	input    []byte
	version  int16
	flexible bool
	change   func(field string, data []byte) []byte // returns JSON for some bytes, or nil
}

// decodeRecord returns the JSON of a message that begins behind its version.
func decodeRecord(
	s *recordSchema, version int16, data []byte, change func(string, []byte) []byte,
) (out []byte, err error) {
	defer func() {
		if r := recover(); r != nil {
			if err, _ = r.(error); !errors.Is(err, errTruncated) {
				panic(r)
			}
		}
	}()
	d := &recordDecoder{
		input:    data,
		version:  version,
		flexible: version >= s.Flexible,
		change:   change,
	}
	return d.message(s.Fields), nil
}

// takeBytes returns the next n bytes. It panics with errTruncated, which decodeRecord returns.
func (d *recordDecoder) takeBytes(n uint64) []byte {
	if n > uint64(len(d.input)) {
		panic(errTruncated)
	}
	b := d.input[:n]
	d.input = d.input[n:]
	return b
}

func (d *recordDecoder) varint() uint64 {
	v, n := binary.Uvarint(d.input)
	if n <= 0 {
		panic(errTruncated)
	}
	d.input = d.input[n:]
	return v
}

// length reads the length of a string, of bytes or of a list. It is -1 for null.
func (d *recordDecoder) length(short bool) int64 {
	switch {
	case d.flexible:
		return int64(min(d.varint(), math.MaxInt32)) - 1
	case short:
		return int64(int16(binary.BigEndian.Uint16(d.takeBytes(2))))
	}
	return int64(int32(binary.BigEndian.Uint32(d.takeBytes(4))))
}

// message returns the fields in the order of the schema. Tagged fields are left out if they have
// their defaults.
func (d *recordDecoder) message(fields []recordField) []byte {
	values := make([][]byte, len(fields))
	for i := range fields {
		f := &fields[i]
		if f.Tag == 0 && d.version >= f.From && (f.To == 0 || d.version <= f.To) {
			values[i] = d.value(f, f.Type)
		}
	}
	if d.flexible {
		for range d.varint() {
			tag := d.varint()
			size := d.varint()
			inner := *d
			inner.input = d.takeBytes(size)
			for i := range fields {
				if f := &fields[i]; f.Tag == tag+1 {
					if v := inner.value(f, f.Type); strings.Trim(string(v), `"`) != f.Default {
						values[i] = v
					}
				}
			}
		}
	}
	out := []byte{'{'}
	for i, v := range values {
		if v == nil {
			continue
		}
		if len(out) > 1 {
			out = append(out, ',')
		}
		out = append(append(out, `"`+fields[i].Name+`":`...), v...)
	}
	return append(out, '}')
}

var transactionStates = []string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort",
	"Dead", "PrepareEpochFence"}

// value returns the JSON of the next field.
func (d *recordDecoder) value(f *recordField, kind string) []byte {
	number := func(n int64) []byte { return strconv.AppendInt(nil, n, 10) }
	if element, ok := strings.CutPrefix(kind, "[]"); ok {
		n := d.length(false)
		if n < 0 {
			return []byte("null")
		}
		out, item := []byte{'['}, *f
		item.Nullable = false
		for i := range n {
			if i > 0 {
				out = append(out, ',')
			}
			out = append(out, d.value(&item, element)...)
		}
		return append(out, ']')
	}
	switch kind {
	case "struct":
		if f.Nullable && (f.Tag > 0 && d.varint() == 0 || f.Tag == 0 && int8(d.takeBytes(1)[0]) < 0) {
			return []byte("null")
		}
		return d.message(f.Fields)
	case "bool":
		return strconv.AppendBool(nil, d.takeBytes(1)[0] != 0)
	case "int8":
		n := int8(d.takeBytes(1)[0])
		if f.Name == "transactionStatus" && n >= 0 && int(n) < len(transactionStates) {
			return jsonText(transactionStates[n])
		}
		return number(int64(n))
	case "int16":
		return number(int64(int16(binary.BigEndian.Uint16(d.takeBytes(2)))))
	case "uint16":
		return number(int64(binary.BigEndian.Uint16(d.takeBytes(2))))
	case "int32":
		return number(int64(int32(binary.BigEndian.Uint32(d.takeBytes(4)))))
	case "int64":
		return number(int64(binary.BigEndian.Uint64(d.takeBytes(8))))
	case "uuid":
		return jsonText(protocol.UUID(d.takeBytes(16)).String())
	case "string", "bytes":
		n := d.length(kind == "string")
		if n < 0 {
			return []byte("null")
		}
		data := d.takeBytes(uint64(n))
		if kind == "string" {
			return jsonText(string(data))
		}
		if d.change != nil {
			if v := d.change(f.Name, data); v != nil {
				return v
			}
		}
		return jsonText(base64.StdEncoding.EncodeToString(data))
	}
	panic("records.json has a field of type " + kind)
}

// jsonText returns a string as JSON, without the escapes that Go adds for HTML.
func jsonText(s string) []byte {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(s) // never fails for a string
	return []byte(strings.TrimSuffix(b.String(), "\n"))
}

// embedded returns the JSON of the data that consumers store in the metadata of their group.
func embedded(field string, data []byte) []byte {
	names := map[string]string{"subscription": "ConsumerProtocolSubscription",
		"assignment": "ConsumerProtocolAssignment"}
	s := schemasByName()[names[field]]
	if s == nil || len(data) < 2 {
		return nil
	}
	out, err := decodeRecord(s, int16(binary.BigEndian.Uint16(data)), data[2:], nil)
	if err != nil {
		return nil
	}
	return out
}
