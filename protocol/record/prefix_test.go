package record

import (
	"errors"
	"testing"

	"weir/protocol"
)

func TestCheckPrefix(t *testing.T) {
	var all []byte
	for i := range int64(3) {
		b := Builder{BaseOffset: i}
		b.Add(0, nil, []byte("value"))
		all = b.AppendTo(all)
	}
	size := len(all) / 3
	for name, c := range map[string]struct{ at, intact int }{
		"first value":  {size - 2, 0},
		"last value":   {3*size - 2, 2},
		"length":       {size + posLength, 1},
		"base offset":  {size + 4, 1},
		"first offset": {4, 0},
	} {
		all[c.at] ^= 1
		got, set, err := CheckPrefix(all)
		all[c.at] ^= 1
		if len(got) != c.intact*size || errors.Is(err, protocol.ErrMalformed) != (c.intact == 0) ||
			err == nil && set.Next != int64(c.intact) {
			t.Errorf("%s: %d bytes, %+v, %v; want %d batches", name, len(got), set, err, c.intact)
		}
	}
}
