package api

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// growing is a response that builds the elements of its list while it is encoded, because all
// elements together would take much more memory than the encoded response.
type growing interface {
	kmsg.Response
	// decoded returns the response with its whole list.
	decoded() kmsg.Response
}

// Decoded returns a response with all of its topics or resources, for a trace.
func Decoded(r kmsg.Response) kmsg.Response {
	if g, ok := r.(growing); ok {
		return g.decoded()
	}
	return r
}

// appendOneByOne appends an encoded response to dst. The response is whole, with a list of n
// elements that whole lacks. Before each call of add, elements stores the next element in single,
// which is a response like empty, but with a list of a single zero element. Only the bytes of the
// element remain in memory. Like AppendTo, it returns nil if a field is too long.
func appendOneByOne(
	dst []byte, whole, empty, single kmsg.Response, n int, elements func(add func()),
) []byte {
	without := empty.AppendTo(nil)
	with := single.AppendTo(nil)
	before := 1
	for without[before-1] == with[before-1] { // up to the last byte of the number of elements
		before++
	}
	after := len(without) - before

	dst, err := protocol.Append(dst, whole)
	if err != nil {
		return nil
	}
	end := append([]byte(nil), dst[len(dst)-after:]...)
	dst = dst[:len(dst)-after]
	if whole.IsFlexible() {
		dst = binary.AppendUvarint(dst[:len(dst)-1], uint64(n)+1)
	} else {
		binary.BigEndian.PutUint32(dst[len(dst)-4:], uint32(n))
	}
	elements(func() {
		if err != nil {
			return
		}
		at := len(dst)
		if dst, err = protocol.Append(dst, single); err == nil {
			dst = append(dst[:at], dst[at+before:len(dst)-after]...)
		}
	})
	if err != nil {
		return nil
	}
	return append(dst, end...)
}
