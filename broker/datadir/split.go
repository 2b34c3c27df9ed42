package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"

	"weir/broker/internal/remote/kafkadata/directory"
	"weir/config"
	"weir/internal/sys/direntry"
	"weir/internal/sys/syserr"
	"weir/internal/sys/workdir"
	"weir/wal/vfs"
)

// Releases up to 994f6aca split a directory such as ../data if the working directory was a symbolic link. The
// partitions and the metadata log went to a twin beside the link, and everything else to the directory itself, with empty
// files for the metadata log. Invariants of joining them:
//
//  1. A twin has logs but no meta.properties, so it is no other node's directory.
//  2. No log is replaced. If both directories have some, only the user can choose.
//  3. While the twin has joiningName, the entries that it still has replace those of the directory. So an
//     interrupted start continues, and the node does not run before the end.

// joiningName is a directory in the twin. It receives the entries that were copied to another file system.
const joiningName = ".weir_joining"

// metadataLog is the only part of the metadata that a twin has.
var metadataLog = filepath.Join(metadataName, "log")

// JoinSplit moves the data of each directory's twin, if it has one, into the directory.
func JoinSplit(fsys vfs.FS, s *config.Static, log *slog.Logger) error {
	for _, path := range (Aside{Settings: s}).dirs() {
		if !workdir.Leaves(path) {
			continue
		}
		if ours := directory.FindOurs(fsys, path); ours != "" {
			path = ours
		}
		if _, isClaimed, _ := readOwner(fsys, path); !isClaimed { // any error: Inspect reports it
			continue
		}
		if err := joinTwin(fsys, path, log); err != nil {
			return err
		}
	}
	return nil
}

func joinTwin(fsys vfs.FS, path string, log *slog.Logger) error {
	dir, err := workdir.Abs(path)
	if err != nil {
		return err
	}
	for i, wd := range workingDirectoryNames(fsys) {
		twin := filepath.Join(wd, path)
		_, isClaimed, err := readOwner(fsys, twin)
		if isClaimed || err != nil {
			continue
		}
		_, err = fsys.Stat(filepath.Join(twin, joiningName))
		switch isJoining, isInUse := err == nil, i == 0; {
		case isJoining:
		case !hasLogs(fsys, twin):
			continue
		case hasLogs(fsys, dir) && isInUse:
			return fmt.Errorf("both %s and %s have logs, because an earlier release took %s for either, depending on a "+
				"symbolic link to the working directory: to continue with the first, move the second elsewhere. To continue with the "+
				"second, move the first one's partition directories and %s elsewhere", dir, twin, path, metadataLog)
		case hasLogs(fsys, dir):
			log.Warn("ignoring the logs that an earlier release has stored beside a link to the working directory, because the "+
				"data directory has its own", "ignored", twin, "dir", dir)
			continue
		}
		if err := moveTwin(fsys, twin, dir); err != nil {
			return fmt.Errorf("cannot move the logs that an earlier release has stored in %s to %s, which has the rest of the "+
				"data: %w; correct that, and start again", twin, dir, err)
		}
		for _, name := range []string{metadataName, direntry.Lock, ""} {
			_ = fsys.Remove(filepath.Join(twin, name)) // a directory with other files stays
		}
		log.Info("moved the logs that an earlier release has stored beside a link to the working directory", "from", twin, "to", dir)
		return nil
	}
	return nil
}

// workingDirectoryNames returns $PWD, and then the names through the links in the directories above the real one. A node
// that was started through such a link can now be started by its real path.
func workingDirectoryNames(fsys vfs.FS) []string {
	used, _ := os.Getwd() // the caller has resolved it
	wd, _ := workdir.Real()
	names := []string{used}
	for dir := wd; dir != filepath.Dir(dir); {
		dir = filepath.Dir(dir)
		entries, _ := fsys.ReadDir(dir) // any error: $PWD remains
		for _, e := range entries {
			if e.Type() != fs.ModeSymlink {
				continue
			}
			link := filepath.Join(dir, e.Name())
			if target, err := filepath.EvalSymlinks(link); err == nil {
				if below, err := filepath.Rel(target, wd); err == nil && filepath.IsLocal(below) {
					names = append(names, filepath.Join(link, below))
				}
			}
		}
	}
	return names
}

// hasLogs reports whether a directory has partitions or metadata, or may have them.
func hasLogs(fsys vfs.FS, dir string) bool {
	entries, _ := fsys.ReadDir(dir) // any error: reading the metadata log fails too
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return direntry.IsLog(e.Name()) }) {
		return true
	}
	segments, err := fsys.ReadDir(filepath.Join(dir, metadataLog))
	return err != nil && !errors.Is(err, fs.ErrNotExist) || slices.ContainsFunc(segments, func(e fs.DirEntry) bool {
		info, err := e.Info()
		return err != nil || info.Size() > 0
	})
}

// moveTwin moves the cluster's entries, and leaves the user's own.
func moveTwin(fsys vfs.FS, twin, dir string) error {
	for _, path := range []string{twin, dir} {
		lock, err := fsys.Lock(filepath.Join(path, direntry.Lock))
		if err != nil {
			return err
		}
		defer lock.Close()
	}
	joining := filepath.Join(twin, joiningName)
	if err := errors.Join(fsys.MkdirAll(joining, vfs.PrivateDir), fsys.SyncDir(twin)); err != nil {
		return err
	}
	entries, err := fsys.ReadDir(twin)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := e.Name()
		if name == metadataName {
			name = metadataLog
		}
		if direntry.KindOf(e).BelongsToCluster() {
			if err := moveEntry(fsys, filepath.Join(twin, name), filepath.Join(dir, name), joining); err != nil {
				return err
			}
		}
	}
	return errors.Join(fsys.RemoveAll(joining), fsys.SyncDir(twin))
}

// moveEntry replaces to. from exists until to is complete.
func moveEntry(fsys vfs.FS, from, to, joining string) error {
	if _, err := fsys.Stat(from); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := errors.Join(fsys.RemoveAll(to), fsys.MkdirAll(filepath.Dir(to), vfs.PrivateDir)); err != nil {
		return err
	}
	err := fsys.Rename(from, to)
	if syserr.IsCrossDevice(err) {
		if err = errors.Join(copyTree(fsys, from, to), fsys.SyncDir(filepath.Dir(to))); err == nil {
			err = fsys.Rename(from, filepath.Join(joining, filepath.Base(from)))
		}
	}
	return errors.Join(err, fsys.SyncDir(filepath.Dir(to)), fsys.SyncDir(filepath.Dir(from)))
}

// copyTree copies a file or a directory durably.
func copyTree(fsys vfs.FS, from, to string) error {
	info, err := fsys.Stat(from)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return copyFile(fsys, from, to, info.Mode().Perm())
	}
	entries, err := fsys.ReadDir(from)
	if err = errors.Join(err, fsys.MkdirAll(to, info.Mode().Perm())); err != nil {
		return err
	}
	for _, e := range entries {
		if err := copyTree(fsys, filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return fsys.SyncDir(to)
}

func copyFile(fsys vfs.FS, from, to string, perm fs.FileMode) error {
	in, err := fsys.OpenFile(from, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := fsys.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, io.NewSectionReader(in, 0, math.MaxInt64))
	return errors.Join(err, out.Sync(), out.Close())
}
