package raft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"weir/wal/vfs"
)

// A program that imports Weir can select another version of hashicorp/raft. This file checks the
// undocumented behavior on which the stored state depends (decision 0030).

var errLibrary = errors.New("unsupported version of github.com/hashicorp/raft; use the one in Weir's go.mod")

// checkedStable implements raft.StableStore. It stops the node unless the library keeps three rules:
//
//  1. It uses only the keys that repair and recovery restore.
//  2. It sets the term of a vote before the candidate, whose write makes both durable.
//  3. Its term never falls.
type checkedStable struct {
	store  *stableStore
	term   *termGate
	voting atomic.Bool // the term of a vote is set, and its candidate is not
}

func (s *checkedStable) reject(what string) error {
	err := fmt.Errorf("%s: %w", what, errLibrary)
	s.store.failed(err)
	return s.store.errorOrExit(err)
}

func (s *checkedStable) checkKey(key []byte) error {
	switch string(key) {
	case keyCurrentTerm, keyLastVoteTerm, keyLastVoteCand:
		return nil
	}
	return s.reject(fmt.Sprintf("unknown key %q in the stable store", key))
}

// Set implements raft.StableStore.
func (s *checkedStable) Set(key, value []byte) error {
	if err := s.checkKey(key); err != nil {
		return err
	}
	if string(key) == keyCurrentTerm {
		switch term, old := binary.BigEndian.Uint64(value), s.term.term.Load(); {
		case term < old:
			return s.reject(fmt.Sprintf("the term falls from %d to %d", old, term))
		case term == old:
			return nil // the caller may be a heartbeat, which must not wait for the disk
		default:
			s.term.raise(term)
		}
	} else if string(key) == keyLastVoteTerm {
		s.voting.Store(true)
	} else if string(key) == keyLastVoteCand && !s.voting.Swap(false) {
		return s.reject("a vote is stored before its term")
	}
	return s.store.Set(key, value)
}

// SetUint64 implements raft.StableStore.
func (s *checkedStable) SetUint64(key []byte, value uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

// Get implements raft.StableStore.
func (s *checkedStable) Get(key []byte) ([]byte, error) {
	if err := s.checkKey(key); err != nil {
		return nil, err
	}
	return s.store.Get(key)
}

// GetUint64 implements raft.StableStore.
func (s *checkedStable) GetUint64(key []byte) (uint64, error) {
	if err := s.checkKey(key); err != nil {
		return 0, err
	}
	return s.store.GetUint64(key)
}

// checkSnapshotLayout returns an error if the next start could not read a new snapshot. Raft then
// keeps the entries that the snapshot would replace.
func (d disk) checkSnapshotLayout(dir, id string) error {
	list, err := listSnapshots(dir)
	if err != nil {
		return err
	}
	for _, s := range list {
		if filepath.Base(s.path) != id {
			continue
		}
		if _, damage, err := s.read(position{}); damage == nil {
			return err
		}
		// The library retains the newest snapshots, so this one would displace a readable one.
		if err := d.direct(vfs.Rename, filepath.Dir(s.path), func() error { return os.RemoveAll(s.path) }); err != nil {
			return err
		}
	}
	return fmt.Errorf("cannot read the new snapshot %s in %s: faulty disk, or %w", id, dir, errLibrary)
}
