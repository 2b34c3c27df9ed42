package interbroker

import (
	"slices"
	"time"

	"weir/internal/net/peer"
)

// linkMeter measures the link to a leader from its responses. Unlike the kernel's figures, these
// include relays and TLS, and exist on every system.
type linkMeter struct {
	roundTrips [8]time.Duration // the latest samples, as a ring
	samples    int64
	rate       float64 // see replica.Link
}

// A response shows that the link has become slower only if it is large enough not to depend on one
// lost packet.
const minRateSample = 128 << 10

// roundTrip returns the lowest recent sample, because queues and busy CPUs only add time.
func (m *linkMeter) roundTrip() time.Duration {
	return slices.Min(m.roundTrips[:min(max(m.samples, 1), int64(len(m.roundTrips)))])
}

// add counts a response that the leader has held for some time. Unless isExact, it may have been longer.
func (m *linkMeter) add(t peer.Timing, held time.Duration, isExact bool) {
	if sample := t.FirstByte - held; sample >= 0 && (isExact || sample < m.roundTrip()) {
		m.roundTrips[m.samples%int64(len(m.roundTrips))] = sample
		m.samples++
	}
	roundTrip := m.roundTrip()
	rate := float64(t.Bytes) / max(roundTrip+t.Transfer, time.Microsecond).Seconds()
	// The rate of a short transfer is limited by the producers, not by the link.
	if rate > m.rate || t.Bytes >= minRateSample && t.Transfer > roundTrip {
		m.rate = rate
	}
}
