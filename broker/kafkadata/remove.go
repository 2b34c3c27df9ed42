package kafkadata

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"weir/broker/kafkadata/directory"
	"weir/broker/replica"
	"weir/internal/lazyregexp"
	"weir/wal/vfs"
)

// ownerFile is removed first. Without it, a directory no longer has data of Kafka, so a removal
// that is interrupted can be repeated.
const ownerFile = "meta.properties"

// kafkaFiles are the files and folders in log.dirs that are no partition.
var kafkaFiles = map[string]bool{
	ownerFile: true, ".kafka_cleanshutdown": true, "recovery-point-offset-checkpoint": true,
	"replication-offset-checkpoint": true, "log-start-offset-checkpoint": true,
	"cleaner-offset-checkpoint": true, "bootstrap.checkpoint": true, "remote-log-index-cache": true,
}

// leftFolder matches folders of partitions that Kafka no longer serves.
var leftFolder = lazyregexp.New(`^.+-[0-9]+\.[0-9a-f]{32}-(delete|future|stray)$`)

// Leftover is what Kafka has left behind and Weir no longer needs.
type Leftover struct {
	Dirs  []string // with files of Kafka
	Bytes int64
	paths []string
	data  *Data
}

// CheckComplete returns an error if Weir does not have the groups and transactions of Kafka yet.
func (d *Data) CheckComplete() error {
	if d.note.Complete {
		return nil
	}
	return errors.New("the first start on the data of Apache Kafka was interrupted: start the broker, and " +
		"stop it again")
}

// FindLeftover returns the files of Kafka, if Weir has copied everything that clients can read. The
// broker does not run.
func (d *Data) FindLeftover() (*Leftover, error) {
	if left := d.notCopied(); len(left) > 0 {
		return nil, fmt.Errorf("%s have records that Weir has not copied yet (%s): start the broker, and "+
			"wait until weir topics shows 100%% for all topics", plural(int64(len(left)), "partition"),
			firstOf(left))
	}
	x := &Leftover{data: d}
	for _, dir := range d.note.Dirs {
		if !d.cfg.namesDir(dir.Path) { // it is not locked, and may be the original of a copy
			return nil, fmt.Errorf("the files of Apache Kafka were also in %s: name all directories of the broker "+
				"in log.dirs and metadata.log.dir", dir.Path)
		}
		if err := x.addDir(d.cfg.FS, dir.Path); err != nil {
			return nil, err
		}
	}
	return x, nil
}

// namesDir reports whether a directory is in the settings.
func (c *Config) namesDir(path string) bool {
	return filepath.Clean(c.Settings.MetadataLogDir()) == path ||
		slices.ContainsFunc(c.Settings.LogDirs(), func(dir string) bool { return filepath.Clean(dir) == path })
}

// addDir adds the files of Kafka in one of its directories.
func (x *Leftover) addDir(fsys vfs.FS, dir string) error {
	entries, err := fsys.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	ours := filepath.Base(filepath.Dir(directory.FindOurs(fsys, dir)))
	before := len(x.paths)
	for _, e := range entries {
		name := e.Name()
		_, isPartition := directory.ParsePartition(name)
		if name == ours || !isPartition && !kafkaFiles[name] && !leftFolder().MatchString(name) {
			continue
		}
		path := filepath.Join(dir, name)
		size, err := sizeOf(fsys, path)
		if err != nil {
			return err
		}
		x.Bytes += size
		x.paths = append(x.paths, path)
	}
	if len(x.paths) > before {
		x.Dirs = append(x.Dirs, dir)
	}
	return nil
}

// sizeOf returns the size of a file, or of all files in a folder.
func sizeOf(fsys vfs.FS, path string) (int64, error) {
	info, err := fsys.Stat(path)
	if err != nil || !info.IsDir() {
		if err != nil {
			return 0, err
		}
		return info.Size(), nil
	}
	entries, err := fsys.ReadDir(path)
	total := int64(0)
	for _, e := range entries {
		size, failed := sizeOf(fsys, filepath.Join(path, e.Name()))
		total += size
		err = errors.Join(err, failed)
	}
	return total, err
}

// Remove removes the files. The data of Weir then stands alone.
func (x *Leftover) Remove(logs *replica.Stored) error {
	d := x.data
	// A partition whose records have all expired has its next offset only in the note.
	for id, p := range d.parts {
		if err := logs.KeepOffset(id, p.End()); err != nil {
			return err
		}
	}
	for _, dir := range x.Dirs {
		err := d.cfg.FS.Remove(filepath.Join(dir, ownerFile))
		if err == nil {
			err = d.cfg.FS.SyncDir(dir)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	for _, path := range x.paths {
		if err := d.cfg.FS.RemoveAll(path); err != nil {
			return err
		}
	}
	for _, name := range []string{noteName, deletionsFile} {
		err := d.cfg.FS.Remove(filepath.Join(d.cfg.MetadataDir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return d.cfg.FS.SyncDir(d.cfg.MetadataDir)
}
