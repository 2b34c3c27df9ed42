package membership

import (
	"errors"
	"time"

	"weir/internal/sys/steady"
)

// The library's probe timeout is fixed, and short so that a dead host is noticed early. Each probe of a
// member beyond it would open a stream or raise a suspicion. So such a member is not probed: it still
// gets all gossip, and its broker's session decides whether it has failed, as in Kafka.

// errDistant makes memberlist skip a probe, like errOpening.
var errDistant = errors.New("the member is too distant to be probed")

const distantFrom = probeTimeout * 9 / 10 // leaves room for jitter

// noteLate is called when a member has missed the probe timeout. It measures the round trip for as long
// as the member is distant. The first pauses are short, because overload looks the same.
func (t *transport) noteLate(to string) {
	if t.cfg.RoundTrip == nil {
		return
	}
	if _, isMeasuring := t.distant.LoadOrStore(to, false); isMeasuring {
		return
	}
	go func() {
		defer t.distant.Delete(to)
		for pause := time.Second; ; pause = min(2*pause, time.Minute) {
			roundTrip, err := t.cfg.RoundTrip(t.ctx, t.name(to))
			isDistant := err == nil && roundTrip >= distantFrom
			if t.distant.Store(to, isDistant); steady.Sleep(t.ctx, pause) != nil || !isDistant {
				return
			}
		}
	}()
}

func (t *transport) isDistant(to string) bool {
	is, ok := t.distant.Load(to)
	return ok && is.(bool)
}
