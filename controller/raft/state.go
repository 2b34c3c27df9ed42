package raft

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"weir/controller"
)

// state is the content of a metadata directory, which is verified before anything is changed.
type state struct {
	dir          string
	durable      position
	durableKnown bool
	snapshot     snapshotContent // the newest intact one; its Index is 0 if there is none
	badSnapshots []badSnapshot
	log          *logScan
	stable       map[string][]byte // nil if the file is missing or corrupt
	rejoining    bool              // see rejoin.go
	damage       []Damage          // except that of the stable file
	stableDamage *Damage

	servers      []raft.Server // of the last configuration that can be read
	clusters     []string      // cluster ids in the batches
	features     map[string]int16
	knownRecords []controller.Record // about brokers and users
}

type badSnapshot struct {
	storedSnapshot
	damage *Damage
}

func (s *state) isEmpty() bool { return s.snapshot.Index == 0 && s.log.last == 0 }

// lastTerm returns the term of the last entry.
func (s *state) lastTerm() uint64 { return max(s.snapshot.Term, s.log.lastTerm) }

// highestTerm returns the highest term that any file proves this node to have seen.
func (s *state) highestTerm() uint64 {
	term, _ := termsOf(s.stable)
	return max(term, s.lastTerm(), s.durable.Term, s.durable.IndexTerm)
}

// readState reads and verifies all files of a directory without changing them. Damage is part of
// the result; an error means that a file cannot be read or has a newer format. visit is called for
// the entries after the snapshot, and may be nil.
func readState(dir string, visit func(*raft.Log)) (*state, error) {
	return readStateIn(dir, filepath.Join(dir, snapshotsName), visit)
}

// readStateIn is readState with the directory of the snapshots.
func readStateIn(dir, snapshots string, visit func(*raft.Log)) (*state, error) {
	s := &state{dir: dir, features: map[string]int16{}}
	if err := s.readDurable(); err != nil {
		return nil, tooNew(err)
	}
	if err := s.readSnapshots(snapshots); err != nil {
		return nil, tooNew(err)
	}
	var err error
	s.log, err = scanLog(filepath.Join(dir, logName), func(l *raft.Log) error {
		if l.Index <= s.snapshot.Index {
			return nil
		}
		if visit != nil {
			visit(l)
		}
		return s.readEntry(l)
	})
	if err == nil {
		err = s.checkStable()
	}
	if err != nil {
		return nil, tooNew(err)
	}
	s.checkSnapshots()
	s.checkLog()
	_, err = os.Stat(rejoinPath(dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	s.rejoining = err == nil
	return s, nil
}

func (s *state) readDurable() error {
	path := filepath.Join(s.dir, durableName)
	p, err := readPosition(s.dir)
	switch {
	case errors.Is(err, errCorrupt):
		d := fileDamage(path, "the file is corrupt")
		d.Redundant = true
		s.damage = append(s.damage, *d)
	case err != nil:
		return fmt.Errorf("%s: %w", path, err)
	case p != nil:
		s.durable, s.durableKnown = *p, true
	}
	return nil
}

// readSnapshots verifies all snapshots, and reads the newest intact one.
func (s *state) readSnapshots(dir string) error {
	list, err := listSnapshotsIn(dir)
	if err != nil {
		return err
	}
	for _, stored := range list {
		content, damage, err := stored.read(s.durable)
		switch {
		case err != nil:
			return err
		case damage != nil:
			s.badSnapshots = append(s.badSnapshots, badSnapshot{stored, damage})
		case s.snapshot.Index == 0:
			s.snapshot, s.servers = *content, content.Configuration.Servers
			_, _, err = walkSnapshot(bytes.NewReader(content.data),
				func(b []byte, _ int64, _ int32) error { return s.readBatch(b) })
			if err != nil {
				return fmt.Errorf("snapshot %s: %w", content.ID, err)
			}
		}
	}
	return nil
}

func (s *state) readEntry(l *raft.Log) (err error) {
	switch l.Type {
	case raft.LogConfiguration:
		s.servers, err = decodeServers(l.Data)
	case raft.LogCommand:
		from := len(s.knownRecords)
		err = s.readBatch(l.Data)
		setEpochs(s.knownRecords[from:], l.Index)
	}
	return err
}

// readBatch checks the types of all records in a batch, and decodes those that identify the cluster
// and its features.
func (s *state) readBatch(b []byte) error {
	return controller.CheckBatch(b, func(rec controller.Record) {
		switch rec := rec.(type) {
		case *controller.BootstrapRecord:
			s.clusters = append(s.clusters, rec.ClusterID)
			s.knownRecords = append(s.knownRecords, rec)
		case *controller.FeatureLevelRecord:
			s.features[rec.Name] = rec.Level
		default:
			s.knownRecords = append(s.knownRecords, rec)
		}
	})
}

// setEpochs sets the epochs of the brokers that a log entry registers. Such an epoch is the index
// of the entry, which is lost when known merges the records of all entries at once.
func setEpochs(records []controller.Record, index uint64) {
	for _, rec := range records {
		if r, ok := rec.(*controller.RegisterBrokerRecord); ok && r.BrokerEpoch < 0 {
			r.BrokerEpoch = int64(index)
		}
	}
}

// decodeServers decodes a configuration entry. The library panics on invalid data.
func decodeServers(b []byte) (servers []raft.Server, err error) {
	defer func() {
		if recover() != nil {
			err = errCorrupt
		}
	}()
	return raft.DecodeConfiguration(b).Servers, nil
}
