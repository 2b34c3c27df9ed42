package schema

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"weir/protocol/record"
)

// The headers in which Confluent's serializers can write the ID instead of before the data. The
// last header with the name counts.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

// LastHeader returns the value of the last header with a name, or nil.
func LastHeader(r *record.Record, name string) (last []byte) {
	r.EachHeader(func(key, value []byte) bool {
		if string(key) == name {
			last = value
		}
		return true
	})
	return last
}

// ID is how a record refers to its schema: by Number, or by GUID if Number is 0.
type ID struct {
	Number int32
	GUID   [16]byte
}

// The first byte of an encoded ID.
const (
	magicNumber = 0
	magicGUID   = 1
)

// ReadID parses the value of an ID header. rest has the message indexes of Protobuf.
func ReadID(header []byte) (id ID, rest []byte, ok bool) {
	switch {
	case len(header) >= 5 && header[0] == magicNumber:
		id.Number = int32(binary.BigEndian.Uint32(header[1:]))
		return id, header[5:], id.Number > 0
	case len(header) >= 17 && header[0] == magicGUID:
		return ID{GUID: [16]byte(header[1:])}, header[17:], true
	}
	return id, nil, false
}

// ParseGUID parses a GUID in the form of a UUID.
func ParseGUID(text string) (ID, error) {
	data, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(data) != 16 {
		return ID{}, fmt.Errorf("%.60q is not a schema GUID", text)
	}
	return ID{GUID: [16]byte(data)}, nil
}

// String returns the number, or the GUID in the form of a UUID.
func (id ID) String() string {
	if id.Number != 0 {
		return strconv.Itoa(int(id.Number))
	}
	text := hex.EncodeToString(id.GUID[:])
	return text[:8] + "-" + text[8:12] + "-" + text[12:16] + "-" + text[16:20] + "-" + text[20:]
}

// Encode returns the prefix of the data, or the value of an ID header. index has the message indexes
// of Protobuf.
func (id ID) Encode(index []byte) []byte {
	if id.Number != 0 {
		return append(binary.BigEndian.AppendUint32([]byte{magicNumber}, uint32(id.Number)), index...)
	}
	return append(append([]byte{magicGUID}, id.GUID[:]...), index...)
}
