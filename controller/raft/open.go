package raft

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"weir/controller"
	"weir/wal/vfs"
)

// openStores verifies and repairs the directory, opens the stores, bootstraps the cluster if there
// is none, and starts Raft.
func (n *Node) openStores() (err error) {
	c := &n.cfg
	disk := disk{fs: c.FS, unsynced: c.Unsynced, health: c.Disk}
	state, err := n.recoverDir(disk)
	if err != nil {
		if _, wentBack := errors.AsType[*controller.RollbackError](err); !wentBack && c.Streams != nil {
			_ = c.Streams.Close() // after a rollback, the caller may recover the directory and start again
		}
		return err
	}
	if n.transport, err = n.newTransport(); err != nil {
		return err
	}
	defer func() {
		if t, ok := n.transport.(raft.WithClose); ok && err != nil {
			// It already waits for streams, and would log an error after the listener is closed.
			t.Close()
		}
	}()
	if n.stable, _, err = openStable(c.Dir, n.fail, n.noSpace); err != nil {
		return err
	}
	n.stable.disk, n.stable.closing = disk, n.closing
	if since, err := n.stable.GetUint64([]byte(keySince)); err == nil {
		n.tenure.since = int64(since)
	}
	if n.log, err = openLog(filepath.Join(c.Dir, logName), disk, n.fail, n.noSpace); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			n.log.close()
		}
	}()
	if err := n.startRecording(state, disk); err != nil {
		return err
	}
	if err := n.log.removeReplaced(state.snapshot.Index, state.snapshot.Term); err != nil {
		return err
	}
	files, err := disk.openSnapshots(c.Dir, 2, c.Logger)
	if err != nil {
		return err
	}
	snaps := verifiedSnapshots{recordedSnapshots{files, recorder{n.durable, &n.rejoin, n.cfg.NodeID}}, n}
	n.healer.newest.Store(state.snapshot.Index)
	n.log.superseded, n.log.storing = n.supersedes, n.quiet.noteEntries
	config := n.raftConfig()
	if state.rejoining {
		n.rejoin.begin(n, config)
		err = n.tenure.saveSince(n.stable, c.Since)
	} else if state.isEmpty() {
		err = n.foundCluster(n.log, n.stable, snaps)
		config = n.raftConfig() // it depends on n.sole, which is only known now
	}
	if err != nil {
		return err
	}
	n.stable.electing.Store(n.sole)
	// NewRaft saves the current term, and would panic if that needed a write that failed.
	term, _ := termsOf(n.stable.values)
	if err = n.stable.SetUint64([]byte(keyCurrentTerm), term); err != nil {
		return err
	}
	n.term.raise(term)
	if c.Witness != nil {
		n.stable.witness = c.Witness.StoredTerm
		c.Witness.StoredTerm(term)
	}
	stable := &checkedStable{store: n.stable, term: &n.term}
	if n.raft, err = raft.NewRaft(config, n.machine, guardedLog{anchoredLog{n.log, files}, n}, stable, snaps, n.transport); err != nil {
		return err
	}
	n.Retired() // called to record this node's vote
	n.log.running.Store(true)
	n.stable.running.Store(true)
	return nil
}

// recoverDir verifies the directory, and returns its state after any repair. It changes nothing if
// the node cannot start.
func (n *Node) recoverDir(disk disk) (*state, error) {
	dir := n.cfg.Dir
	s, err := readState(dir, nil)
	if err != nil {
		return nil, err
	}
	loss := s.firstLoss()
	if err := n.checkState(s, loss == nil && !s.rejoining); err != nil {
		return nil, err
	}
	if n.sole {
		follows, err := n.checkSoleVoter(s)
		if follows {
			n.sole, s.rejoining, err = false, true, markRejoining(dir, disk)
		}
		if err != nil {
			return nil, err
		}
	}
	if loss == nil && !n.sole {
		loss = s.stableDamage // the votes of a sole voter concern only itself
	}
	if loss != nil && !canRejoin(s, n.cfg.NodeID) {
		return nil, corruptError(loss)
	}
	if !n.sole {
		n.knownImage = newKnownImage(s.knownRecords, max(s.log.last, s.snapshot.Index))
	}
	if err := disk.syncInherited(dir); err != nil {
		return nil, err
	}
	if err := disk.files().MkdirAll(dir, vfs.PrivateDir); err != nil {
		return nil, err
	}
	if err := disk.syncDir(filepath.Dir(dir)); err != nil {
		return nil, err
	}
	r := &repair{state: s, disk: disk, logger: n.cfg.Logger, now: n.cfg.Now()}
	if loss == nil {
		return s, r.keepMetadata()
	}
	return r.setMetadataAside(loss)
}

// startRecording sets the durable position to what the directory has now, and makes the stores
// maintain it.
func (n *Node) startRecording(s *state, disk disk) (err error) {
	// A killed process may have left entries that are only in the page cache.
	if s.log.last > s.durable.Index {
		if err := n.log.syncTail(); err != nil {
			return err
		}
	}
	p := position{
		Index:       s.log.last,
		IndexTerm:   s.log.lastTerm,
		Snapshot:    s.snapshot.Index,
		SnapshotSum: configurationSum(s.snapshot.Configuration, s.snapshot.ConfigurationIndex),
		Replaceable: s.rejoining || replaceable(s.servers, n.cfg.NodeID),
	}
	p.Term, p.VoteTerm = termsOf(n.stable.values)
	n.durable, err = openDurable(s.dir, disk, p)
	n.log.durable, n.stable.durable = n.durable, n.durable
	n.log.stored = func(logs []*raft.Log) {
		recorder{n.durable, &n.rejoin, n.cfg.NodeID}.recordEntries(logs)
		n.tenure.findVote(logs)
		if w := n.cfg.Witness; w != nil {
			for _, l := range logs {
				w.StoredEntry(l.Index, l.Term, uint8(l.Type), l.Data)
			}
		}
		if slices.ContainsFunc(logs, func(l *raft.Log) bool { return l.Type == raft.LogConfiguration }) {
			n.noteServers()
		}
	}
	return err
}

// ownAddress returns the address of this node. A node without a port has a placeholder until
// AddVoter replaces it.
func (n *Node) ownAddress() raft.ServerAddress {
	if n.cfg.Streams == nil {
		return placeholderAddress(n.cfg.NodeID)
	}
	return raft.ServerAddress(n.cfg.Streams.Addr().String())
}

// foundCluster initializes an empty directory as Config.Found says. The first leader writes the
// cluster's first batch.
func (n *Node) foundCluster(log *logStore, stable *stableStore, snaps raft.SnapshotStore) error {
	var servers []raft.Server
	switch n.cfg.Found {
	case Never:
		// A crash may have left a term or a vote before the first entry arrived. They stay binding.
		return n.tenure.saveSince(stable, n.cfg.Since)
	case Together:
		for _, v := range n.cfg.Voters {
			servers = append(servers, raft.Server{
				Suffrage: raft.Voter,
				ID:       serverID(v.ID),
				Address:  raft.ServerAddress(v.Address),
			})
		}
	default:
		if n.cfg.ClusterID == "" {
			return ErrNoCluster
		}
		servers = []raft.Server{{Suffrage: raft.Voter, ID: serverID(n.cfg.NodeID),
			Address: n.ownAddress()}}
	}
	n.sole = len(servers) == 1
	if n.sole {
		// A crash may have left a term. Without an entry in the log no other node was told
		// about it.
		stable.clearValues()
		stable.electing.Store(true)
	} else if t, err := stable.GetUint64([]byte(keyCurrentTerm)); err == nil && t > 0 {
		return n.finishFounding(log, t, servers)
	}
	n.bootstrap = true
	return raft.BootstrapCluster(n.raftConfig(), log, stable, snaps, n.transport,
		raft.Configuration{
			Servers: servers,
		})
}

// checkState returns an error if the directory belongs to another node or cluster, or was written
// by a newer version. Unless the metadata is complete, its last configuration may be outdated.
func (n *Node) checkState(s *state, complete bool) error {
	for _, id := range s.clusters {
		if n.cfg.ClusterID != "" && id != n.cfg.ClusterID {
			return fmt.Errorf("%w: the directory belongs to cluster %s, not %s: set cluster.id=%[2]s, or empty the "+
				"node's directories, which deletes its records", ErrForeign, id,
				n.cfg.ClusterID)
		}
	}
	for name, level := range s.features {
		if f, known := controller.SupportedFeature(name); level > 0 &&
			(!known || level > f.Max || level < f.Min) {
			return fmt.Errorf("%w: feature %s is finalized at level %d, but this version "+
				"supports levels %d to %d", ErrTooNew, name, level, f.Min, f.Max)
		}
	}
	if !complete {
		return nil
	}
	me := false
	vote := false
	voters := 0
	for _, server := range s.servers {
		mine := server.ID == serverID(n.cfg.NodeID)
		me = me || mine
		if server.Suffrage == raft.Voter {
			voters++
			vote = vote || mine
		}
	}
	if voters == 1 && !me && n.cfg.Found == Alone {
		return fmt.Errorf("%w: the directory belongs to node %s, not %d: set node.id=%[2]s, or empty the "+
			"node's directories, which deletes its records", ErrForeign,
			s.servers[0].ID, n.cfg.NodeID)
	}
	n.sole = voters == 1 && vote
	return nil
}

// tooNew adds ErrTooNew to errors that a newer data format causes.
func tooNew(err error) error {
	var unknown *controller.UnknownRecordError
	if errors.As(err, &unknown) || errors.Is(err, errNewerFormat) {
		return fmt.Errorf("%w: %w", ErrTooNew, err)
	}
	return err
}

// errNewerFormat is wrapped by errors about unknown format versions.
var errNewerFormat = errors.New("written by a newer version of this program")

func newerFormat(version byte) error {
	return fmt.Errorf("format version %d: %w", version, errNewerFormat)
}
