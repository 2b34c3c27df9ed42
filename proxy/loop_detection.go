package proxy

import (
	"bytes"
	"crypto/rand"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// Proxies that are each other's upstream would open connections without end. To prevent this, each
// proxy adds a random mark to ApiVersions requests, with which clients begin. It refuses requests
// that already carry its own mark. The marks are in a tagged field, which brokers ignore.
// ApiVersions before version 3 has no tagged fields, so loops are not detected there.

const (
	loopMarkSince = 3 // the first version of ApiVersions with tagged fields
	loopMarkSize  = 8
	maxLoopMarks  = 16 // the longest chain of proxies
)

func newLoopMark() []byte {
	b := make([]byte, loopMarkSize)
	_, _ = rand.Read(b) // crypto/rand.Read never fails
	return b
}

// markRequest adds the proxy's mark to a request, or returns an error if the mark is there already.
func (p *Proxy) markRequest(req *kmsg.ApiVersionsRequest) error {
	var before []byte
	req.UnknownTags.Each(func(tag uint32, b []byte) {
		if tag == protocol.LoopMarkTag {
			before = b
		}
	})
	for rest := before; len(rest) >= loopMarkSize; rest = rest[loopMarkSize:] {
		if bytes.Equal(rest[:loopMarkSize], p.loopMark) {
			return fmt.Errorf("%w: the upstream address leads back to this proxy", errDial)
		}
	}
	if len(before) >= maxLoopMarks*loopMarkSize {
		return fmt.Errorf("%w: the request has already passed through %d proxies, the maximum",
			errDial, maxLoopMarks)
	}
	req.UnknownTags.Set(protocol.LoopMarkTag, append(bytes.Clone(before), p.loopMark...))
	return nil
}
