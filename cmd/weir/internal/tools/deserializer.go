package tools

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"weir/internal/text/java"
)

// deserializer appends the text of the value that a Java deserializer returns for data.
type deserializer func(out, data []byte) ([]byte, error)

const serialization = "org.apache.kafka.common.serialization."

// deserializers has Kafka's deserializers by class name. For any other class, the data is printed
// unchanged.
var deserializers = map[string]deserializer{
	serialization + "StringDeserializer": func(out, data []byte) ([]byte, error) {
		return appendJavaText(out, data), nil
	},
	serialization + "ShortDeserializer":   whole("ShortDeserializer", 2),
	serialization + "IntegerDeserializer": whole("IntegerDeserializer", 4),
	serialization + "LongDeserializer":    whole("LongDeserializer", 8),
	serialization + "FloatDeserializer": sized("Deserializer", 4, func(out, data []byte) []byte {
		return append(out, java.FormatFloat(float64(math.Float32frombits(binary.BigEndian.Uint32(data))), 32)...)
	}),
	serialization + "DoubleDeserializer": sized("Deserializer", 8, func(out, data []byte) []byte {
		return append(out, java.FormatFloat(math.Float64frombits(binary.BigEndian.Uint64(data)), 64)...)
	}),
	serialization + "BooleanDeserializer": func(out, data []byte) ([]byte, error) {
		if len(data) != 1 {
			return out, errors.New("Size of data received by BooleanDeserializer is not 1")
		}
		if data[0] > 1 {
			return out, fmt.Errorf("Unexpected byte received by BooleanDeserializer: %d", int8(data[0]))
		}
		return strconv.AppendBool(out, data[0] == 1), nil
	},
	serialization + "UUIDDeserializer": func(out, data []byte) ([]byte, error) {
		return append(out, strings.ToLower(string(data))...), nil
	},
	serialization + "VoidDeserializer": func(out, _ []byte) ([]byte, error) {
		return out, errors.New("Data should be null for a VoidDeserializer.")
	},
}

// isDeserializer reports whether Kafka has a deserializer of this name.
func isDeserializer(class string) bool {
	_, ok := deserializers[class]
	return ok || slices.Contains([]string{"", serialization + "ByteArrayDeserializer",
		serialization + "BytesDeserializer",
		serialization + "ByteBufferDeserializer", serialization + "ListDeserializer"}, class)
}

func sized(name string, size int, show func(out, data []byte) []byte) deserializer {
	return func(out, data []byte) ([]byte, error) {
		if len(data) != size {
			return out, fmt.Errorf("Size of data received by %s is not %d", name, size)
		}
		return show(out, data), nil
	}
}

func whole(name string, size int) deserializer {
	return sized(name, size, func(out, data []byte) []byte {
		n := int64(int8(data[0]))
		for _, b := range data[1:] {
			n = n<<8 | int64(b)
		}
		return strconv.AppendInt(out, n, 10)
	})
}
