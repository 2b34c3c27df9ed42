package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"weir/broker/internal/remote/kafkadata/directory"
	"weir/internal/sys/direntry"
	"weir/internal/sys/syserr"
	"weir/internal/text/remedy"
	"weir/protocol"
	"weir/wal"
	"weir/wal/vfs"
)

// KafkaDir is a directory in log.dirs with data of Apache Kafka, beside which Weir keeps its own.
type KafkaDir struct {
	*directory.Directory
	ID   protocol.UUID // of the directory with Weir's data
	Path string        // of that directory
}

// Kafka returns the directories with data of Kafka.
func (d *Dirs) Kafka() []KafkaDir {
	var out []KafkaDir
	for _, x := range d.all {
		if x.kafka != nil {
			out = append(out, KafkaDir{Directory: x.kafka, ID: x.id, Path: x.path})
		}
	}
	return out
}

// Shared returns the directories in the settings that have Weir's data in a subdirectory.
func (d *Dirs) Shared() []string {
	var out []string
	for _, x := range d.all {
		if x.top != x.path {
			out = append(out, x.top)
		}
	}
	return out
}

// OtherOwner returns the owner of a directory if it is another user, and this process runs as root.
func OtherOwner(fsys vfs.FS, path string) (user int, ok bool) {
	info, err := fsys.Stat(path)
	if err != nil {
		return 0, false
	}
	user, ok = syserr.Owner(info)
	return user, ok && user != 0 && os.Geteuid() == 0
}

// findKafka looks for data of Kafka. If there is some, Weir's data lies one folder below log.dirs,
// in all directories, so that Kafka can still start on them.
func (d *Dirs) findKafka() error {
	fsys := d.cfg.FS
	found := false
	tops := make([]string, len(d.all))
	for i, x := range d.all {
		tops[i] = x.top
		if d.holdsOwn(x.top) {
			if err := d.refuseMix(x.top); err != nil {
				return err
			}
			continue
		}
		_, err := fsys.ReadDir(x.top)
		if err != nil && !errors.Is(err, fs.ErrPermission) {
			continue // missing, or broken: then it goes offline when it is opened
		}
		if x.kafka, err = directory.Read(fsys, x.top); err != nil {
			return explainDenied(fsys, x.top, err)
		}
		if x.kafka == nil {
			if err := cmp.Or(refuseKafkaBelow(fsys, x.top), d.rejectOwnerless(x.top)); err != nil {
				return err
			}
		}
		found = found || x.kafka != nil || directory.FindOurs(fsys, x.top) != ""
	}
	if !found {
		return nil
	}
	for i, path := range directory.PlaceOurs(fsys, tops) {
		if !d.holdsOwn(tops[i]) {
			d.all[i].path = path
		}
	}
	return nil
}

// holdsOwn reports whether Weir has its data in a directory itself, and not in a folder of it.
func (d *Dirs) holdsOwn(path string) bool {
	for _, name := range []string{direntry.Metadata, direntry.WALCheckpoint} {
		if _, err := d.cfg.FS.Stat(filepath.Join(path, name)); err == nil { // any error: findKafka reports one of the directory
			return true
		}
	}
	return false
}

// refuseMix returns an error if a directory of Weir has a partition of Kafka. Without the rest of
// Kafka's directory, Weir cannot serve its records, and clients would miss them.
func (d *Dirs) refuseMix(path string) error {
	entries, _ := d.cfg.FS.ReadDir(path) // any error: the directory goes offline when it is opened
	for _, e := range entries {
		if _, ok := directory.ParsePartition(e.Name()); !ok || direntry.IsLog(e.Name()) {
			continue
		}
		if d.hasKafkaSegments(filepath.Join(path, e.Name())) {
			return fmt.Errorf("log directory %s contains both Weir's data and the Apache Kafka partition %s: "+
				"move Kafka's directories elsewhere, or set log.dirs to Kafka's complete "+
				"log directory", path, e.Name())
		}
	}
	return nil
}

// hasKafkaSegments reports whether a directory is known to be a partition of Kafka. One that cannot be
// read only gets a warning: Weir does not change it, and names such as .Trash-1000 have that form too.
func (d *Dirs) hasKafkaSegments(dir string) bool {
	found, err := directory.FindSegments(d.cfg.FS, dir)
	if err != nil {
		d.cfg.Log.Warn("cannot read a directory; if it is a partition of Apache Kafka, its records are not served",
			"error", syserr.ExplainDenied(err).Error())
	}
	return found
}

// refuseKafkaBelow returns an error if a subdirectory has records of Kafka. Some images of Kafka
// create a directory for each container in the volume, and the user has to choose one.
func refuseKafkaBelow(fsys vfs.FS, path string) error {
	entries, _ := fsys.ReadDir(path) // any error: findKafka has just read it
	for _, e := range entries {
		below := filepath.Join(path, e.Name())
		if !e.IsDir() {
			continue
		}
		k, err := directory.Read(fsys, below)
		if errors.Is(err, fs.ErrPermission) && strings.HasPrefix(e.Name(), "kafka-logs") {
			return err // unlike lost+found, it has the name that those images use
		}
		if err == nil && k != nil {
			return remedy.With(fmt.Errorf("log directory %s has no data, but %s contains Apache Kafka data: set "+
				"log.dirs=%s to start with it, or use an empty directory or volume", path, below, below),
				remedy.Set{When: "To keep the data", Key: "log.dirs", Value: below}, remedy.DropKafkaData)
		}
	}
	return nil
}

// rejectOwnerless returns an error if a directory that Weir has not used has records of Kafka, but
// no meta.properties. The broker would start empty beside them.
func (d *Dirs) rejectOwnerless(path string) error {
	k, err := directory.List(d.cfg.FS, path)
	if err != nil || k.HasOwner || k.HasOurs {
		return err
	}
	for _, p := range k.Partitions {
		if !direntry.IsLog(p.Folder()) && d.hasKafkaSegments(filepath.Join(path, p.Folder())) {
			return remedy.With(fmt.Errorf("log directory %s contains the Apache Kafka partition %s but no "+
				"meta.properties, as after an incomplete export: restore that file, export again, or use an "+
				"empty directory", path, p.Folder()),
				remedy.Run{When: "To restore the file", Command: []string{"sh"}}, remedy.DropKafkaData)
		}
	}
	return nil
}

// RequireKafkaDirs returns an error if the broker is to begin with Kafka's data, and neither Kafka
// nor Weir has used one of log.dirs. Its disk may not be mounted, and its partitions would begin
// without records.
func (d *Dirs) RequireKafkaDirs() error {
	kafka := d.Kafka()
	if len(kafka) == 0 || !d.cfg.Settings.HasRole("broker") {
		return nil
	}
	for _, x := range d.all[:d.numLogDirs] {
		if x.kafka != nil || x.top == x.path {
			continue
		}
		k, err := directory.List(d.cfg.FS, x.top)
		if err == nil && !k.HasOwner && !k.HasOurs {
			err = errors.New("it has no meta.properties")
		}
		if err != nil {
			return fmt.Errorf("cannot start on the Apache Kafka data in %s without log directory %s: %w: "+
				"mount its disk. If it is new or its data is lost, remove it from log.dirs for the first start",
				kafka[0].Directory.Path, x.top, err)
		}
	}
	return nil
}

// lockTop locks a directory that Kafka also uses. Its lock stands for everything below it.
func (d *Dirs) lockTop(x *dir) error {
	if x.top == x.path || x.topLock != nil {
		return nil
	}
	name := filepath.Join(x.top, direntry.Lock)
	lock, err := d.cfg.FS.Lock(name)
	if errors.Is(err, vfs.ErrLocked) {
		return remedy.With(fmt.Errorf("another broker, such as Apache Kafka, is using %s: stop it first (%w)", x.top,
			wal.ErrLocked), remedy.FollowMessage)
	}
	if err != nil {
		return explainDenied(d.cfg.FS, x.top, err)
	}
	x.topLock = lock
	d.shareWithKafka(x, name)
	return nil
}

// shareWithKafka lets a Kafka that runs as another user write to an entry that Weir has created in
// Kafka's directory. Kafka opens .lock for writing, and before version 3.0 it creates files in the
// parent of Weir's data. This is not left to the shutdown, because Weir may be killed.
func (d *Dirs) shareWithKafka(x *dir, name string) {
	if x.top == x.path {
		return
	}
	if err := inheritAccess(d.cfg.FS, name); err != nil {
		d.cfg.Log.Warn("cannot change the owner of a file: before starting Apache Kafka here as another "+
			"user, give that user write access to it", "file", name, "error", err)
	}
}

// LockKafka locks the directories with data of Kafka, so that Kafka cannot start on them.
func (d *Dirs) LockKafka() error {
	for _, x := range d.all {
		if x.kafka == nil {
			continue
		}
		if err := d.lockTop(x); err != nil {
			return x.explainUnwritable(err)
		}
	}
	return nil
}

// RemoveOwn removes Weir's data beside that of Kafka. The directories must be locked, and nothing
// in them may be open. The caller inspects them again.
func (d *Dirs) RemoveOwn() error {
	for _, x := range d.all {
		if x.top == x.path {
			continue
		}
		if err := d.cfg.FS.RemoveAll(x.path); err != nil {
			return err
		}
	}
	return d.Close()
}

// unlockTop releases the lock of lockTop.
func (x *dir) unlockTop() error {
	if x.topLock == nil {
		return nil
	}
	err := x.topLock.Close()
	x.topLock = nil
	return err
}

// explainUnwritable adds the way out to an error about Weir's data beside that of Kafka.
func (x *dir) explainUnwritable(err error) error {
	switch {
	case x.kafka == nil:
	case syserr.IsNoSpace(err):
		return remedy.With(fmt.Errorf("%w: Weir stores its data next to Apache Kafka's: free some space, or enlarge "+
			"the volume", err), remedy.FollowMessage)
	case syserr.IsReadOnly(err):
		return remedy.With(fmt.Errorf("%w: Weir stores its data next to Apache Kafka's and needs write access to %s: "+
			"mount the volume read-write. Kafka's files stay unchanged", err, x.top), remedy.FollowMessage)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: Weir stores its data next to Apache Kafka's: give it write access to %s", err, x.top)
	}
	return err
}

// explainDenied adds to an error which user may use the data in a directory. Images of Kafka run as
// different users, and some files can be read by their owner only.
func explainDenied(fsys vfs.FS, path string, err error) error {
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	name := filepath.Join(path, direntry.MetaProperties)
	info, failed := fsys.Stat(name)
	if failed != nil {
		return err
	}
	owner, ok := syserr.Owner(info)
	if !ok || owner == os.Getuid() {
		return err
	}
	return syserr.NamesOwner(fmt.Errorf("%w: Kafka's data is owned by user %d, but Weir runs as user %d: start Weir as that "+
		"user (in a compose file: user: \"%d\")", err, owner, os.Getuid(), owner))
}

// ExplainDenied adds to an error about Kafka's files which user may read them.
func (k *KafkaDir) ExplainDenied(fsys vfs.FS, err error) error {
	return explainDenied(fsys, k.Directory.Path, err)
}
