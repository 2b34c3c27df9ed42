package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"strings"
)

// A snapshot is stored in a file NNN.snapshot, where NNN is its offset. The file contains the
// CRC-32C of the state (4 bytes, little-endian) and the state. If a crash has damaged a snapshot, the
// previous one is used, or the state is rebuilt from the log. So snapshots are not synced, with one
// exception. In a log that starts above 0, the oldest valid one from the start on has the state of the
// deleted batches. It is kept, and is synced when it is written or by SyncSnapshots.
const (
	snapshotSuffix = ".snapshot"
	keptSnapshots  = 2
)

func (l *Log) snapshotPath(at int64) string {
	return fmt.Sprintf("%s/%020d%s", l.path, at, snapshotSuffix)
}

// SaveSnapshot saves the state at the offset at. It deletes the snapshots that are no longer needed.
func (l *Log) SaveSnapshot(at int64, state []byte) error {
	_, err := l.saveSnapshot(at, state, false)
	return err
}

// WriteSnapshot is SaveSnapshot for a caller that holds a lock which appends need. If the snapshot must
// still be synced, it returns a function that does so without delaying appends, and otherwise nil.
func (l *Log) WriteSnapshot(at int64, state []byte) (sync func() error, err error) {
	mustSync, err := l.saveSnapshot(at, state, true)
	if !mustSync {
		return nil, err
	}
	return func() error {
		_, err := l.syncSnapshotFiles(at)
		return err
	}, err
}

func (l *Log) saveSnapshot(at int64, state []byte, mayDefer bool) (mustSync bool, err error) {
	if err := l.ensureLoaded(); err != nil {
		return false, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkUsable(); err != nil {
		return false, err
	}
	if at < 0 || at > l.end.Load() {
		return false, fmt.Errorf("%s: snapshot at offset %d, but the log ends at %d", l.path, at,
			l.end.Load())
	}
	if err := l.makeDirs(l.tail().index); err != nil {
		return false, l.fail("snapshot of", err)
	}
	// Batches before the snapshot are not read again, so save the aborted transactions that were
	// found in them first.
	if err := l.saveAborted(false); err != nil {
		return false, l.fail("snapshot of", err)
	}
	l.noSnapshot = false
	data := append(binary.LittleEndian.AppendUint32(nil, crc32.Checksum(state, castagnoli)),
		state...)
	all, err := l.snapshotOffsets()
	if err != nil {
		return false, l.fail("snapshot of", err)
	}
	i, found := slices.BinarySearch(all, at)
	if !found {
		all = slices.Insert(all, i, at)
	}
	oldest := l.oldestUsable(all, at)
	// An unsynced file must not replace a durable one. Earlier snapshots than the oldest are of no use.
	mustSync = at == oldest && mayDefer && !found
	syncsNow := at == oldest && !mustSync
	l.flush.snapshots.Lock()
	err = writeWhole(l.dir.fs, l.snapshotPath(at), data, syncsNow)
	l.flush.snapshots.Unlock()
	if err == nil && syncsNow {
		err = syncOrNil(l.dir.fs.SyncDir(l.path))
	}
	if err != nil {
		return false, l.fail("snapshot of", err)
	}
	return mustSync, l.removeSnapshots(slices.DeleteFunc(all[:max(0, len(all)-keptSnapshots)], func(at int64) bool { return at == oldest }))
}

// oldestUsable returns the oldest valid snapshot from the log start on, or -1 if there is none or the log
// starts at 0. The one at writing is not on the disk yet.
func (l *Log) oldestUsable(all []int64, writing int64) int64 {
	start := l.start.Load()
	for _, at := range all {
		if start == 0 || at < start {
			continue
		}
		if at == writing {
			return at
		}
		// A failed read does not prove damage.
		if data, err := readAll(l.dir.fs, l.snapshotPath(at)); err != nil || isValidSnapshot(data) {
			return at
		}
	}
	return -1
}

// SyncSnapshots makes the snapshots from an offset on durable, with the batches before them. Call it
// before the log starts there.
func (l *Log) SyncSnapshots(from int64) error {
	newest, err := l.syncSnapshotFiles(from)
	if err != nil {
		return err
	}
	return l.Sync(min(newest, l.End()))
}

func (l *Log) syncSnapshotFiles(from int64) (newest int64, err error) {
	defer l.flush.blockSyncs()() // the log cannot be removed or renamed
	l.flush.snapshots.Lock()
	defer l.flush.snapshots.Unlock()
	if err := l.checkUsable(); err != nil {
		return 0, err
	}
	all, err := l.snapshotOffsets()
	if all = slices.DeleteFunc(all, func(at int64) bool { return at < from }); len(all) == 0 {
		return 0, l.fail("list snapshots of", err)
	}
	for _, at := range all {
		slot := takeBrief(l.dir.fs)
		f, err := l.dir.fs.OpenFile(l.snapshotPath(at), os.O_WRONLY, 0)
		if err == nil {
			err = errors.Join(syncOrNil(f.Sync()), f.Close())
		}
		slot.release()
		if err != nil {
			return 0, l.fail("sync a snapshot of", err)
		}
	}
	return slices.Max(all), l.fail("sync the snapshots of", syncOrNil(l.dir.fs.SyncDir(l.path)))
}

// Snapshot returns the newest valid snapshot at or below max. ok is false if there is none.
func (l *Log) Snapshot(max int64) (at int64, state []byte, ok bool, err error) {
	if err := l.ensureLoaded(); err != nil {
		return 0, nil, false, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.noSnapshot { // most partitions have few records, and their directory was just listed
		return 0, nil, false, nil
	}
	all, err := l.snapshotOffsets()
	if err != nil {
		return 0, nil, false, l.fail("list snapshots of", err)
	}
	for _, at := range slices.Backward(all) {
		if at > max {
			continue
		}
		data, err := readAll(l.dir.fs, l.snapshotPath(at))
		if err != nil {
			return 0, nil, false, l.fail("read a snapshot of", err)
		}
		if isValidSnapshot(data) {
			return at, data[4:], true, nil
		}
		l.dir.log.Warn("snapshot is damaged", "log", l.name, "offset", at)
	}
	return 0, nil, false, nil
}

func isValidSnapshot(data []byte) bool {
	return len(data) >= 4 && crc32.Checksum(data[4:], castagnoli) == binary.LittleEndian.Uint32(data)
}

// snapshotOffsets returns the offsets of all snapshots, in order.
func (l *Log) snapshotOffsets() ([]int64, error) {
	if !l.exists.Load() {
		return nil, nil
	}
	entries, err := l.dir.fs.ReadDir(l.path)
	if err != nil {
		return nil, err
	}
	var all []int64
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), snapshotSuffix); ok {
			if at, ok := parseOffset(name); ok {
				all = append(all, at)
			}
		}
	}
	return all, nil
}

func (l *Log) removeSnapshots(offsets []int64) error {
	l.flush.snapshots.Lock()
	defer l.flush.snapshots.Unlock()
	for _, at := range offsets {
		if err := l.dir.fs.Remove(l.snapshotPath(at)); err != nil {
			return l.fail("drop snapshot of", err)
		}
	}
	return nil
}

// removeStaleAbove removes the snapshots and aborted transactions of offsets that no longer exist.
func (l *Log) removeStaleAbove(end int64) error {
	if err := l.cutAborted(end, nil); err != nil {
		return l.fail("drop aborted transactions of", err)
	}
	l.trimAborted()
	all, err := l.snapshotOffsets()
	if err != nil {
		return l.fail("drop snapshots of", err)
	}
	return l.dropSnapshotsAbove(end, all)
}

// dropSnapshotsAbove durably removes the snapshots above end. If one reappeared after a crash, it
// could be taken for the state of later records.
func (l *Log) dropSnapshotsAbove(end int64, all []int64) error {
	i, found := slices.BinarySearch(all, end)
	if found {
		i++
	}
	if i == len(all) {
		return nil
	}
	if err := l.removeSnapshots(all[i:]); err != nil {
		return err
	}
	return l.fail("drop snapshots of", syncOrNil(l.dir.fs.SyncDir(l.path)))
}
