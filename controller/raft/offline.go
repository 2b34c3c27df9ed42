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
	var batches []*raft.Log
	s, err := readState(dir, func(l *raft.Log) {
		if l.Type == raft.LogCommand {
			batches = append(batches, l)
		}
	})
	if err != nil {
		return nil, nil, err
	}
	if loss := s.firstLoss(); loss != nil {
		return nil, nil, corruptError(dir, loss)
	}
	m := newMachine(func(publication) {}, func(error) {})
	if s.snapshot.Index > 0 {
		if err := m.Restore(io.NopCloser(bytes.NewReader(s.snapshot.data))); err != nil {
			return nil, nil, tooNew(fmt.Errorf("snapshot %s: %w", s.snapshot.ID, err))
		}
	}
	for _, l := range batches {
		m.Apply(l) // also returns an error for a batch that all nodes skip
		if m.broken != nil {
			return nil, nil, tooNew(m.broken)
		}
	}
	return s, m.image.Load(), nil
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
