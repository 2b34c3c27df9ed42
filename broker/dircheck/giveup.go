package dircheck

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"weir/broker/datadir"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/replica"
	"weir/internal/sys/syserr"
	"weir/protocol/record"
	"weir/wal"
	"weir/wal/vfs"
)

// GiveUp gives up damage in r.Damaged, and calls announce before it changes a log. If partitions
// has any, as TOPIC-PARTITION, it gives up only those. Otherwise it gives up the logs whose records
// have no other copy, according to Relate. It moves what it has given up to r.GivenUp, and adds
// failures to r.Errors.
func (r *Report) GiveUp(partitions []string, announce func(Loss)) {
	logs := r.chooseLogs(partitions)
	if len(logs) == 0 {
		return
	}
	if err := datadir.RequireSameUser(vfs.OS, r.path); err != nil {
		r.addError(r.path, fmt.Errorf("not discarded: %w", err))
		return
	}
	dir, err := wal.OpenDir(r.path, wal.Options{ReserveBytes: -1, CutTailRetention: -1})
	if err != nil {
		r.addError(r.path, fmt.Errorf("not discarded: %w", explainLock(r.Directory, explainSpace(err))))
		return
	}
	for _, l := range logs {
		if err := r.giveUpLog(dir, l, announce); err != nil {
			r.addError(filepath.Join(r.path, l.Name), fmt.Errorf("not discarded: %w", explainSpace(err)))
		}
	}
	if err := dir.Close(); err != nil {
		r.addError(r.path, explainSpace(err))
	}
}

// WouldGiveUp returns the ranges that GiveUp would give up, and adds an error for each log that it
// would keep.
func (r *Report) WouldGiveUp(partitions []string) []Range {
	logs := r.chooseLogs(partitions)
	return slices.DeleteFunc(slices.Clone(r.Damaged), func(d Range) bool { return !slices.Contains(logs, d.Log) })
}

// chooseLogs returns the logs to give up, and adds an error for each that it has to keep.
func (r *Report) chooseLogs(partitions []string) (logs []Log) {
	for i, d := range r.Damaged {
		isNamed := slices.Contains(partitions, d.partitionName())
		if i > 0 && r.Damaged[i-1].Log == d.Log || len(partitions) > 0 && !isNamed {
			continue
		}
		if err := d.checkGiveUp(isNamed); err != nil {
			r.addError(filepath.Join(r.path, d.Name), fmt.Errorf("not discarded: %w", err))
		} else {
			logs = append(logs, d.Log)
		}
	}
	return logs
}

func (l Log) partitionName() string {
	if l.Topic == "" {
		return l.Name
	}
	return fmt.Sprintf("%s-%d", l.Topic, l.Partition)
}

// checkGiveUp returns an error if the records may exist elsewhere. Empty batches would hide them: a
// replica does not fetch offsets that it has, and tiered storage is read only below the local log.
func (d Range) checkGiveUp(isNamed bool) error {
	var reason string
	switch {
	case replica.IsUnfinishedCopy(d.Name):
		return errors.New("this is an unfinished copy, and its source may have the records: start " +
			"the broker, and check again when it has finished or removed the copy")
	case isNamed:
		return nil
	case d.Replicas == 0:
		reason = "no metadata shows whether other replicas have the records: specify metadata.log.dir too"
	case d.Replicas > 1:
		reason = fmt.Sprintf("the partition has %d replicas: resync this one from another with --resync %s",
			d.Replicas, d.partitionName())
	case d.Tiered:
		reason = "tiered storage may have the records: let local retention delete the segment"
	default:
		return nil
	}
	return fmt.Errorf("%s (see docs/operate/damage.md). To discard the records anyway, add --partition %s", reason,
		d.partitionName())
}

func (r *Report) giveUpLog(dir *wal.Dir, l Log, announce func(Loss)) error {
	var losses []Loss
	err := wal.GiveUp(dir, l.Name, readSnapshot, func(loss *wal.Loss) {
		losses = []Loss{{
			Log: l, Ranges: rangesOf(l.Name, loss.Damage), Originals: loss.Originals,
			Aborted: txnsOf(loss.Aborted), Open: txnsOf(loss.Open),
		}}
		found := r.Damaged[slices.IndexFunc(r.Damaged, func(d Range) bool { return d.Log == l })]
		for i := range losses[0].Ranges {
			losses[0].Ranges[i].Replicas, losses[0].Ranges[i].Tiered = found.Replicas, found.Tiered
		}
		announce(losses[0])
	})
	if err == nil {
		r.GivenUp = append(r.GivenUp, losses...)
		r.Damaged = slices.DeleteFunc(r.Damaged, func(d Range) bool { return d.Log == l })
	}
	return err
}

func readSnapshot(state []byte) (txns wal.TxnState, ok bool) {
	txns.Ongoing, txns.LastAborted, ok = partition.TxnsOf(state)
	return txns, ok
}

func txnsOf(txns []record.AbortedTxn) []Txn {
	all := make([]Txn, len(txns))
	for i, t := range txns {
		all[i] = Txn(t)
	}
	return all
}

func explainSpace(err error) error {
	if syserr.IsNoSpace(err) {
		return fmt.Errorf("%w: free twice the size of the damaged segments, and run the command again", err)
	}
	return err
}
