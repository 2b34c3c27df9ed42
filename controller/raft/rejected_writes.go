package raft

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"weir/wal/vfs"
)

// The library's memory must agree with the log. After two kinds of failed writes, it does not:
//
//   - A leader adopts a configuration although storing it has failed, and then counts other voters than
//     its peers do.
//   - A follower that has deleted conflicting entries still believes that it has them.
//
// Any error but a full disk stops the node. For a full disk, this file keeps two invariants:
//
//  1. A change of the configuration is rejected before the library sees it.
//  2. The two kinds of writes wait for space instead of failing. The node neither votes nor follows
//     meanwhile. That costs no write, because a majority that needs its vote also needs its disk.

// guardedLog is the log that Raft writes to.
type guardedLog struct {
	anchoredLog
	node *Node
}

// StoreLogs implements raft.LogStore.
func (s guardedLog) StoreLogs(logs []*raft.Log) error {
	n, isRunning := s.node, s.running.Load()
	isOwnChange := isRunning && logs[0].Type == raft.LogConfiguration && n.raft.State() == raft.Leader
	if isOwnChange {
		defer n.stable.electing.Store(false) // a full disk has set it for an election that did not follow
	}
	err := s.anchoredLog.StoreLogs(logs)
	hasTruncated := isRunning && logs[0].Index <= n.raft.LastIndex()
	if !isOwnChange && !hasTruncated {
		return err
	}
	for noSpace(err) && n.Err() == nil {
		select {
		case <-time.After(storePause):
			err = s.anchoredLog.StoreLogs(logs)
		case <-n.closing:
			s.rejectWrites(err)
			return err
		}
	}
	return err
}

// changeServers changes the configuration, and waits until that is committed. After an error other than
// a full disk or ErrNotLeader, the outcome is unknown.
func (n *Node) changeServers(change func() raft.IndexFuture) error {
	if n.raft.State() != raft.Leader {
		return ErrNotLeader
	}
	ctx, cancel := context.WithTimeout(n.streams, applyTimeout)
	defer cancel()
	done := make(chan error, 1)
	go func() {
		if err := n.probeLog(); noSpace(err) { // the write itself reports other errors
			n.noSpace(err)
			done <- fmt.Errorf("cannot change the metadata quorum: %w", err)
		} else if ctx.Err() == nil { // after a hung probe, the change may be outdated
			done <- change().Error()
		}
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("a change of the metadata quorum was not committed within %v", applyTimeout)
	case <-n.closing:
		return raft.ErrRaftShutdown
	}
}

// configurationSpace holds the configuration of a hundred nodes.
const configurationSpace = 8 << 10

// probeLog writes and removes a file, by the same route as the log's entries.
func (n *Node) probeLog() error {
	path := filepath.Join(n.cfg.Dir, probeName)
	n.full.probing.Lock()
	defer n.full.probing.Unlock()
	// The file system takes a direct write for an append to an open file, and so does not check the path.
	if _, err := n.log.disk.files().ReadDir(n.cfg.Dir); err != nil {
		return err
	}
	return n.log.disk.direct(vfs.Write, path, func() error {
		return errors.Join(os.WriteFile(path, make([]byte, configurationSpace), vfs.PrivateFile), os.Remove(path))
	})
}
