package forward

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"weir/controller"
	"weir/protocol"
)

// The client of a forwarded request survives encoding, and no prefix of its encoding is valid.
func TestClientOfCall(t *testing.T) {
	for _, want := range []controller.Client{{}, {User: "alice", ClientID: "c", Strict: true}, {ClientID: strings.Repeat("x", 300)}} {
		b := appendClient(nil, &want)
		if got, rest, err := parseClient(append(b, 7)); err != nil || *got != want || !bytes.Equal(rest, []byte{7}) {
			t.Errorf("%+v, then %v; %v", got, rest, err)
		}
		for cut := range b {
			if _, _, err := parseClient(b[:cut]); !errors.Is(err, protocol.ErrMalformed) {
				t.Errorf("%d bytes of %d: %v", cut, len(b), err)
			}
		}
	}
}
