package replica

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
	"weir/wal/vfs"
)

// FoundLog is a log in a log directory, whatever the metadata says about it. Nodes send it to each other as JSON.
type FoundLog struct {
	ID    controller.PartitionID
	Topic string // its first 200 bytes
	Name  string // of its directory
	Dir   protocol.UUID
	Size  int64
	Stray bool `json:",omitempty"`
	// As in controller.LogLength. They are zero for a stray or unreadable log.
	LastEpoch    int32
	End, Damaged int64
	// The newest timestamps of the first batch and of the log; not positive if unknown.
	OldestMs, NewestMs int64
	Skips              []EpochSkip `json:",omitempty"` // oldest first
}

// EpochSkip is where a log continues after a recovery.
type EpochSkip struct {
	From, To int32 // leader epochs; From is -1 at the log's start
	Offset   int64 // of the first remaining batch with the epoch To
}

// Inventory loads and returns all logs, and describes the logs and directories that it cannot read.
func (m *Manager) Inventory() (logs []FoundLog, unreadable []string) {
	var buf []byte
	for _, d := range m.dirs {
		if d.offline.Load() {
			unreadable = append(unreadable, d.Path+" is offline")
			continue
		}
		names, err := d.store.Names()
		strays, strayErr := d.store.Strays()
		if err = errors.Join(err, strayErr); err != nil {
			unreadable = append(unreadable, fmt.Sprintf("%s: %v", d.Path, err))
		}
		for _, name := range names {
			if l, ok := d.foundLog(name); ok {
				l.Size, _ = wal.TreeSize(m.cfg.FS, filepath.Join(d.Path, name)) // like a stray log's; measure reports errors
				if err := l.measure(d.store, &buf); err != nil {
					unreadable = append(unreadable, fmt.Sprintf("%s: %v", name, err))
				}
				logs = append(logs, l)
			}
		}
		for _, stray := range strays {
			name := filepath.Base(stray.Path)
			if l, ok := d.foundLog(strings.TrimSuffix(name, filepath.Ext(name))); ok {
				l.Name, l.Size, l.Stray = name, stray.Size, true
				logs = append(logs, l)
			}
		}
	}
	return logs, unreadable
}

func (d *dir) foundLog(name string) (FoundLog, bool) {
	id, ok := parseLogName(name)
	return FoundLog{ID: controller.PartitionID(id), Topic: strings.TrimSuffix(name, logName("", id)), Name: name, Dir: d.ID}, ok
}

func (l *FoundLog) measure(store Store, buf *[]byte) error {
	log, err := store.Log(l.Name)
	if err == nil {
		err = log.Load()
	}
	if err != nil {
		return err
	}
	l.NewestMs, _ = log.MaxTimestamp()
	if first, _ := batchAt(log, log.Start(), buf); first != nil { // it may be damaged
		l.OldestMs = first.MaxTimestamp()
	}
	end, epoch := log.End(), int32(-1)
	for _, d := range slices.Backward(log.Damage()) {
		if l.Damaged += d.To - d.From; d.To >= end {
			end = min(end, d.From)
		}
	}
	if saved := savedEpoch(log, end); saved.End > 0 {
		epoch = saved.Epoch // unlike the batch's, it has a checksum, and outlasts local retention
	} else if last, err := batchAt(log, end-1, buf); err != nil {
		return err
	} else if last != nil {
		epoch = last.LeaderEpoch()
	}
	l.LastEpoch, l.End = epoch, end
	l.findSkips(log, buf)
	return nil
}

// findSkips searches the batches. It stops at one that it cannot read, because a damaged log is still usable.
func (l *FoundLog) findSkips(log Log, buf *[]byte) {
	for start, skips := log.Start(), int32(0); skips < controller.SkipsBefore(l.LastEpoch); {
		skip := EpochSkip{From: -1, To: -1}
		for end := l.End; start < end; {
			middle := start + (end-start)/2
			b, _ := batchAt(log, middle, buf)
			switch {
			case b == nil:
				return
			case controller.SkipsBefore(b.LeaderEpoch()) > skips:
				end, skip.To, skip.Offset = middle, b.LeaderEpoch(), b.BaseOffset()
			default:
				start, skip.From = middle+1, b.LeaderEpoch()
			}
		}
		if skip.To < 0 {
			return
		}
		l.Skips, skips = append(l.Skips, skip), controller.SkipsBefore(skip.To)
	}
}

// batchAt returns the header of the batch with an offset, or nil if the log has none.
func batchAt(log Log, offset int64, buf *[]byte) (record.Batch, error) {
	if offset < log.Start() || offset >= log.End() {
		return nil, nil
	}
	var data record.Data
	defer data.Release()
	if err := log.Read(&data, offset, log.End(), 1, true); err != nil {
		return nil, err
	}
	b, err := wal.ReadData(&data, buf)
	if err != nil || len(b) < record.HeaderSize {
		return nil, err
	}
	return slices.Clone(b[:record.HeaderSize]), nil // b may belong to data
}

// Relocation sets a log aside. If Topic is set, the log then becomes the same partition of that topic.
type Relocation struct {
	Log     FoundLog
	Topic   string `json:",omitempty"`
	TopicID protocol.UUID
}

// Relocate carries out relocations durably. m must have had no Apply.
func (m *Manager) Relocate(all []Relocation) error {
	for _, d := range m.dirs {
		here := slices.DeleteFunc(slices.Clone(all), func(r Relocation) bool { return r.Log.Dir != d.ID })
		if len(here) == 0 {
			continue
		}
		if d.offline.Load() {
			return fmt.Errorf("log directory %s is offline", d.Path)
		}
		for _, r := range here {
			if err := d.relocate(r); err != nil {
				return err
			}
		}
		if err := errors.Join(d.store.Checkpoint(), m.cfg.FS.SyncDir(d.Path)); err != nil {
			return err
		}
	}
	return nil
}

func (d *dir) relocate(r Relocation) (err error) {
	if r.Log.Name != filepath.Base(r.Log.Name) || strings.ContainsAny(r.Topic, `/\`) {
		return fmt.Errorf("invalid log name %q or topic %q", r.Log.Name, r.Topic)
	}
	path := filepath.Join(d.Path, r.Log.Name)
	if !r.Log.Stray {
		// An unfinished move would be resumed, and bring the log's first records back.
		for _, other := range d.m.dirs {
			if !other.offline.Load() {
				err = errors.Join(err, other.store.Remove(r.Log.Name+futureSuffix))
			}
		}
		if err == nil {
			path, err = d.store.SetAside(r.Log.Name)
		}
	}
	if err != nil || r.Topic == "" {
		return err
	}
	return vfs.Move(d.m.cfg.FS, path, filepath.Join(d.Path, logName(r.Topic, partition.ID{Topic: r.TopicID, Partition: r.Log.ID.Partition})))
}
