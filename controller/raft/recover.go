package raft

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"weir/controller"
	"weir/protocol"
	"weir/wal/vfs"
)

// Copy describes the metadata of one node, including entries that may not be committed. Nodes send it
// to each other as JSON.
type Copy struct {
	Index, Term int64 // of the last entry
	HighestTerm int64 // that the node has seen
	Servers     []Server
	Rejoining   bool   // it may lack entries that the node has acknowledged
	Snapshot    []byte `json:",omitempty"` // of the image, if it was asked for

	History controller.History
	Mark    controller.Mark        // of the image
	Changed time.Time              // when the last entry was written; zero if it is in a snapshot
	Deleted map[protocol.UUID]bool `json:"-"` // see Node.WasDeleted

	Damage    string      `json:",omitempty"` // that has cost the entry after Index
	Synced    int64       // the last entry that the node has had
	Fragments []*raft.Log `json:",omitempty"` // the intact entries after the damage
}

// ReadCopy reads the metadata in the directory of a node that is stopped or has no leader.
func ReadCopy(dir string, withImage bool) (Copy, error) {
	c, err := salvage(dir, snapshotsName, withImage)
	if err == nil && c.Damage != "" {
		return Copy{}, fmt.Errorf("%w: %s", ErrCorrupt, c.Damage)
	}
	return c, err
}

// CopyOf returns a copy with only an image and a configuration.
func CopyOf(img *controller.Image, servers []Server) (Copy, error) {
	var b bytes.Buffer
	w := bufio.NewWriter(&b)
	err := errors.Join(writeSnapshot(w, img), w.Flush())
	return Copy{Servers: servers, Snapshot: b.Bytes()}, err
}

// withEntries returns the copy after more entries. c has its image, unless it is empty.
func (c Copy) withEntries(entries []*raft.Log, withImage bool) (Copy, error) {
	m, err := replay(c.Snapshot, entries)
	if err != nil {
		return c, err
	}
	for _, l := range entries {
		c.Index, c.Term, c.Changed = int64(l.Index), int64(l.Term), l.AppendedAt
		if l.Type == raft.LogConfiguration {
			servers, err := decodeServers(l.Data)
			if err != nil {
				return c, err
			}
			c.Servers = serversOf(servers)
		}
	}
	img := m.image.Load()
	var whole Copy
	if withImage {
		whole, err = CopyOf(img, nil)
	}
	c.History, c.Mark, c.Deleted, c.Snapshot = img.History(), img.Mark(), m.deleted.ids, whole.Snapshot
	return c, err
}

// ReadCopy reads this node's metadata from its directory.
func (n *Node) ReadCopy(withImage bool) (Copy, error) { return ReadCopy(n.cfg.Dir, withImage) }

// Image returns the image of a copy that was read with one.
func (c Copy) Image() (*controller.Image, error) { return readSnapshot(bytes.NewReader(c.Snapshot)) }

// Rebuild replaces the metadata in the directory of a stopped node with an image and a
// configuration. The image's offset and epoch must be above those in the directory. A crash leaves
// the old or the new metadata. The old log and snapshots are moved to the stray directory.
// fsys is like Config.FS.
func Rebuild(fsys vfs.FS, dir string, img *controller.Image, servers []Server, logger *slog.Logger, now time.Time) error {
	r := &repair{state: &state{dir: dir}, disk: disk{fs: fsys}, logger: logger, now: now}
	old, err := listSnapshots(dir)
	if err != nil {
		return err
	}
	files, err := r.disk.openSnapshots(dir, len(old)+1, logger)
	if err != nil {
		return err
	}
	// The term comes first: a term below the snapshot's would count as damage.
	term := binary.BigEndian.AppendUint64(nil, uint64(img.Epoch))
	if err := r.disk.replaceFile(dir, stableName, encodeStable(map[string][]byte{
		keyCurrentTerm: term, keyLastVoteTerm: term, keyLastVoteCand: []byte(unknownCandidate),
	})); err != nil {
		return err
	}
	var c raft.Configuration
	for _, s := range servers {
		server := raft.Server{Suffrage: raft.Nonvoter, ID: serverID(s.ID), Address: raft.ServerAddress(s.Address)}
		if s.Voter {
			server.Suffrage = raft.Voter
		}
		c.Servers = append(c.Servers, server)
	}
	_, encoder := raft.NewInmemTransport("")
	sink, err := files.Create(raft.SnapshotVersionMax, uint64(img.Offset), uint64(img.Epoch), c, uint64(img.Offset), encoder)
	if err == nil {
		err = imageSnapshot{img}.Persist(sink)
	}
	if err != nil {
		return err
	}
	if err := r.disk.files().RemoveAll(rejoinPath(dir)); err != nil {
		return err
	}
	for _, s := range old {
		if err := r.moveAside(s.path); err != nil {
			return err
		}
	}
	return errors.Join(r.moveAside(filepath.Join(dir, logName)), r.disk.syncDir(filepath.Join(dir, snapshotsName)))
}
