package raft

import "github.com/hashicorp/raft"

// recorder raises the durable position when Raft has stored entries or a snapshot.
type recorder struct {
	durable *durableFile
	rejoin  *rejoin
	id      int32 // of this node
}

// recordedSnapshots is a snapshot store that records each new snapshot in the durable position.
type recordedSnapshots struct {
	raft.SnapshotStore
	recorder
}

// Create implements raft.SnapshotStore.
func (s recordedSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, c raft.Configuration, changed uint64,
	t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, c, changed, t)
	if err != nil {
		return nil, err
	}
	return recordedSink{sink, func(p *position) {
		if index > p.Index { // the snapshot is from the leader, and replaces the log
			p.Replaceable = s.rejoin.active.Load() || replaceable(c.Servers, s.id)
		}
		if index >= p.Snapshot {
			p.Snapshot, p.SnapshotSum = index, configurationSum(c, changed)
		}
	}, s.durable}, nil
}

type recordedSink struct {
	raft.SnapshotSink
	record  func(*position)
	durable *durableFile
}

// Close returns when the snapshot is durable.
func (s recordedSink) Close() error {
	err := s.SnapshotSink.Close()
	if err == nil {
		s.durable.raise(s.record)
	}
	return err
}

// recordEntries records entries that have just been synced.
func (r recorder) recordEntries(logs []*raft.Log) {
	r.durable.raise(func(p *position) {
		for _, l := range logs {
			p.Index, p.IndexTerm = l.Index, l.Term
			// A node that rejoins receives configurations that are long outdated.
			if l.Type != raft.LogConfiguration || r.rejoin.active.Load() {
				continue
			}
			if servers, err := decodeServers(l.Data); err == nil {
				p.Replaceable = replaceable(servers, r.id)
			}
		}
	})
}

// replaceable reports whether the voters other than a node are a majority.
func replaceable(servers []raft.Server, id int32) bool {
	voters, others := 0, 0
	for _, s := range serversOf(servers) {
		if s.Voter {
			voters++
		}
		if s.Voter && s.ID != id {
			others++
		}
	}
	return others > voters/2
}
