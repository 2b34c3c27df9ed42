package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/controller"
	"weir/protocol/record"
	"weir/wal"
)

// ErrLocked is wrapped by the error of Open if another process uses a log directory.
var ErrLocked = wal.ErrLocked

// Stored are the records in the log directories of a broker that serves no clients.
type Stored struct {
	manager *Manager
	stores  map[string]Store // by the names of the logs
}

// Stored returns the records in the directories of m, which has had no Apply. A remote log may
// ask m about its partition, which then follows from img. Stored returns an error if one of the
// directories cannot be read, because some records would be missing.
func (m *Manager) Stored(img *controller.Image) (*Stored, error) {
	m.image.Store(img)
	m.readSettings(img)
	s := &Stored{manager: m, stores: map[string]Store{}}
	for _, d := range m.dirs {
		if d.store == nil {
			return nil, fmt.Errorf("log directory %s cannot be read", d.Path)
		}
		names, err := d.store.Names()
		if err != nil {
			return nil, fmt.Errorf("log directory %s: %w", d.Path, err)
		}
		for _, name := range names {
			// A crash at the end of a move leaves the old log behind: see settleLog.
			if id, ok := parseLogName(name); s.stores[name] == nil || ok && s.isAssigned(id, d) {
				s.stores[name] = d.store
			}
		}
	}
	return s, nil
}

// isAssigned reports whether the metadata places a partition in a directory.
func (s *Stored) isAssigned(id partition.ID, d *dir) bool {
	t := s.manager.image.Load().TopicByID(id.Topic)
	return t != nil && s.manager.moves.assignedDir(t, id) == d
}

// checkAbsent returns an error if a log that is in no directory has had records.
func (s *Stored) checkAbsent(name string) error {
	if s.stores[name+futureSuffix] != nil {
		return errors.New("a move between log directories was interrupted: start the broker, and stop it again")
	}
	for _, d := range s.manager.dirs {
		size, err := d.store.Size(name)
		if err != nil {
			return err
		}
		if size > 0 {
			return fmt.Errorf("%s is missing in %s: restore it, or delete the topic", name, d.Path)
		}
	}
	return nil
}

// Size returns the size of a partition's log in bytes, without loading it.
func (s *Stored) Size(topic string, id partition.ID) int64 {
	name := logName(topic, id)
	store := s.stores[name]
	if store == nil {
		return 0
	}
	size, _ := store.Size(name)
	return size
}

// Start returns the first offset of a partition's log. ok is false if it has never had records.
func (s *Stored) Start(topic string, id partition.ID) (start int64, ok bool, err error) {
	name := logName(topic, id)
	store := s.stores[name]
	if store == nil {
		return 0, false, nil
	}
	log, err := store.Log(name)
	if err == nil {
		err = log.Load()
	}
	if err != nil {
		return 0, false, err
	}
	return log.Start(), log.End() > 0, nil
}

// CheckDirs returns an error if the metadata places a partition of this broker in a log directory
// that is missing.
func (s *Stored) CheckDirs() error {
	m := s.manager
	for t := range m.image.Load().Topics() {
		for n, p := range t.Partitions {
			i := slices.Index(p.Replicas, m.cfg.NodeID)
			if i < 0 || i >= len(p.Directories) || isUnassigned(p.Directories[i]) ||
				m.moves.dirByID(p.Directories[i]) != nil ||
				s.stores[logName(t.Name, partition.ID{Topic: t.ID, Partition: int32(n)})] != nil {
				continue
			}
			return fmt.Errorf("the log directory of %s-%d is missing: mount its disk, and add it to log.dirs. "+
				"If it is lost, run the broker until the partition has a leader", t.Name, n)
		}
	}
	return nil
}

// NeedsLog reports whether KeepOffset would create a log.
func (s *Stored) NeedsLog(id partition.ID, offset int64) bool {
	topic := s.manager.image.Load().TopicByID(id.Topic)
	return s.keepsOffset(topic.Partition(id.Partition), offset) && s.stores[logName(topic.Name, id)] == nil
}

// keepsOffset is false for a replica that is being added: it gets all records from the leader.
func (s *Stored) keepsOffset(p *controller.Partition, offset int64) bool {
	node := s.manager.cfg.NodeID
	return offset > 0 && p != nil && slices.Contains(p.Replicas, node) && !slices.Contains(p.Adding, node)
}

// KeepOffset lets a partition of this broker continue at an offset, if it has no records yet.
func (s *Stored) KeepOffset(id partition.ID, offset int64) error {
	m := s.manager
	topic := m.image.Load().TopicByID(id.Topic)
	p := topic.Partition(id.Partition)
	if !s.keepsOffset(p, offset) {
		return nil
	}
	name := logName(topic.Name, id)
	store := s.stores[name]
	if store == nil {
		d := m.dirOf(name, p, slices.Index(p.Replicas, m.cfg.NodeID))
		if d == nil {
			return fmt.Errorf("the directory of %s is not in log.dirs", name)
		}
		store = d.store
	}
	log, err := store.Log(name)
	if err == nil {
		err = log.Load()
	}
	if err != nil || log.End() > 0 {
		return err
	}
	return log.Reset(offset)
}

// ListRanges calls fn with the first and the next offset of each log in a directory that is not
// open. It skips internal topics.
func ListRanges(d DirConfig, o wal.Options, fn func(id partition.ID, start, end int64)) (err error) {
	store, err := OpenWAL(d, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	names, err := store.Names()
	if err != nil {
		return err
	}
	for _, name := range names {
		id, ok := parseLogName(name)
		for topic := range controller.InternalTopics {
			ok = ok && name != logName(topic, id)
		}
		if !ok {
			continue
		}
		log, err := store.Log(name)
		if err == nil {
			err = log.Load()
		}
		if err != nil {
			return err
		}
		fn(id, log.Start(), log.End())
	}
	return nil
}

// Batches gets batches in the order of their offsets. They are valid during the call. It returns
// the offset after the last one.
type Batches func(batches []byte) (next int64, err error)

// Copy passes all batches of a partition to a function, first those of the older part, then those
// of the log. It returns the first offset of the partition and the one after the last. buf is used
// for reading, and grows as needed.
func (s *Stored) Copy(
	ctx context.Context, topic string, id partition.ID, buf *[]byte, to Batches,
) (start, end int64, err error) {
	var log Log
	name := logName(topic, id)
	if store := s.stores[name]; store != nil {
		if log, err = store.Log(name); err == nil {
			err = log.Load()
		}
		if err != nil {
			return 0, 0, err
		}
		start, end = log.Start(), log.End()
	} else if err := s.checkAbsent(name); err != nil {
		return 0, 0, err
	}
	c := copying{ctx, buf, to}
	from := start
	if s.manager.cfg.Older != nil {
		if part := s.manager.cfg.Older(topic, id); part != nil {
			if start, end, err = c.copyOlder(part, start, end); err != nil {
				return 0, 0, err
			}
		}
	}
	if log != nil && from < log.End() {
		err = c.copyRange(from, end, func(data *record.Data, from int64) error {
			return log.Read(data, from, end, copyBytes, true)
		})
	}
	return start, end, err
}

// copyBytes is the size of each read.
const copyBytes = 1 << 20

// copying is a partition that is being copied.
type copying struct {
	ctx context.Context
	buf *[]byte
	to  Batches
}

// copyOlder copies the records that an older part has below the log, which reaches from start to
// end. It returns the range of the whole partition.
func (c copying) copyOlder(part remotelog.Part, start, end int64) (first, next int64, err error) {
	if p, ok := part.(remotelog.Tiered); ok {
		if err := p.Load(c.ctx); err != nil {
			return 0, 0, err
		}
	}
	from, limit := part.Start(), part.End()
	if start < end {
		limit = min(limit, start)
	}
	if from >= limit {
		return max(start, min(from, limit)), max(end, limit), nil
	}
	err = c.copyRange(from, limit, func(data *record.Data, from int64) error {
		var r remotelog.Batches
		q := remotelog.Range{From: from, Limit: limit, MaxBytes: copyBytes, AtLeastOne: true}
		err := part.Read(c.ctx, &q, &r)
		*data = r.Records
		return err
	})
	return from, max(end, limit), err
}

// copyRange copies the batches from an offset to another one.
func (c copying) copyRange(from, to int64, read func(*record.Data, int64) error) error {
	for from < to && c.ctx.Err() == nil {
		var data record.Data
		err := read(&data, from)
		if err == nil && data.Size == 0 {
			return nil // there are no records up to the end
		}
		var batches []byte
		if err == nil {
			batches, err = wal.ReadData(&data, c.buf)
		}
		if err == nil {
			from, err = c.to(batches)
		}
		data.Release()
		if err != nil {
			return err
		}
	}
	return c.ctx.Err()
}
