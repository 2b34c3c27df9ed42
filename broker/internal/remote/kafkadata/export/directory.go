package export

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"weir/broker/internal/remote/kafkadata/metadata"
	"weir/config"
	"weir/controller"
	"weir/internal/sys/direntry"
	"weir/internal/sys/workdir"
	"weir/wal/vfs"
)

// Directory is a data directory of Kafka that is being written. Kafka refuses to start on it before
// Finish has returned. Partitions can be added by several goroutines.
type Directory struct {
	fs    vfs.FS
	path  string
	isNew bool // Create has made it

	mu sync.Mutex
	// starts has the partitions that begin inside a segment, and ends has all of them, both as
	// lines of Kafka's checkpoints.
	starts, ends []string
	names        map[string]string // of the partitions, by their form in lower case
}

// Create creates the directory. It may exist if it is empty.
func Create(fsys vfs.FS, path string) (*Directory, error) {
	entries, err := fsys.ReadDir(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return &Directory{fs: fsys, path: path, isNew: true}, fsys.MkdirAll(path, 0o755)
	case err != nil:
		return nil, err
	case len(entries) > 0:
		return nil, fmt.Errorf("%s is not empty (it contains %s): specify another directory, or remove the "+
			"files of an incomplete export", path, entries[0].Name())
	}
	return &Directory{fs: fsys, path: path}, nil
}

// CreateAll creates the directories of a node. After an error, none of them is left.
func CreateAll(fsys vfs.FS, paths []string) (all Directories, err error) {
	for i, path := range paths {
		for _, other := range paths[:i] {
			if contains(path, other) || contains(other, path) {
				return nil, fmt.Errorf("%s and %s overlap: specify separate directories", other, path)
			}
		}
	}
	for _, path := range paths {
		d, err := Create(fsys, path)
		if err != nil {
			return nil, errors.Join(err, all.Discard())
		}
		all = append(all, d)
	}
	if err := all.checkSeparate(); err != nil {
		return nil, errors.Join(err, all.Discard())
	}
	return all, nil
}

// checkSeparate returns an error if empty directories overlap although their paths do not, because
// of links, mounts or names that ignore case. Not all file systems have inode numbers that show it.
func (all Directories) checkSeparate() (err error) {
	probe := func(i int) string { return filepath.Join(all[i].path, fmt.Sprint("probe", i, ".tmp")) }
	for i, d := range all {
		if err := d.writeFile(probe(i), ""); err != nil {
			return err
		}
	}
	for i, d := range all {
		entries, failed := d.fs.ReadDir(d.path)
		if len(entries) > 1 {
			return fmt.Errorf("%s overlaps with another directory of the export: specify separate directories",
				d.path)
		}
		err = errors.Join(err, failed, d.fs.Remove(probe(i)))
	}
	return err
}

// contains reports whether path is dir or below it.
func contains(dir, path string) bool {
	dir, _ = workdir.Abs(dir) // fails only without a working directory, and then Create fails too
	path, _ = workdir.Abs(path)
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}

// Directories are all directories of a node.
type Directories []*Directory

// Discard removes everything that was written.
func (all Directories) Discard() (err error) {
	for _, d := range all {
		err = errors.Join(err, d.Discard())
	}
	return err
}

// Path returns the path of the directory.
func (d *Directory) Path() string { return d.path }

// Discard removes everything that was written.
func (d *Directory) Discard() error {
	if d.isNew {
		return d.fs.RemoveAll(d.path)
	}
	entries, err := d.fs.ReadDir(d.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it was another name of a directory that is discarded
	}
	for _, e := range entries {
		err = errors.Join(err, d.fs.RemoveAll(filepath.Join(d.path, e.Name())))
	}
	return err
}

// Partition adds a partition. Its segments keep the limits of the topic's config.
func (d *Directory) Partition(t *controller.Topic, number int32, c *config.Topic) (*Partition, error) {
	name := fmt.Sprintf("%s-%d", t.Name, number)
	p := &Partition{
		directory:    d,
		name:         name,
		path:         filepath.Join(d.path, name),
		segmentBytes: min(c.SegmentBytes, maxSegment),
		index: segmentIndex{
			interval: int64(c.IndexIntervalBytes),
			capacity: int(c.SegmentIndexBytes)/timeEntryBytes - 1,
		},
	}
	if err := d.createPartitionDir(name); err != nil {
		return nil, err
	}
	// Without this file, Kafka treats the partition as deleted.
	text := fmt.Sprintf("version: 0\ntopic_id: %s", t.ID)
	return p, d.writeFile(filepath.Join(p.path, "partition.metadata"), text)
}

// createPartitionDir creates the directory of a partition. It fails if the file system ignores case,
// and another partition has the same directory.
func (d *Directory) createPartitionDir(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	path, lower := filepath.Join(d.path, name), strings.ToLower(name)
	if other, ok := d.names[lower]; ok {
		if _, err := d.fs.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			return cmp.Or(err, fmt.Errorf("the partitions %s and %s need different directories, but the file "+
				"system of %s ignores case: export to another file system", other, name, d.path))
		}
	}
	if d.names == nil {
		d.names = map[string]string{}
	}
	d.names[lower] = name
	return d.fs.MkdirAll(path, 0o755)
}

// addOffset adds a partition with an offset to starts or ends.
func (d *Directory) addOffset(to *[]string, partition string, offset int64) {
	dash := strings.LastIndexByte(partition, '-')
	d.mu.Lock()
	defer d.mu.Unlock()
	*to = append(*to, fmt.Sprintf("%s %s %d", partition[:dash], partition[dash+1:], offset))
}

// writeOffsets writes one of Kafka's checkpoints.
func (d *Directory) writeOffsets(name string, lines []string) error {
	slices.Sort(lines)
	text := fmt.Sprintf("0\n%d\n%s", len(lines), strings.Join(append(lines, ""), "\n"))
	return d.writeFile(filepath.Join(d.path, name), text)
}

// Owner says to which node the directory belongs.
type Owner struct {
	ClusterID string
	NodeID    int32
}

// Finish writes the metadata, and then the file without which Kafka does not start. Only one
// directory of a node has the metadata: m is nil for the others.
func (d *Directory) Finish(o Owner, m *Metadata, nowMs int64) error {
	err := d.writeOffsets("log-start-offset-checkpoint", d.starts)
	if err == nil {
		err = d.writeOffsets("replication-offset-checkpoint", d.ends) // clients may read up to here
	}
	if err == nil && m != nil {
		err = d.writeMetadata(m, nowMs)
	}
	if err == nil {
		err = d.fs.SyncDir(d.path)
	}
	if err != nil {
		return err
	}
	text := fmt.Sprintf("version=1\ncluster.id=%s\nnode.id=%d\n", o.ClusterID, o.NodeID)
	if m != nil && len(m.Voters) > 0 {
		text += fmt.Sprintf("directory.id=%s\n", o.metadataDirID())
	}
	return vfs.ReplaceFile(d.fs, filepath.Join(d.path, direntry.MetaProperties), []byte(text), 0o644)
}

func (d *Directory) writeMetadata(m *Metadata, nowMs int64) error {
	dir := filepath.Join(d.path, metadata.DirName)
	if err := d.fs.MkdirAll(dir, vfs.PrivateDir); err != nil {
		return err
	}
	f, err := d.fs.OpenFile(filepath.Join(dir, metadata.CheckpointName(m.Offset, m.Epoch)),
		os.O_CREATE|os.O_TRUNC|os.O_WRONLY, vfs.PrivateFile)
	if err != nil {
		return err
	}
	err = metadata.WriteCheckpoint(f, slices.Values(m.Records), nowMs, m.Voters...)
	if err := closeSynced(f, err); err != nil {
		return err
	}
	return d.fs.SyncDir(dir)
}

func (d *Directory) writeFile(path, text string) error {
	f, err := d.fs.Create(path)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(text))
	return closeSynced(f, err)
}

// closeSynced syncs and closes a file, unless it could not be written.
func closeSynced(f vfs.File, err error) error {
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
