//go:build !weir_lean

package kerberos

import (
	"crypto/sha256"
	"sync"
	"time"
)

// replays remembers requests as long as their time is accepted. Otherwise an attacker could send a
// copy of a request, and log in as its user.
type replays struct {
	lock    sync.Mutex
	seen    map[[16]byte]time.Time // when to forget a request
	cleaned time.Time
}

// isKnown reports whether a request was seen before, and remembers it.
func (r *replays) isKnown(request []byte) bool {
	sum := sha256.Sum256(request)
	key := [16]byte(sum[:16])
	now := time.Now()
	r.lock.Lock()
	defer r.lock.Unlock()
	if now.Sub(r.cleaned) > time.Minute {
		for k, end := range r.seen {
			if now.After(end) {
				delete(r.seen, k)
			}
		}
		r.cleaned = now
	}
	_, known := r.seen[key]
	r.seen[key] = now.Add(2 * maxSkew)
	return known
}
