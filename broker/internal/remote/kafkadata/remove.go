package kafkadata

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"weir/broker/datadir"
	"weir/broker/internal/remote/kafkadata/directory"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog/deletions"
	"weir/broker/internal/replication/replica"
	"weir/controller"
	"weir/internal/sys/direntry"
	"weir/internal/text/quantity"
	"weir/protocol"
	"weir/wal/vfs"
)

// A removal can be interrupted and repeated, because it keeps this order:
//
//  1. ownerFile in all directories, so that Kafka does not start on the rest.
//  2. The partitions and the metadata log.
//  3. stateFiles, which are needed to find out what the remaining partitions have.
//  4. The manifest.
const ownerFile = direntry.MetaProperties

// stateFiles are the other files that Kafka writes at the top of a directory.
var stateFiles = []string{
	direntry.CleanShutdown, directory.Flushed, directory.LogStarts, directory.Compacted,
	"replication-offset-checkpoint", "bootstrap.checkpoint",
}

// Leftover is what Kafka has left behind and Weir no longer needs.
type Leftover struct {
	Dirs  []string // with files to remove
	Bytes int64    // that they take on the disk
	// Deleted counts the offsets in these files that retention or clients have deleted in Weir.
	Deleted int64
	// Kept has a line for everything else in Kafka's directories: its path, and why it stays.
	Kept []string

	owners, logs, state []string // the paths for each step, files before their directory
	data                *Data
	image               *controller.Image
	stored              *replica.Stored
	parts               map[directory.Partition]partition.ID
	// mayHaveGuessed is set if an earlier version has chosen the cleanup.policy of the topics.
	mayHaveGuessed bool
	// createsLogs is set if a partition needs a log to keep its next offset.
	createsLogs bool
	ignored     []string // for ignoredFile
}

// CheckComplete returns an error if Weir does not have the groups and transactions of Kafka yet.
func (d *Data) CheckComplete() error {
	if d.note.Complete {
		return nil
	}
	return errors.New("the first start on Apache Kafka's data was interrupted: start the broker, and stop " +
		"it again")
}

// FindLeftover returns the files of Kafka whose content Weir has copied. It returns an error if
// clients still need others. The broker does not run, and img is its metadata.
//
// The manifest alone is no proof of a copy: the user may have chosen to ignore newer records, and
// earlier versions have missed some. So each partition is compared with its files.
func (d *Data) FindLeftover(img *controller.Image, stored *replica.Stored) (*Leftover, error) {
	if err := d.checkCopied(); err != nil {
		return nil, err
	}
	x := &Leftover{
		data: d, image: img, stored: stored, parts: map[directory.Partition]partition.ID{},
		mayHaveGuessed: !d.note.Measured,
	}
	for id, p := range d.parts {
		x.parts[directory.Partition{Topic: p.topic, Index: id.Partition}] = id
		x.createsLogs = x.createsLogs || stored.NeedsLog(id, p.End())
	}
	var dirs []*directory.Directory
	seen := map[string]bool{}
	for _, dir := range slices.Backward(d.note.Dirs) { // the last entry of a path counts
		if seen[dir.Path] {
			continue
		}
		seen[dir.Path] = true
		if dir.Ignored {
			x.keep(dir.Path, "Weir took over without this directory")
			x.ignored = append(x.ignored, dir.ID)
			continue
		}
		if !d.cfg.namesDir(dir.Path) { // it is not locked, and may be the original of a copy
			return nil, fmt.Errorf("the Kafka broker also had files in %s: list all of its directories in "+
				"log.dirs and metadata.log.dir", dir.Path)
		}
		k, err := directory.List(d.cfg.FS, dir.Path)
		if err != nil {
			return nil, err
		}
		x.mayHaveGuessed = x.mayHaveGuessed && !k.HasMetadata
		dirs = append(dirs, &k.Directory)
	}
	if err := stored.CheckDirs(); err != nil {
		return nil, err
	}
	slices.Reverse(dirs)
	for _, path := range d.cfg.SharedDirs { // the manifest lacks those in which Kafka had no partition
		if seen[path] {
			continue
		}
		k, err := directory.List(d.cfg.FS, path)
		switch {
		case err != nil:
			return nil, err
		case len(k.Partitions) > 0 || k.HasMetadata:
			x.keep(path, notCopied)
		default:
			dirs = append(dirs, &k.Directory)
		}
	}
	for _, k := range dirs {
		if err := x.addDir(k); err != nil {
			return nil, err
		}
	}
	if user, ok := datadir.OtherOwner(d.cfg.FS, d.cfg.MetadataDir); ok && x.createsLogs {
		return nil, fmt.Errorf("the removal creates logs in %s, to which the broker could not write: run the "+
			"command as user %d", d.cfg.MetadataDir, user)
	}
	return x, nil
}

// namesDir reports whether a directory is in the settings.
func (c *Config) namesDir(path string) bool {
	return filepath.Clean(c.Settings.MetadataLogDir()) == path ||
		slices.ContainsFunc(c.Settings.LogDirs(), func(dir string) bool { return filepath.Clean(dir) == path })
}

const notCopied = "Weir has not copied it"

func (x *Leftover) keep(path, reason string) { x.Kept = append(x.Kept, path+": "+reason) }

// addDir decides about each entry of one of Kafka's directories.
func (x *Leftover) addDir(k *directory.Directory) error {
	fsys := x.data.cfg.FS
	entries, err := fsys.ReadDir(k.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	places, err := placesIn(fsys, k)
	if err != nil {
		return err
	}
	before := len(x.owners) + len(x.logs) + len(x.state)
	for _, e := range entries {
		name := e.Name()
		path := filepath.Join(k.Path, name)
		p, _ := directory.ParsePartition(name)
		at, isPartition := places[p]
		switch {
		case name == direntry.Lock, direntry.KindOf(e) == direntry.BesideKafka:
		case name == ownerFile:
			err = x.addFile(&x.owners, path)
		case slices.Contains(stateFiles, name):
			err = x.addFile(&x.state, path)
		case e.Type()&fs.ModeSymlink != 0: // its target is not locked, and may be the original of a copy
			x.keep(path, "it is a symbolic link")
		case name == directory.MetadataFolder:
			err = x.addLog(path)
		case isPartition:
			if reason := x.reasonToKeep(p, at); reason != "" {
				x.keep(path, reason)
			} else {
				err = x.addLog(path)
			}
		case strings.HasSuffix(name, "-delete"):
			x.keep(path, "Kafka was deleting this partition, and "+notCopied)
		default:
			x.keep(path, notCopied)
		}
		if err != nil {
			return err
		}
	}
	if len(x.owners)+len(x.logs)+len(x.state) > before {
		x.Dirs = append(x.Dirs, k.Path)
	}
	return nil
}

// reasonToKeep returns why the directory of a partition must stay. It is "" if each of its records
// was copied, or was deleted in Weir. It adds the latter to x.Deleted.
func (x *Leftover) reasonToKeep(name directory.Partition, at place) string {
	d := x.data
	id, isNoted := x.parts[name]
	p := d.parts[id]
	isState := isHidden(name.Topic) && x.image.Topic(name.Topic).Partition(name.Index) != nil
	if !isState && (!isNoted || p.place.folder != at.folder) {
		return notCopied
	}
	files, err := at.open(d.cfg.FS)
	switch {
	case err != nil:
		return err.Error()
	case files.Dropped() > 0:
		return fmt.Sprintf("%d bytes after a corrupt batch were not copied", files.Dropped())
	case isState:
		return ""
	}
	if is, err := directory.TopicID(d.cfg.FS, at.folder); err == nil && is != (protocol.UUID{}) && is != id.Topic {
		return "it belongs to another topic with the same name"
	}
	var newer changes
	if err := newer.countRecords(files, max(p.noted.filesEnd(), files.Start())); err != nil {
		return err.Error()
	}
	assigned := x.image.TopicByID(id.Topic).Partition(id.Partition)
	switch {
	case newer.records > 0:
		return fmt.Sprintf("Weir has not copied %s starting at offset %d", quantity.Of(newer.records, "record"),
			p.noted.filesEnd())
	case files.Start() < min(p.noted.Start, files.End()):
		return fmt.Sprintf("Weir has not copied the records below offset %d", p.noted.Start)
	case files.Start() == files.End(),
		slices.Contains(d.deleted.Before, deletions.Deletion{Topic: name.Topic, Partition: deletions.WholeTopic}):
		x.Deleted += files.End() - files.Start()
		return ""
	case assigned == nil || !slices.Contains(assigned.Replicas, d.cfg.NodeID):
		return "this broker has no replica of the partition"
	case x.mayHaveGuessed &&
		strings.Contains(x.image.Config(controller.TopicConfig, name.Topic)["cleanup.policy"], "compact"):
		return "an earlier version of Weir may have compacted the topic without knowing its cleanup.policy"
	}
	start, ok, err := x.stored.Start(name.Topic, id)
	if err != nil {
		return "cannot open Weir's copy: " + err.Error()
	}
	if !ok {
		start = p.End()
	}
	x.Deleted += max(0, min(start, files.End())-files.Start())
	return ""
}

// addLog adds Kafka's files in the directory of a log, and the directory if it has nothing else.
func (x *Leftover) addLog(dir string) error {
	entries, err := x.data.cfg.FS.ReadDir(dir)
	if err != nil {
		return err
	}
	kept := len(x.Kept)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if e.IsDir() || !directory.IsLogFile(e.Name()) {
			x.keep(path, notCopied)
		} else if err := x.addFile(&x.logs, path); err != nil {
			return err
		}
	}
	if len(x.Kept) == kept {
		x.logs = append(x.logs, dir)
	}
	return nil
}

func (x *Leftover) addFile(to *[]string, path string) error {
	info, err := x.data.cfg.FS.Stat(path)
	if err != nil {
		return err
	}
	x.Bytes += datadir.DiskUsage(info)
	*to = append(*to, path)
	return nil
}

// Remove removes the files. The data of Weir then stands alone.
func (x *Leftover) Remove() error {
	c := &x.data.cfg
	if err := x.saveChoices(); err != nil {
		return err
	}
	// A partition whose records have all expired has its next offset only in the note.
	for id, p := range x.data.parts {
		if err := x.stored.KeepOffset(id, p.End()); err != nil {
			return err
		}
	}
	own := []string{filepath.Join(c.MetadataDir, noteName), filepath.Join(c.MetadataDir, deletionsFile)}
	for _, step := range [][]string{x.owners, x.logs, x.state, own} {
		for _, path := range step {
			if err := c.FS.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		for _, dir := range append([]string{c.MetadataDir}, x.Dirs...) {
			if err := c.FS.SyncDir(dir); err != nil {
				return err
			}
		}
	}
	return nil
}

// saveChoices saves what a repeated removal and the next start need. It usually writes nothing, so
// the removal works on a full disk.
func (x *Leftover) saveChoices() error {
	d := x.data
	saved, err := loadNote(d.cfg.FS, d.cfg.MetadataDir)
	if err == nil && !reflect.DeepEqual(saved, d.note) {
		err = d.save()
	}
	if err != nil || len(x.ignored) == 0 {
		return err
	}
	ids := strings.Join(x.ignored, "\n") + "\n"
	return vfs.ReplaceFile(d.cfg.FS, filepath.Join(d.cfg.MetadataDir, ignoredFile), []byte(ids), 0o644)
}
