package encrypt

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	maxCalls  = 8       // concurrent calls of one kind to the source
	maxQueued = 1 << 10 // calls of one kind that may be pending, except for renewals
	maxFailed = 1 << 10 // failed calls in memory
	maxCauses = 8       // causes that are logged for one outage
)

// callQueue bounds the calls of one kind.
type callQueue struct {
	slots   chan struct{} // has an element for each call in progress
	pending int           // guarded by keyring.mu
}

var errBusy = errors.New("too many calls to the key service are pending")

func (r *keyring) queue(name keyName) *callQueue {
	if name.sealing {
		return &r.creating
	}
	return &r.unwrapping
}

// start asks the source for a key, unless a call for it is in progress or has just failed.
func (r *keyring) start(name keyName) *future[*dataKey] {
	r.mu.Lock()
	defer r.mu.Unlock()
	if call := r.pending[name]; call != nil {
		return call
	}
	l := r.leases(name)[name]
	if time.Now().Before(l.renewAt) && l.key.used.Load() < maxValues {
		return resolved(l.key, nil) // a call has ended since the caller looked
	}
	if last := r.failed[name]; last.check() != nil {
		return resolved[*dataKey](nil, last.err)
	}
	if l.key == nil && r.queue(name).pending >= maxQueued {
		return resolved[*dataKey](nil, errBusy)
	}
	r.queue(name).pending++
	call := newFuture[*dataKey]()
	r.pending[name] = call
	go r.run(name, l.key != nil)
	return call
}

// run makes the call that start has registered.
func (r *keyring) run(name keyName, isRenewal bool) {
	source, slots := r.source, r.queue(name).slots
	slots <- struct{}{}
	defer func() { <-slots }()
	began := time.Now()
	key, wrapped, err := askSource(source, name)
	if s := source.remote(); s != nil && isRenewal && isRevocation(err) {
		r.mu.Lock()
		r.setDoubted(name, true)
		r.mu.Unlock()
		// The token may be the cause: it can have lost its permissions, for example.
		if loginErr := s.login.refresh(); loginErr != nil {
			err = &keyError{fmt.Errorf("%w; cannot authenticate again to confirm it: %w", err, loginErr), keyFailed}
		} else {
			key, wrapped, err = askSource(source, name)
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.report(name, err)
	if err == nil {
		l := lease{key: key, renewAt: began.Add(renewAge), expires: began.Add(maxAge)}
		if name.sealing {
			putBounded(r.sealing, name, l, maxKnown)
			l.key = &dataKey{cipher: key.cipher} // maxValues does not limit decryption
		}
		putBounded(r.opening, keyName{topic: name.topic, wrapped: wrapped}, l, maxKnown)
		delete(r.failed, name)
		r.slowUntil = time.Time{}
	} else {
		r.recordFailure(name, err)
	}
	r.pending[name].resolve(key, err)
	delete(r.pending, name)
	r.queue(name).pending--
	if isRenewal && isRevocation(err) {
		r.recheck(name.topic)
	}
}

// recheck renews, one at a time, the data keys that depend on the same key of the service as those
// of a topic. It cannot drop them unasked: a revocation may concern only one version or operation.
// The caller holds r.mu.
func (r *keyring) recheck(topic string) {
	scope := topic
	if s := r.source.remote(); s != nil && !strings.Contains(s.keyID, topicMark) {
		scope = "" // all topics have the same key
	}
	if r.rechecking[scope] {
		return
	}
	r.rechecking[scope] = true
	var names []keyName
	now := time.Now()
	for _, leases := range []map[keyName]lease{r.sealing, r.opening} {
		for name, l := range leases {
			if scope == "" || name.topic == scope {
				l.renewAt = now
				leases[name] = l
				names = append(names, name)
			}
		}
	}
	go func() {
		for _, name := range names {
			if r.lookUp(name).key != nil {
				<-r.start(name).done
			}
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.rechecking, scope)
	}()
}

// errNoKey is not final: a gateway can respond with the status 200 in place of the service.
var errNoKey = errors.New("the response of the key service has no data key")

// askSource creates or decrypts a data key, and returns it with its wrapped form.
func askSource(source keySource, name keyName) (*dataKey, string, error) {
	if !name.sealing {
		key, err := source.unwrap(name.topic, []byte(name.wrapped))
		if err != nil {
			return nil, "", err
		}
		if len(key) == 0 {
			return nil, "", errNoKey
		}
		c, err := newCipher(key)
		if err != nil {
			return nil, "", &unusable{"the data key has the wrong length"}
		}
		return &dataKey{cipher: c}, name.wrapped, nil
	}
	key, wrapped, err := source.create(name.topic)
	if err != nil {
		return nil, "", err
	}
	if len(key) == 0 || len(wrapped) == 0 {
		return nil, "", errNoKey
	}
	if len(wrapped) > maxWrapped {
		return nil, "", errors.New("the encrypted data key is too long")
	}
	c, err := newCipher(key)
	if err != nil {
		return nil, "", err
	}
	return &dataKey{cipher: c, start: appendStart(nil, wrapped)}, string(wrapped), nil
}

// recordFailure drops or keeps a key after a failed call, and delays the next call for it. The caller
// holds r.mu.
func (r *keyring) recordFailure(name keyName, err error) {
	if isRevocation(err) {
		delete(r.leases(name), name)
	} else {
		r.setDoubted(name, false)
		r.extend(name)
	}
	last := r.failed[name]
	if _, isOfKey := errors.AsType[*keyError](err); isOfKey || isRevocation(err) {
		last.fail(err)
	} else { // the service has its own back-off, and knows when it ends
		last = backoff{err: err, until: time.Now().Add(minPause)}
	}
	putBounded(r.failed, name, last, maxFailed)
}

// report logs each cause of a failure once, and the end of the failure. The caller holds r.mu, and
// has not recorded the result yet.
func (r *keyring) report(name keyName, err error) {
	if _, isFinal := errors.AsType[*unusable](err); isFinal {
		return // Filter.reportFailure logs it with the offset
	}
	_, isOfKey := errors.AsType[*keyError](err)
	if err != nil && !isOfKey {
		if len(r.outage) < maxCauses && !slices.Contains(r.outage, err.Error()) {
			r.outage = append(r.outage, err.Error())
			r.log.Warn("encrypt: cannot get data keys; the cached keys stay in use", "err", err)
		}
		return
	}
	if r.outage != nil {
		r.outage = nil
		r.log.Info("encrypt: data keys are available again")
	}
	earlier, wasOfKey := errors.AsType[*keyError](r.failed[name].err)
	switch {
	case isOfKey && (!wasOfKey || earlier.Error() != err.Error()):
		r.log.Warn("encrypt: cannot get data keys for a topic", "topic", name.topic, "err", err)
	case !isOfKey && wasOfKey:
		r.log.Info("encrypt: data keys for a topic are available again", "topic", name.topic)
	}
}

// putBounded sets an entry of a map. It evicts another if the map is full.
func putBounded[V any](m map[keyName]V, name keyName, value V, limit int) {
	if _, exists := m[name]; !exists && len(m) >= limit {
		for other := range m {
			delete(m, other)
			break
		}
	}
	m[name] = value
}
