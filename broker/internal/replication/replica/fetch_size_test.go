package replica

import (
	"testing"
	"time"
)

func TestFetchSizes(t *testing.T) {
	s := &fetchSettings{maxBytes: 10 << 20, partBytes: 1 << 20, sizesToLink: true}
	for name, tc := range map[string]struct {
		link                Link
		response, partition int32
	}{
		"loopback":      {Link{50 * time.Microsecond, 1e9, 1e9}, 10 << 20, 1 << 20},
		"narrow":        {Link{time.Millisecond, 8e6, 1e9}, 2e6, 1 << 20},
		"long":          {Link{125 * time.Millisecond, 1e7, 1e9}, 2e7, 2e7},
		"little memory": {Link{125 * time.Millisecond, 1e7, 3e6}, 3e6, 2e7},
		"long and wide": {Link{time.Second, 1e10, 1e9}, maxSizedBytes, maxSizedBytes},
	} {
		var z fetchSizer
		if z.next(s, tc.link); z.maxBytes != tc.response || z.partBytes != tc.partition {
			t.Errorf("%s: %d bytes, and %d for each partition", name, z.maxBytes, z.partBytes)
		}
	}
}

func TestFullResponsesStillTakeTurns(t *testing.T) {
	var z fetchSizer
	for i, want := range []bool{true, true, true, false, true} {
		z.count(100, false)
		if z.next(&fetchSettings{maxBytes: 100}, Link{}); z.smallestFirst > 0 != want {
			t.Errorf("request %d: want SmallestFirst %v", i, want)
		}
	}
}
