package kafkadata

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"weir/broker/internal/coordinator/group"
	"weir/broker/internal/coordinator/txn"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/replica"
	"weir/protocol/record"
)

// Names of the topics in which Kafka keeps the state of its coordinators. Weir's coordinators use
// the same names and the same records.
const (
	offsetsTopic = "__consumer_offsets"
	txnsTopic    = "__transaction_state"
	sharesTopic  = "__share_group_state"
)

// stateRecord is a record of a coordinator.
type stateRecord struct {
	offset     int64
	key, value []byte
}

// endings says how each transaction ends that was open when Kafka stopped, by the producer id. A
// producer that is missing has no transactional id any more, so its transaction is aborted.
type endings map[int64]*txn.Ending

// readBatches calls fn for each batch of a partition.
func (d *Data) readBatches(at place, fn func(record.Batch) error) error {
	files, err := at.open(d.cfg.FS)
	if err != nil {
		return err
	}
	d.warnOfDropped(at, files)
	if err := readFrom(files, files.Start(), fn); err != nil {
		return fmt.Errorf("cannot read Kafka's data in %s: %w", at.folder, err)
	}
	return nil
}

// readFrom calls fn for each batch from an offset on.
func readFrom(files remotelog.Part, from int64, fn func(record.Batch) error) error {
	var buf []byte
	for from < files.End() {
		q := remotelog.Range{From: from, Limit: files.End(), MaxBytes: 1 << 20, AtLeastOne: true}
		var b remotelog.Batches
		if err := files.Read(context.Background(), &q, &b); err != nil {
			return err
		}
		all, err := replica.ReadAll(&b.Records, &buf)
		for len(all) >= record.HeaderSize && err == nil {
			batch := record.Batch(all[:record.Batch(all).Size()])
			all = all[batch.Size():]
			from = batch.NextOffset()
			if _, err = record.Check(batch); err == nil {
				err = fn(batch)
			}
		}
		empty := b.Records.Size == 0
		b.Records.Release()
		if err != nil || empty {
			return err
		}
	}
	return nil
}

// latest has the last record of each key, as compaction leaves them.
type latest map[string]stateRecord

func (l latest) add(r *record.Record) {
	if was, ok := l[string(r.Key)]; ok && was.offset > r.Offset {
		return
	}
	l[string(r.Key)] = stateRecord{r.Offset, slices.Clone(r.Key), slices.Clone(r.Value)}
}

// sorted returns the records that were not deleted, in the order of their offsets.
func (l latest) sorted() []stateRecord {
	all := make([]stateRecord, 0, len(l))
	for _, r := range l {
		if r.value != nil {
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b stateRecord) int { return cmp.Compare(a.offset, b.offset) })
	return all
}

// readTxns reads a partition with the state of transactions, and ends those that are open.
func (d *Data) readTxns(at place, ends endings) ([]stateRecord, error) {
	l := latest{}
	err := d.readBatches(at, func(b record.Batch) error {
		if b.Control() {
			return nil
		}
		return record.Records(b, func(rec *record.Record) bool {
			l.add(rec)
			return true
		})
	})
	if err != nil {
		return nil, err
	}
	now := d.cfg.Now().UnixMilli()
	if d.note.Cluster { // the coordinator ends them
		return d.convertState(at, l.sorted(), func(r *stateRecord) (err error) {
			r.value, err = txn.AbortStopped(r.value, now)
			return err
		}), nil
	}
	return d.convertState(at, l.sorted(), func(r *stateRecord) error {
		value, end, err := txn.EndStopped(r.value, now)
		if end != nil {
			ends[end.ProducerID] = end
		}
		r.value = value
		return err
	}), nil
}

// openOffsets are the offsets that a producer has committed in an open transaction.
type openOffsets struct {
	latest
	epoch int16
}

// readGroups reads a partition with groups and their offsets. Offsets that were committed in a
// transaction count only if it ends with a commit. open has those of transactions for which ends
// has no commit.
func (d *Data) readGroups(
	at place, ends endings,
) (records []stateRecord, open map[int64]*openOffsets, err error) {
	l := latest{}
	open = map[int64]*openOffsets{}
	commit := func(producer int64) {
		if open[producer] == nil {
			return
		}
		for key, r := range open[producer].latest {
			if l[key].offset <= r.offset {
				l[key] = r
			}
		}
	}
	err = d.readBatches(at, func(b record.Batch) error {
		if b.Control() {
			if control, _, ok := record.ReadMarker(b); ok && control == record.ControlCommit {
				commit(b.ProducerID())
			}
			delete(open, b.ProducerID())
			return nil
		}
		into := l
		if b.Transactional() {
			if open[b.ProducerID()] == nil {
				open[b.ProducerID()] = &openOffsets{latest: latest{}}
			}
			open[b.ProducerID()].epoch = b.ProducerEpoch()
			into = open[b.ProducerID()].latest
		}
		return record.Records(b, func(rec *record.Record) bool {
			into.add(rec)
			return true
		})
	})
	if err != nil {
		return nil, nil, err
	}
	for producer := range open {
		if end := ends[producer]; end != nil && end.Commit {
			commit(producer)
			delete(open, producer)
		}
	}
	return d.renewState(at, l), open, nil
}

// renewState returns records of groups as if they had been written now.
func (d *Data) renewState(at place, l latest) []stateRecord {
	now := d.cfg.Now().UnixMilli()
	return d.convertState(at, l.sorted(), func(r *stateRecord) error {
		value, err := group.RenewTimes(r.key, r.value, now)
		r.value = value
		return err
	})
}

// readShares reads a partition with the state of share groups. Its records follow on each other, so
// all of them are needed.
func (d *Data) readShares(at place) ([]stateRecord, error) {
	var all []stateRecord
	err := d.readBatches(at, func(b record.Batch) error {
		if b.Control() {
			return nil
		}
		return record.Records(b, func(r *record.Record) bool {
			all = append(all, stateRecord{r.Offset, slices.Clone(r.Key), slices.Clone(r.Value)})
			return true
		})
	})
	return all, err
}

// convertState changes records for Weir's coordinators. It leaves out those that this version
// cannot read, and says so.
func (d *Data) convertState(
	at place, all []stateRecord, change func(*stateRecord) error,
) []stateRecord {
	kept := all[:0]
	var first error
	for i := range all {
		if err := change(&all[i]); err != nil {
			first = cmp.Or(first, err)
			continue
		}
		kept = append(kept, all[i])
	}
	if first != nil {
		d.cfg.Log.Warn("skipped some records of Kafka's coordinators", "partition", filepath.Base(at.folder),
			"records", len(all)-len(kept), "error", first.Error())
	}
	return kept
}
