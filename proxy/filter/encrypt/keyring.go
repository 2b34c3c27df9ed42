package encrypt

import (
	"context"
	"crypto/cipher"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// keySource makes and decrypts data keys. It is safe for concurrent use.
type keySource interface {
	// create returns a new data key of 32 bytes for a topic, and its wrapped form.
	create(topic string) (key, wrapped []byte, err error)
	// unwrap returns the data key of a topic. The error is an *unusable if it is final. Both
	// methods return a *keyError if only this key cannot be used.
	unwrap(topic string, wrapped []byte) ([]byte, error)
	// remote returns the key service behind the source, or nil.
	remote() *service
}

// unusable is the error for a wrapped key that the source cannot decrypt, now or later.
type unusable struct{ why string }

func (u *unusable) Error() string { return u.why }

// maxValues limits the use of a data key. AES-GCM allows 2^32 values (NIST SP 800-38D).
const maxValues = 1 << 31

// The lease of a data key in memory.
const (
	renewAge = 50 * time.Minute // from then on, a use renews the lease in the background
	maxAge   = time.Hour        // from then on, a use waits for the renewal
	// overdueWait limits that wait. It exceeds the patience of a request, so that a slow service
	// can still rotate or revoke the key of a quiet topic.
	overdueWait = 5 * time.Second
	// extension is how long a key stays in use after a renewal has failed. It exceeds the time to
	// the next failure, so that busy topics never wait during an outage.
	extension = time.Minute
)

// maxKnown bounds the decrypted data keys in memory.
const maxKnown = 1 << 16

// dataKey encrypts or decrypts values of a topic. Only the process that created it encrypts with it,
// and keyrings share it by pointer. Therefore a counter is enough for nonces that never repeat.
type dataKey struct {
	cipher cipher.AEAD
	start  []byte // see appendStart
	used   atomic.Uint64
}

// keyName identifies a data key in a keyring.
type keyName struct {
	topic   string
	wrapped string
	sealing bool // the key that encrypts new values of the topic, whatever its wrapped form
}

// lease is a data key in memory.
type lease struct {
	key              *dataKey
	renewAt, expires time.Time
	isDoubted        bool // the source has revoked the key, and is being asked to confirm it
}

// keyring keeps data keys in memory. Its invariants:
//
//  1. A key is used only if the source has provided it within maxAge, or has just failed to say
//     whether it still would. Renewal replaces a sealing key, and decrypts any other key again.
//  2. A key is dropped if the source revokes it after a fresh authentication. No other error does so.
//     The other keys that it may have revoked are then checked too, so that no outage prolongs them.
//  3. Calls to the source belong to no request: a request that stops waiting cancels nothing.
type keyring struct {
	source keySource
	log    *slog.Logger
	// These are separate so that consumers cannot delay producers.
	creating, unwrapping callQueue

	mu               sync.RWMutex // not held during calls to the source
	sealing, opening map[keyName]lease
	pending          map[keyName]*future[*dataKey]
	failed           map[keyName]backoff
	rechecking       map[string]bool // by scope, see recheck
	outage           []string        // the causes that were logged since the source last worked
	slowUntil        time.Time       // until then, no request waits for a renewal
}

func newKeyring(source keySource, log *slog.Logger) *keyring {
	return &keyring{
		creating:   callQueue{slots: make(chan struct{}, maxCalls)},
		unwrapping: callQueue{slots: make(chan struct{}, maxCalls)},
		source:     source, log: log, sealing: map[keyName]lease{}, opening: map[keyName]lease{},
		pending: map[keyName]*future[*dataKey]{}, failed: map[keyName]backoff{}, rechecking: map[string]bool{},
	}
}

// inherit copies the data keys of some topics from old, if both have the same keys of the same
// service. Each keyring keeps its own source, because the credentials may differ. Nothing is copied
// for a key file: its lines may have changed. r is not in use yet.
func (r *keyring) inherit(old *keyring, wants func(topic string) bool) {
	before, after := old.source.remote(), r.source.remote()
	if before == nil || after == nil || before.name != after.name || before.keyID != after.keyID {
		return
	}
	after.succeed(before)
	old.mu.RLock()
	defer old.mu.RUnlock()
	for _, leases := range []map[keyName]lease{old.sealing, old.opening} {
		for name, l := range leases {
			if wants(name.topic) && l.renewAt.After(r.leases(name)[name].renewAt) {
				putBounded(r.leases(name), name, l, maxKnown)
			}
		}
	}
	for name, last := range old.failed {
		if wants(name.topic) {
			putBounded(r.failed, name, last, maxFailed)
		}
	}
	if old.outage != nil {
		r.outage, r.slowUntil = slices.Clone(old.outage), old.slowUntil
	}
}

// sealingKey returns a key to encrypt values of a topic.
func (r *keyring) sealingKey(ctx context.Context, topic string) (*dataKey, error) {
	return r.get(ctx, keyName{topic: topic, sealing: true})
}

// leases returns the map for a key. The caller holds r.mu.
func (r *keyring) leases(name keyName) map[keyName]lease {
	if name.sealing {
		return r.sealing
	}
	return r.opening
}

// lookUp returns the lease of a key, which may have expired. Its key is nil if there is none.
func (r *keyring) lookUp(name keyName) lease {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if l := r.leases(name)[name]; l.key != nil && l.key.used.Load() < maxValues {
		return l
	}
	return lease{}
}

// find returns a key that can be used without waiting, or nil.
func (r *keyring) find(name keyName) *dataKey {
	l, now := r.lookUp(name), time.Now()
	if !now.Before(l.expires) {
		return nil
	}
	if !now.Before(l.renewAt) {
		r.start(name)
	}
	return l.key
}

// get returns a key, and waits for the source if necessary. Afterwards, find returns the key too.
func (r *keyring) get(ctx context.Context, name keyName) (*dataKey, error) {
	if k := r.find(name); k != nil {
		return k, nil
	}
	call := r.start(name)
	if r.lookUp(name).key != nil && r.awaitRenewal(ctx, name, call) {
		if k := r.keep(name); k != nil {
			return k, nil
		}
	}
	if !call.isDone() {
		select {
		case <-call.done:
		case <-ctx.Done():
			return nil, fmt.Errorf("the key service has not responded yet: %w", ctx.Err())
		}
	}
	return call.value, call.err
}

// awaitRenewal waits for the renewal of an expired lease, and reports whether it has failed or timed
// out. A request that has no time left does not begin to wait.
func (r *keyring) awaitRenewal(ctx context.Context, name keyName, call *future[*dataKey]) (failed bool) {
	r.mu.RLock()
	isSlow := time.Now().Before(r.slowUntil)
	r.mu.RUnlock()
	if isSlow || ctx.Err() != nil {
		return isSlow || call.isDone() && call.err != nil
	}
	select {
	case <-call.done:
		return call.err != nil
	case <-time.After(overdueWait):
		r.mu.Lock()
		defer r.mu.Unlock()
		if !r.leases(name)[name].isDoubted { // otherwise the source has responded
			r.slowUntil = time.Now().Add(extension)
		}
		return true
	}
}

// keep extends the lease of a key and returns the key, or nil if it was or is being revoked.
func (r *keyring) keep(name keyName) *dataKey {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leases(name)[name].isDoubted {
		return nil
	}
	return r.extend(name)
}

// extend is keep for a caller that holds r.mu.
func (r *keyring) extend(name keyName) *dataKey {
	l := r.leases(name)[name]
	if until := time.Now().Add(extension); l.key != nil && l.expires.Before(until) {
		l.expires = until
		r.leases(name)[name] = l
	}
	return l.key
}

// setDoubted sets lease.isDoubted if the key is in memory. The caller holds r.mu.
func (r *keyring) setDoubted(name keyName, isDoubted bool) {
	if l, ok := r.leases(name)[name]; ok {
		l.isDoubted = isDoubted
		r.leases(name)[name] = l
	}
}

// isRevocation reports whether an error of the source says that a key must not be used.
func isRevocation(err error) bool {
	if e, ok := errors.AsType[*keyError](err); ok {
		return e.verdict != keyFailed
	}
	_, isFinal := errors.AsType[*unusable](err)
	return isFinal
}

// finalIfRejected returns the error of keySource.unwrap for an error of service.call.
func finalIfRejected(err error) error {
	if e, ok := errors.AsType[*keyError](err); ok && e.verdict == inputRejected {
		return &unusable{err.Error()}
	}
	return err
}
