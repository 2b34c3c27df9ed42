package datadir

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"

	"weir/controller"
	"weir/internal/sys/direntry"
	"weir/wal/vfs"
)

// markName is the file with the newest metadata that a data directory has been used with: a checksum (CRC-32C)
// and a storedMark, big-endian. It is overwritten in place, so that a full disk accepts it, and is synced
// only once per term: an older or unreadable mark proves less, but nothing wrong.
const markName = direntry.History

type storedMark struct {
	controller.Mark
	Brokers int32 // how many were registered
}

func (d *Dirs) readMarks() (marks []storedMark) {
	if !d.HasMetadata() && !d.lostDisk {
		return nil // there are no logs either
	}
	for _, x := range d.all {
		b, err := vfs.ReadFile(d.cfg.FS, filepath.Join(x.path, markName))
		if err != nil || x.isUnclaimed || len(b) < 4 || binary.BigEndian.Uint32(b) != crc32.Checksum(b[4:], castagnoli) {
			continue
		}
		var m storedMark
		if _, err := binary.Decode(b[4:], binary.BigEndian, &m); err == nil {
			marks = append(marks, m)
		}
	}
	return marks
}

// Marks returns the marks of the directories that have one.
func (d *Dirs) Marks() (marks []controller.Mark) {
	for _, m := range d.readMarks() {
		marks = append(marks, m.Mark)
	}
	return slices.Compact(marks)
}

// WereAlone reports whether the directories were last used by the only broker of its cluster.
func (d *Dirs) WereAlone() bool {
	marks := d.readMarks()
	return len(marks) > 0 && !slices.ContainsFunc(marks, func(m storedMark) bool { return m.Brokers != 1 })
}

// Recovered assigns the open directories to a recovered cluster, and removes the evidence of the rollback.
func (d *Dirs) Recovered(clusterID string) error {
	for _, x := range d.all {
		if x.err != nil {
			continue
		}
		if d.cfg.ChangesCluster {
			if err := writeOwner(d.cfg.FS, x.path, owner{ClusterID: clusterID, NodeID: d.nodeID, DirectoryID: x.id}); err != nil {
				return err
			}
		} else if len(readStamps(d.cfg.FS, []string{x.path})) > 0 { // stamps can differ, and the next start writes new ones
			if err := writeStamp(d.cfg.FS, x.path, controller.Origin{}); err != nil {
				return err
			}
		}
		if err := errors.Join(d.cfg.FS.RemoveAll(filepath.Join(x.path, markName)), d.cfg.FS.SyncDir(x.path)); err != nil {
			return err
		}
	}
	d.clusterID = clusterID
	return errors.Join(d.cfg.FS.RemoveAll(filepath.Join(d.MetadataPath(), rollbackName)), d.cfg.FS.SyncDir(d.MetadataPath()))
}

// KeepMarks returns a function that saves an image's mark without waiting for a disk. Its calls must be
// sequential. start runs a goroutine for each directory, which ends with ctx. The images must be committed, and
// have the directories' marks. The first one also stamps the directories with its origin.
func (d *Dirs) KeepMarks(ctx context.Context, start func(func())) (save func(*controller.Image)) {
	var queues []chan *controller.Image
	for _, x := range d.all {
		if x.err == nil {
			queue := make(chan *controller.Image, 1)
			queues = append(queues, queue)
			start(func() { d.writeMarks(ctx, x.path, queue) })
		}
	}
	return func(img *controller.Image) {
		if img.ClusterID != "" && !d.isStamping.Swap(true) {
			start(func() {
				defer close(d.stamped)
				d.stamp(img.Origin())
			})
		}
		for _, queue := range queues {
			select {
			case <-queue:
			default:
			}
			queue <- img
		}
	}
}

func (d *Dirs) writeMarks(ctx context.Context, dir string, queue <-chan *controller.Image) {
	var synced int32
	for ctx.Err() == nil || len(queue) > 0 {
		select {
		case img := <-queue:
			if err := d.writeMark(dir, storedMark{img.Mark(), int32(len(img.Brokers()))}, img.Epoch != synced); err != nil {
				d.cfg.Log.Debug("cannot record the metadata offset", "dir", dir, "error", err.Error())
			} else {
				synced = img.Epoch
			}
		case <-ctx.Done():
		}
	}
}

func (d *Dirs) writeMark(dir string, m storedMark, sync bool) error {
	b, _ := binary.Append(make([]byte, 4), binary.BigEndian, m) // it has a fixed size
	binary.BigEndian.PutUint32(b, crc32.Checksum(b[4:], castagnoli))
	f, err := d.cfg.FS.OpenFile(filepath.Join(dir, markName), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	if _, err = f.Write(b); err == nil && sync {
		err = errors.Join(f.Sync(), d.cfg.FS.SyncDir(dir))
	}
	return errors.Join(err, f.Close())
}
