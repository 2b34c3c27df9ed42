package dircheck

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"weir/broker/datadir"
	"weir/broker/internal/remote/kafkadata/directory"
	"weir/controller/raft"
	"weir/internal/sys/direntry"
	"weir/internal/sys/workdir"
	"weir/wal"
	"weir/wal/vfs"
)

// unverified are the files of a data directory that Check does not read.
var unverified = []Note{
	{direntry.BranchPoint, "a branch verifies it when it starts"},
	{direntry.BranchDeletions, "a branch verifies it when it starts"},
	{direntry.BranchCache, "copies of records that the source of the branch has"},
	{direntry.KafkaManifest, "the broker verifies it when it starts"},
	{direntry.KafkaDeletions, "the broker verifies it when it starts"},
}

// Check verifies a directory of log.dirs or metadata.log.dir, and changes nothing. It always
// returns a report. If the directory is in use or has no data of Weir, it also returns the report's
// only error. progress gets the bytes of segments that are done, and their total.
func Check(dir string, progress func(done, total int64)) (*Report, error) {
	r := &Report{
		Directory: dir, Damaged: []Range{}, Errors: []Note{}, Repairs: []Note{}, Strays: []Stray{},
		NotVerified: []Note{}, GivenUp: []Loss{},
	}
	err := r.check(progress)
	if err != nil {
		r.addError(r.Directory, err)
	}
	return r, err
}

func (r *Report) check(progress func(done, total int64)) error {
	dir, err := workdir.Abs(r.Directory)
	if err != nil {
		return err
	}
	r.Directory = dir
	if r.path, err = r.findData(dir); err != nil {
		return err
	}
	for _, path := range slices.Compact([]string{dir, r.path}) {
		lock, err := vfs.ReadOnly.Lock(filepath.Join(path, direntry.Lock))
		if errors.Is(err, fs.ErrNotExist) {
			continue // a running broker would have created it
		}
		if err != nil {
			return explainLock(dir, err)
		}
		defer lock.Close()
	}
	r.checkOwner()
	r.checkMetadata()
	r.checkLogs(progress)
	r.listKept()
	r.listUnverified()
	return nil
}

// findData returns the directory with Weir's data: dir, or the one beside Kafka's data in it.
func (r *Report) findData(dir string) (string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	if path := directory.FindOurs(vfs.ReadOnly, dir); path != "" {
		return path, nil
	}
	if slices.ContainsFunc(entries, direntry.HasOwnData) {
		return dir, nil
	}
	if kafka, _ := directory.Read(vfs.ReadOnly, dir); kafka != nil {
		return "", fmt.Errorf("%s has only Apache Kafka's data: verify it with kafka-dump-log", dir)
	}
	if _, found, err := datadir.CheckOwner(vfs.ReadOnly, dir); found || err != nil {
		return dir, nil
	}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return direntry.KindOf(e) == direntry.SetAsideData }) {
		r.keepsStrayLogs = true // an interrupted move may have left some
		return dir, nil
	}
	return "", fmt.Errorf("%s is not a log directory: it has no meta.properties, metadata or "+
		"partitions; specify a directory of log.dirs or metadata.log.dir", dir)
}

func explainLock(dir string, err error) error {
	if errors.Is(err, vfs.ErrLocked) || errors.Is(err, wal.ErrLocked) {
		return fmt.Errorf("%s is in use: stop the broker first", dir)
	}
	return err
}

func (r *Report) addError(path string, err error) {
	r.Errors = append(r.Errors, Note{path, err.Error()})
}

func (r *Report) checkOwner() {
	path, found, err := datadir.CheckOwner(vfs.ReadOnly, r.path)
	if err != nil {
		r.addError(path, err)
	} else if !found {
		r.Repairs = append(r.Repairs, Note{path, "missing: the directory gets a new id"})
	}
}

func (r *Report) checkMetadata() {
	path := datadir.MetadataPath(r.path)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		r.NotVerified = append(r.NotVerified, Note{path, "does not exist: check metadata.log.dir too"})
		return
	}
	// Relate works without the metadata, and raft.Check reports why it cannot be read.
	r.image, _ = raft.ReadImage(path)
	damage, err := raft.Check(path)
	if err != nil {
		r.addError(path, fmt.Errorf("not verified: %w", err))
	}
	for _, d := range damage {
		if d.Offset >= 0 {
			d.Reason = fmt.Sprintf("at byte %d: %s", d.Offset, d.Reason)
		}
		if d.Redundant {
			r.Repairs = append(r.Repairs, Note{d.Path, d.Reason + ": other files have the same metadata"})
		} else {
			r.Errors = append(r.Errors, Note{d.Path, d.Reason + `; see "Damaged metadata" in docs/operate/damage.md`})
		}
	}
}

func (r *Report) checkLogs(progress func(done, total int64)) {
	checked, err := wal.Check(r.path, progress)
	if err != nil {
		r.addError(r.path, fmt.Errorf("no log was verified: %w", err))
		return
	}
	repairs := checked.Repairs
	for _, l := range checked.Logs {
		if !direntry.IsLog(l.Name) && errors.Is(l.Err, fs.ErrPermission) {
			continue // such as lost+found
		}
		r.Logs++
		r.Bytes += l.Size
		r.names = append(r.names, l.Name)
		r.Damaged = append(r.Damaged, rangesOf(l.Name, l.Damage)...)
		repairs = append(repairs, l.Repairs...)
		for _, cut := range l.CutTails {
			r.addKept(cut.Path, kindCutTail)
		}
		if l.Err != nil {
			r.addError(filepath.Join(r.path, l.Name), fmt.Errorf("not verified: %w", l.Err))
		}
	}
	for _, repair := range repairs {
		r.Repairs = append(r.Repairs, Note{repair.Path, repair.Action})
	}
}

func (r *Report) listUnverified() {
	if r.path != r.Directory {
		r.NotVerified = append(r.NotVerified, Note{r.Directory, "any files of Apache Kafka"})
	}
	for _, n := range unverified {
		n.Path = filepath.Join(r.path, n.Path)
		info, err := os.Stat(n.Path)
		if !errors.Is(err, fs.ErrNotExist) && (err != nil || direntry.KindOf(fs.FileInfoToDirEntry(info)) != direntry.Foreign) {
			r.NotVerified = append(r.NotVerified, n)
		}
	}
}
