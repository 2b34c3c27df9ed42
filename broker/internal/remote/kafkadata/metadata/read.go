package metadata

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"weir/controller"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// DirName is the name of the directory, in metadata.log.dir or else the first of log.dirs.
const DirName = "__cluster_metadata-0"

// ReadDir returns the metadata in a directory of a Kafka that does not run. It never writes there.
//
// The Offset of the image is the end of Kafka's log, and Epoch the last epoch in it. Of several
// controllers, that with the highest Epoch has the latest metadata, and then that with the highest
// Offset. The image has no ClusterID, which is in meta.properties, and has Kafka's brokers.
//
// The error wraps fs.ErrNotExist if the directory does not exist or has no metadata, and
// fs.ErrPermission if this user may not read a file: Kafka gives checkpoints to its own user only.
func ReadDir(fsys vfs.FS, dir string) (*controller.Image, error) {
	image, err := readDir(fsys, dir)
	if err != nil {
		return nil, fmt.Errorf("cannot read Kafka's metadata in %s: %w", dir, err)
	}
	return image, nil
}

func readDir(fsys vfs.FS, dir string) (*controller.Image, error) {
	checkpoints, segments, err := listFiles(fsys, dir)
	if err != nil {
		return nil, err
	}
	if len(checkpoints)+len(segments) == 0 {
		return nil, fmt.Errorf("no checkpoint and no log: %w", fs.ErrNotExist)
	}
	r, err := readCheckpoint(fsys, checkpoints)
	if err != nil {
		return nil, err
	}
	if err := r.readLog(fsys, segments); err != nil {
		return nil, err
	}
	return r.finish()
}

// metadataFile is a checkpoint or a segment of the log.
type metadataFile struct {
	path   string
	offset int64 // of the first record; a checkpoint has the state before it
	epoch  int32 // of a checkpoint
}

// listFiles returns the checkpoints and the segments of the log, by offset. It leaves out
// unfinished and deleted files, which have further endings.
func listFiles(fsys vfs.FS, dir string) (checkpoints, segments []metadataFile, err error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, nil, err
	}
	for _, e := range entries {
		f := metadataFile{path: filepath.Join(dir, e.Name())}
		base, ending, _ := strings.Cut(e.Name(), ".")
		offset, epoch, _ := strings.Cut(base, "-")
		if f.offset, err = strconv.ParseInt(offset, 10, 64); err != nil || f.offset < 0 {
			continue
		}
		switch ending {
		case "log":
			segments = append(segments, f)
		case "checkpoint":
			n, err := strconv.ParseInt(epoch, 10, 32)
			if err != nil {
				continue
			}
			f.epoch = int32(n)
			checkpoints = append(checkpoints, f)
		}
	}
	return checkpoints, segments, nil // the names have leading zeros, and ReadDir sorts them
}

// readCheckpoint replays the newest checkpoint that is whole.
func readCheckpoint(fsys vfs.FS, checkpoints []metadataFile) (*replay, error) {
	for _, f := range slices.Backward(checkpoints) {
		r := newReplay()
		isWhole := false
		err := eachBatch(fsys, f.path, func(b record.Batch) error {
			isWhole = controlType(b) == controlSnapshotFooter
			return r.addBatch(b)
		})
		if err != nil {
			return nil, err
		}
		if isWhole {
			r.next, r.epoch = f.offset, f.epoch
			return r, nil
		}
	}
	return newReplay(), nil
}

// readLog replays the log from the offset on to which the checkpoint has led. A batch that is cut
// or damaged ends the log, as for Kafka after a crash.
func (r *replay) readLog(fsys vfs.FS, segments []metadataFile) error {
	first := 0
	for i, f := range segments {
		if f.offset <= r.next {
			first = i
		}
	}
	for i, f := range segments[first:] {
		if f.offset > r.next {
			if i == 0 {
				return fmt.Errorf("the log starts at offset %d, and no complete checkpoint reaches that offset",
					f.offset)
			}
			return nil // the segment before ends early
		}
		if err := eachBatch(fsys, f.path, r.addLogBatch); err != nil {
			return err
		}
	}
	return nil
}

var errTooNew = errors.New("it was written by a Kafka " +
	"release after " + controller.Release + ", which this version of Weir " +
	"does not support: start Kafka, downgrade its metadata version with kafka-features.sh " +
	"downgrade --release-version " + controller.Release +
	", and stop Kafka, or use a newer version of Weir")
