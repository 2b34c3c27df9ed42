package peer

import (
	"errors"
	"strings"
	"testing"

	"weir/protocol"
)

// A request that cannot be encoded fails instead of waiting for a response, and does not disturb
// the shared connection.
func TestRequestTooLong(t *testing.T) {
	f := newFar(t)
	p := NewPool(Config{Dial: f.dial, ClientID: "me", MaxFrame: 1 << 20, Timeout: patience})
	defer p.Close()
	q := ask()
	q.StatesFilter = []string{strings.Repeat("x", protocol.MaxString+1)}
	if _, err := p.Request(t.Context(), 7, q); !errors.Is(err, protocol.ErrTooLong) {
		t.Errorf("got %v, want ErrTooLong", err)
	}
	if _, err := p.Request(t.Context(), 7, ask()); err != nil || f.dials != 1 {
		t.Errorf("the next request: %v after %d dials", err, f.dials)
	}
}
