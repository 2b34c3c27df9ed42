package raft

import (
	"bytes"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"weir/controller"
)

// ReadImage returns the metadata in the directory of a node that does not run, and changes nothing.
// The caller has locked the directory. If the cluster has other voters, the last changes may never
// have been committed. The error wraps ErrCorrupt if metadata is lost.
func ReadImage(dir string) (*controller.Image, error) {
	s, img, err := readStored(dir)
	if err == nil && s.rejoining {
		return nil, fmt.Errorf("%w: %s: start it with its cluster", ErrCorrupt, rejoinReason)
	}
	return img, err
}

// readStored returns the state of a directory, and the image after its last entry.
func readStored(dir string) (*state, *controller.Image, error) {
	var entries []*raft.Log
	s, err := readState(dir, func(l *raft.Log) { entries = append(entries, l) })
	if err != nil {
		return nil, nil, err
	}
	if loss := s.firstLoss(); loss != nil {
		return nil, nil, corruptError(loss)
	}
	m, err := replay(s.snapshot.data, entries)
	if err != nil {
		return nil, nil, err
	}
	return s, m.image.Load(), nil
}

// replay applies entries to a snapshot, which may be empty.
func replay(snapshot []byte, entries []*raft.Log) (*machine, error) {
	m := newMachine(func(publication) {}, func(error) {})
	if len(snapshot) > 0 {
		if err := m.Restore(io.NopCloser(bytes.NewReader(snapshot))); err != nil {
			return nil, tooNew(err)
		}
	}
	for _, l := range entries {
		if l.Type == raft.LogCommand {
			m.Apply(l) // also returns an error for a batch that all nodes skip
		}
	}
	return m, tooNew(m.broken)
}

// ReadServers returns the nodes of the last configuration in the directory of a node that does not
// run, ordered by id.
func ReadServers(dir string) ([]Server, error) {
	s, err := readState(dir, nil)
	if err != nil {
		return nil, err
	}
	return serversOf(s.servers), nil
}
