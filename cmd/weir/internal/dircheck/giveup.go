package dircheck

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"syscall"

	"weir/broker/datadir"
	"weir/broker/partition"
	"weir/broker/replica"
	"weir/protocol/record"
	"weir/wal"
	"weir/wal/vfs"
)

// GiveUp gives up the damage of the logs in r.Damaged, and calls announce before it changes a log.
// It moves what it has given up to r.GivenUp, and adds failures to r.Errors. It returns an error if
// it cannot open the directory.
func (r *Report) GiveUp(announce func(Loss)) error {
	if len(r.Damaged) == 0 {
		return nil
	}
	if err := datadir.RequireSameUser(vfs.OS, r.path); err != nil {
		return err
	}
	dir, err := wal.OpenDir(r.path, wal.Options{ReserveBytes: -1, CutTailRetention: -1})
	if err != nil {
		return explainLock(r.Directory, explainSpace(err))
	}
	var logs []Log
	for _, d := range r.Damaged {
		logs = append(logs, d.Log)
	}
	for _, l := range slices.Compact(logs) {
		if err := r.giveUpLog(dir, l, announce); err != nil {
			r.addError(filepath.Join(r.path, l.Name), fmt.Errorf("not given up: %w", explainSpace(err)))
		}
	}
	if err := dir.Close(); err != nil {
		r.addError(r.path, explainSpace(err))
	}
	return nil
}

func (r *Report) giveUpLog(dir *wal.Dir, l Log, announce func(Loss)) error {
	if replica.IsUnfinishedCopy(l.Name) {
		return errors.New("this is an unfinished copy, and its source may have the records: start " +
			"the broker, and check again when it has finished or removed the copy")
	}
	var losses []Loss
	err := wal.GiveUp(dir, l.Name, readSnapshot, func(loss *wal.Loss) {
		losses = []Loss{{
			Log: l, Ranges: rangesOf(l.Name, loss.Damage), Originals: loss.Originals,
			Aborted: txnsOf(loss.Aborted), Open: txnsOf(loss.Open),
		}}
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
	if errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("%w: free twice the size of the damaged segments, and run the command again", err)
	}
	return err
}
