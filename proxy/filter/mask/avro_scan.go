package mask

import (
	"encoding/binary"

	"weir/schema/avro"
)

// The functions of this file read Avro's binary encoding from a position on, and return the
// position behind it, or -1 for invalid data.

// scanAvro reads a value of a type. depth is the number of values around it.
func scanAvro(t *avro.Type, in []byte, at, depth int) int {
	if depth > maxNesting {
		return -1
	}
	switch t.Kind {
	case avro.Boolean:
		return scanBytes(in, at, 1)
	case avro.Int, avro.Long, avro.Enum:
		_, at = readLong(in, at)
	case avro.Float:
		return scanBytes(in, at, 4)
	case avro.Double:
		return scanBytes(in, at, 8)
	case avro.Fixed:
		return scanBytes(in, at, int64(t.Size))
	case avro.String, avro.Bytes:
		_, at = readAvroText(in, at)
	case avro.Union:
		branch, next := readBranch(t, in, at)
		if next < 0 {
			return -1
		}
		return scanAvro(branch, in, next, depth+1)
	case avro.Record:
		for i := range t.Fields {
			at = scanAvro(t.Fields[i].Type, in, at, depth+1)
			if at < 0 {
				return -1
			}
		}
	case avro.Array, avro.Map:
		return scanItems(t, in, at, depth+1)
	}
	return at
}

// scanItems reads an array or a map.
func scanItems(t *avro.Type, in []byte, at, depth int) int {
	for {
		n, next := readBlock(in, at)
		if n == 0 {
			return next
		}
		for at = next; n > 0; n-- {
			next = at
			if t.Kind == avro.Map {
				_, next = readAvroText(in, at)
			}
			if next >= 0 {
				next = scanAvro(t.Items[0], in, next, depth)
			}
			if next <= at { // also elements without data, of which there could be any number
				return -1
			}
			at = next
		}
	}
}

// readBlock reads the head of a block of an array or a map. The last block has no elements. For
// invalid data, n is 0 too.
func readBlock(in []byte, at int) (n int64, next int) {
	n, next = readLong(in, at)
	if next >= 0 && n < 0 {
		n = -n
		_, next = readLong(in, next) // the bytes of the block
	}
	if next < 0 || n < 0 {
		return 0, -1
	}
	return n, next
}

func scanBytes(in []byte, at int, n int64) int {
	if at < 0 || n < 0 || n > int64(len(in)-at) {
		return -1
	}
	return at + int(n)
}

func readLong(in []byte, at int) (n int64, next int) {
	if at < 0 || at > len(in) {
		return 0, -1
	}
	n, size := binary.Varint(in[at:])
	if size <= 0 {
		return 0, -1
	}
	return n, at + size
}

// readAvroText reads a string or bytes.
func readAvroText(in []byte, at int) (text []byte, next int) {
	n, start := readLong(in, at)
	next = scanBytes(in, start, n)
	if next < 0 {
		return nil, -1
	}
	return in[start:next], next
}

// readBranch reads which type of a union a value has.
func readBranch(t *avro.Type, in []byte, at int) (branch *avro.Type, next int) {
	i, next := readLong(in, at)
	if next < 0 || i < 0 || i >= int64(len(t.Items)) {
		return nil, -1
	}
	return t.Items[i], next
}
