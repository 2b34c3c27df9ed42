package raft

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// A running node rarely reads its files, so damage could accumulate on all nodes until they restart
// together. The scrub finds it while memory still has the metadata.

// scrubRetry is the pause after a scrub that has failed.
const scrubRetry = time.Minute

// scrubPeriodically runs until the node is closed. The start has verified the files.
func (n *Node) scrubPeriodically() {
	for pause := n.cfg.ScrubInterval; ; {
		select {
		case <-time.After(pause):
		case <-n.closing:
			return
		}
		pause = n.cfg.ScrubInterval
		if _, err := n.Scrub(); err != nil && !errors.Is(err, raft.ErrRaftShutdown) {
			pause = min(pause, scrubRetry)
			n.cfg.Logger.Error("metadata: the scrub failed, will retry", "error", err)
		}
	}
}

// Scrub verifies the node's files as a start does, and replaces damaged ones from memory. It returns
// their paths, or an error if damage remains.
func (n *Node) Scrub() (replaced []string, err error) {
	n.healer.scrubbing.Lock()
	defer n.healer.scrubbing.Unlock()
	select {
	case <-n.closing:
		return nil, raft.ErrRaftShutdown
	default:
	}
	damage := n.findDamage()
	if len(damage) == 0 {
		return nil, nil
	}
	for _, d := range damage {
		n.cfg.Logger.Error("metadata: a file is damaged; replacing it with the metadata in memory", "damage", d.String())
		replaced = append(replaced, d.Path)
	}
	err = errors.Join(n.stable.rewrite(), n.durable.rewrite())
	if len(n.findDamage()) > 0 {
		err = errors.Join(err, n.replaceLog(), n.removeBadSnapshots())
	}
	if damage = n.findDamage(); len(damage) > 0 {
		return nil, errors.Join(fmt.Errorf("damage remains, so keep the node running until a scrub succeeds: %s", damage[0]), err)
	}
	return slices.Compact(replaced), nil
}

// findDamage returns the damaged and unreadable files. A concurrent write can look like damage, so it
// confirms any with writes blocked.
func (n *Node) findDamage() []Damage {
	for _, pattern := range []string{"*", logName + "/*", snapshotsName + "/*/*"} {
		names, _ := fs.Glob(os.DirFS(n.cfg.Dir), pattern) // the patterns are valid
		for _, name := range names {
			evictPages(filepath.Join(n.cfg.Dir, name))
		}
	}
	if len(readDamage(n.cfg.Dir)) == 0 {
		return nil
	}
	n.log.mu.Lock()
	defer n.log.mu.Unlock()
	n.stable.mu.Lock()
	defer n.stable.mu.Unlock()
	return readDamage(n.cfg.Dir)
}

func readDamage(dir string) []Damage {
	s, err := readState(dir, nil)
	if err != nil {
		return []Damage{*fileDamage(dir, err.Error())}
	}
	if end := s.log.end; len(s.log.tail) > 0 && s.firstLoss() == nil { // no crash explains it
		s.damage = append(s.damage, Damage{Path: end.path, Offset: int64(end.offset), Reason: errCorrupt.Error()})
	}
	if s.stableDamage != nil {
		s.damage = append(s.damage, *s.stableDamage)
	}
	return s.damage
}

// removeBadSnapshots removes the damaged and unreadable snapshots that an intact one supersedes.
func (n *Node) removeBadSnapshots() error {
	list, err := listSnapshots(n.cfg.Dir)
	isSuperseded := false
	for _, s := range list {
		if content, _, _ := s.read(n.durable.current()); content != nil {
			isSuperseded = true
		} else if isSuperseded {
			err = errors.Join(err, n.log.disk.files().RemoveAll(s.path), n.log.disk.syncDir(filepath.Dir(s.path)))
		}
	}
	return err
}

// rewrite replaces the stable file, unless a write is about to do that.
func (s *stableStore) rewrite() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.broken != nil || s.dirty {
		return s.broken
	}
	return s.write(s.values)
}

// rewrite replaces the durable file, which may be too long to be overwritten.
func (d *durableFile) rewrite() error {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.disk.replaceFile(d.dir, durableName, encodePosition(d.position))
}
