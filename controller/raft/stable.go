package raft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/protocol"
)

// The stable file consists of the magic, the version, and the number of keys as uvarint. For each
// key, in sorted order, follow the key and its value, each with a uvarint length. A CRC-32C of
// everything before it ends the file. The file is replaced atomically, so a crash leaves the old or
// the new one.
const (
	stableName    = "stable"
	stableMagic   = "WEIRSTAB"
	stableVersion = 1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// stableStore implements raft.StableStore. It stores the values that a node must not forget: Raft's
// term and vote, and tenure.since.
type stableStore struct {
	disk    disk
	dir     string
	durable *durableFile
	failed  func(error) // called for the first failed write; nothing is written after it
	// Called for a write that failed because the disk was full; it may be retried.
	full func(error)
	// Called with the term after each write; may be nil.
	witness func(term uint64)
	// running is set once Raft's goroutines call the store. They would panic if the term cannot
	// be saved. Instead, the store ends the goroutine.
	running atomic.Bool
	// electing is set while a sole voter elects itself. Each new term is then followed by a
	// vote, so both are saved with one write. If the vote cannot be saved, Raft starts another
	// election.
	electing atomic.Bool
	closing  <-chan struct{} // closed when the node stops
	// Closed when the store has ended a goroutine that waited for disk space.
	gaveUp chan struct{}
	giveUp sync.Once
	// setting has an element during Set. It keeps the order of writes while one waits for space.
	setting chan struct{}

	mu     sync.Mutex
	spare  bool // there is a spare file, see spare.go
	values map[string][]byte
	dirty  bool // values contains changes that are not in the file
	// unvoted has the values before the term of a vote, until the vote is saved too.
	unvoted map[string][]byte
	broken  error
}

// openStable reads the stable file. exists is false if there is none.
func openStable(dir string, failed, full func(error)) (s *stableStore, exists bool, err error) {
	s = &stableStore{
		dir:     dir,
		failed:  failed,
		full:    full,
		values:  map[string][]byte{},
		setting: make(chan struct{}, 1),
		gaveUp:  make(chan struct{}),
	}
	b, err := awaitFile(filepath.Join(dir, stableName))
	if errors.Is(err, os.ErrNotExist) {
		return s, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	if s.values, err = decodeStable(b); err != nil {
		return nil, true, fmt.Errorf("%s: %w", filepath.Join(dir, stableName), err)
	}
	return s, true, nil
}

func decodeStable(b []byte) (map[string][]byte, error) {
	damaged := fmt.Errorf("%w: the file is corrupt", protocol.ErrMalformed)
	if len(b) < len(stableMagic)+1+4 || string(b[:len(stableMagic)]) != stableMagic {
		return nil, damaged
	}
	body := b[:len(b)-4]
	sum := binary.BigEndian.Uint32(b[len(b)-4:])
	if crc32.Checksum(body, castagnoli) != sum {
		return nil, damaged
	}
	if v := body[len(stableMagic)]; v != stableVersion {
		return nil, newerFormat(v)
	}
	r := body[len(stableMagic)+1:]
	field := func() ([]byte, bool) {
		n, size := binary.Uvarint(r)
		if size <= 0 || n > uint64(len(r)-size) {
			return nil, false
		}
		v := r[size : size+int(n)]
		r = r[size+int(n):]
		return v, true
	}
	n, size := binary.Uvarint(r)
	if size <= 0 {
		return nil, damaged
	}
	r = r[size:]
	values := map[string][]byte{}
	for ; n > 0; n-- {
		k, ok1 := field()
		v, ok2 := field()
		if !ok1 || !ok2 {
			return nil, damaged
		}
		values[string(k)] = slices.Clone(v)
	}
	if len(r) > 0 {
		return nil, damaged
	}
	return values, nil
}

func encodeStable(values map[string][]byte) []byte {
	b := append([]byte(stableMagic), stableVersion)
	b = binary.AppendUvarint(b, uint64(len(values)))
	for _, k := range slices.Sorted(maps.Keys(values)) {
		b = binary.AppendUvarint(b, uint64(len(k)))
		b = append(b, k...)
		b = binary.AppendUvarint(b, uint64(len(values[k])))
		b = append(b, values[k]...)
	}
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// Raft's keys for its current term and for the term of its latest vote. Raft always sets the term
// of a vote right before the vote itself, and acts after both are set.
const (
	keyCurrentTerm  = "CurrentTerm"
	keyLastVoteTerm = "LastVoteTerm"
	keyLastVoteCand = "LastVoteCand"
)

// unknownCandidate stands for a vote that may have been cast and lost. No candidate has this
// address, so the node grants no other vote in that term.
const unknownCandidate = "unknown"

// termsOf returns the current term and the term of the latest vote, or 0 for a missing one.
func termsOf(values map[string][]byte) (term, vote uint64) {
	number := func(key string) uint64 {
		if len(values[key]) != 8 {
			return 0
		}
		return binary.BigEndian.Uint64(values[key])
	}
	return number(keyCurrentTerm), number(keyLastVoteTerm)
}

// keySince is our own key for tenure.since.
const keySince = "Since"

// Set writes a value and returns when it is on disk. Only the term of a vote is not written by
// itself, but together with the vote.
func (s *stableStore) Set(key, value []byte) error {
	s.setting <- struct{}{}
	defer func() { <-s.setting }()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.broken != nil {
		return s.errorOrExit(s.broken)
	}
	if old, ok := s.values[string(key)]; ok && slices.Equal(old, value) && !s.dirty {
		return nil
	}
	values := maps.Clone(s.values)
	values[string(key)] = slices.Clone(value)
	if string(key) == keyLastVoteTerm {
		s.unvoted = s.values
	}
	if string(key) == keyLastVoteTerm || string(key) == keyCurrentTerm && s.electing.Load() {
		s.values = values
		s.dirty = true
		return nil
	}
	for {
		err := s.write(values)
		switch {
		case err == nil:
			s.values = values
			s.dirty = false
			s.unvoted = nil
			s.durable.raise(func(p *position) { p.Term, p.VoteTerm = termsOf(values) })
			if term, _ := termsOf(values); s.witness != nil {
				s.witness(term)
			}
			return nil
		case !noSpace(err):
			s.broken = err
			s.failed(err)
			return s.errorOrExit(err)
		}
		s.full(err)
		if string(key) != keyCurrentTerm || !s.running.Load() {
			// Raft does not vote then, and retries later. With the term alone, the previous vote
			// would count for it.
			if s.unvoted != nil {
				s.values = s.unvoted
				s.unvoted = nil
			}
			return err
		}
		if s.electing.Load() {
			s.values = values
			s.dirty = true
			return nil
		}
		// Raft would panic if its term is not saved. Until there is space, this node
		// neither votes nor follows a leader.
		if !s.pause() {
			s.giveUp.Do(func() { close(s.gaveUp) })
			return s.errorOrExit(err)
		}
	}
}

// pause releases s.mu for spacePause. It returns false if the node stops.
func (s *stableStore) pause() bool {
	s.mu.Unlock()
	defer s.mu.Lock()
	select {
	case <-time.After(spacePause):
		return true
	case <-s.closing:
		return false
	}
}

// spacePause is the pause between attempts to save a term on a full disk.
const spacePause = 50 * time.Millisecond

// errorOrExit returns the error, or ends the calling goroutine of Raft. The node is stopping, and
// Raft must not continue with a state that was not saved.
func (s *stableStore) errorOrExit(err error) error {
	if s.running.Load() {
		runtime.Goexit()
	}
	return err
}

// Get returns the value of a key, or nil for a missing key.
func (s *stableStore) Get(key []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.values[string(key)]), nil
}

// SetUint64 stores a number like Set.
func (s *stableStore) SetUint64(key []byte, value uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

// GetUint64 returns a number, or 0 for a missing key.
func (s *stableStore) GetUint64(key []byte) (uint64, error) {
	v, err := s.Get(key)
	if err != nil || v == nil {
		return 0, err
	}
	if len(v) != 8 {
		return 0, fmt.Errorf("%w: the value of %s is not a number", protocol.ErrMalformed, key)
	}
	return binary.BigEndian.Uint64(v), nil
}

// clearValues clears the store in memory only. The next Set replaces the file.
func (s *stableStore) clearValues() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.values = map[string][]byte{}
}
