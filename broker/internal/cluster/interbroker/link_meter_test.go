package interbroker

import (
	"testing"
	"time"

	"weir/internal/net/peer"
)

func TestLinkMeter(t *testing.T) {
	const s = time.Second
	var m linkMeter
	for _, step := range []struct {
		name      string
		timing    peer.Timing
		held      time.Duration // -1 if unknown
		roundTrip time.Duration
		rate      float64
	}{
		{"long poll", peer.Timing{FirstByte: 6 * s, Transfer: 3 * s, Bytes: 8e6}, 5 * s, s, 2e6},
		{"long poll of an old leader", peer.Timing{FirstByte: 6 * s}, -1, s, 2e6},
		{"light traffic", peer.Timing{FirstByte: s, Transfer: s / 10, Bytes: 2e5}, 0, s, 2e6},
		{"lost packet", peer.Timing{FirstByte: s, Transfer: 3 * s, Bytes: 3000}, 0, s, 2e6},
		{"narrower link", peer.Timing{FirstByte: s, Transfer: 7 * s, Bytes: 8e6}, 0, s, 1e6},
		{"longer link", peer.Timing{FirstByte: 2 * s}, 0, 2 * s, 1e6},
	} {
		for range m.roundTrips {
			m.add(step.timing, max(step.held, 0), step.held >= 0)
		}
		if m.roundTrip() != step.roundTrip || m.rate != step.rate {
			t.Errorf("%s: %v and %v bytes per second", step.name, m.roundTrip(), m.rate)
		}
	}
}
