package dircheck

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/broker/datadir"
	"weir/broker/internal/remote/kafkadata/directory"
	"weir/broker/internal/replication/replica"
	"weir/internal/sys/direntry"
	"weir/protocol"
	"weir/wal"
	"weir/wal/vfs"
)

// This file has the changes other than GiveUp. Each takes the reports of a broker's directories, and
// adds to their Changes and Errors. If it returns an error, or with dryRun, it changes nothing.

// Resync keeps the logs of replicated partitions as stray logs, so that the broker copies them again.
// partitions are given as TOPIC-PARTITION.
func Resync(reports []*Report, partitions []string, dryRun bool) error {
	chosen := map[*Report][]string{}
	for _, partition := range slices.Compact(slices.Sorted(slices.Values(partitions))) {
		r, name, err := findReplica(reports, partition)
		if err != nil {
			return fmt.Errorf("cannot resync %s: %w", partition, err)
		}
		chosen[r] = append(chosen[r], name)
	}
	for r, names := range chosen {
		for _, name := range names {
			r.change(filepath.Join(r.path, name), "would be kept as a stray log", dryRun, func() (string, error) { return r.resync(name) })
		}
	}
	return nil
}

// findReplica returns the log of a partition that has other replicas.
func findReplica(reports []*Report, partition string) (in *Report, name string, err error) {
	err = errors.New("the directories have no log of it; specify TOPIC-PARTITION, and all of log.dirs")
	if p, ok := directory.ParsePartition(partition); ok && slices.ContainsFunc(reports, func(r *Report) bool {
		return r.image != nil && r.image.Topic(p.Topic).Partition(p.Index) != nil
	}) {
		err = errors.New("there is nothing to replace: the directories have no log of it, which is normal for an empty " +
			"partition; if the broker has other log.dirs, specify them too")
	}
	for _, r := range reports {
		for _, log := range r.names {
			if _, failed := os.Stat(filepath.Join(r.path, log)); errors.Is(failed, fs.ErrNotExist) || !strings.HasPrefix(log, partition+".") {
				continue
			}
			if replica.IsUnfinishedCopy(log) {
				return nil, "", errors.New("it has an unfinished copy: start the broker, and let it finish or cancel the move")
			}
			d := Range{Log: logOf(log)}
			for _, other := range reports {
				if other.image != nil {
					d.readMetadata(other.image)
				}
			}
			switch {
			case d.partitionName() != partition:
			case d.Replicas == 0:
				err = errors.New("no metadata shows that it has other replicas: specify metadata.log.dir too")
			case d.Replicas == 1:
				err = errors.New("it has no other replica")
			case in != nil:
				return nil, "", fmt.Errorf("both %s and %s have it: specify the directories of one broker", in.Directory, r.Directory)
			default:
				in, name = r, log
			}
		}
	}
	if in == nil {
		return nil, "", err
	}
	return in, name, nil
}

func (r *Report) resync(name string) (string, error) {
	dir, err := wal.OpenDir(r.path, wal.Options{ReserveBytes: -1, CutTailRetention: -1})
	if err != nil {
		return "", err
	}
	path, err := dir.SetAsideForResync(name)
	if err == nil {
		r.Damaged = slices.DeleteFunc(r.Damaged, func(d Range) bool { return d.Name == name })
	}
	return "kept as the stray log " + filepath.Base(path) + "; the broker copies the partition again", errors.Join(err, dir.Close())
}

// RemoveStrays deletes stray logs and quarantined metadata, or only the stray logs of some partitions,
// and no other kept data.
func RemoveStrays(reports []*Report, partitions []string, dryRun bool) error {
	for _, r := range reports {
		if r.keepsStrayLogs {
			return fmt.Errorf("nothing is removed, because %s has an unreadable stray log, or an unfinished move: run the "+
				"command as the broker's user, or start the broker once", r.Directory)
		}
		if (len(r.Damaged) > 0 || slices.ContainsFunc(r.Errors, r.mayBeDamage)) && len(partitions) == 0 {
			return fmt.Errorf("nothing is removed, because stray logs and quarantined metadata may have what is damaged in %s: repair that "+
				"first, or select stray logs with --partition", r.Directory)
		}
	}
	for _, r := range reports {
		r.Strays = slices.DeleteFunc(r.Strays, func(s Stray) bool {
			log := logOf(strings.TrimSuffix(filepath.Base(s.Path), filepath.Ext(s.Path)))
			isLog := s.Kind == kindStrayLog && (len(partitions) == 0 || slices.Contains(partitions, log.partitionName()))
			if !isLog && (s.Kind != kindQuarantined || len(partitions) > 0) {
				return false
			}
			return r.change(s.Path, "would be removed", dryRun, r.locked(func() (string, error) {
				return "removed", os.RemoveAll(s.Path)
			}))
		})
	}
	return nil
}

// SetDirectoryID gives a directory the id under which the metadata knows its logs.
func SetDirectoryID(reports []*Report, text string, dryRun bool) error {
	id, err := protocol.ParseUUID(text)
	if err != nil || [8]byte(id[:]) == [8]byte{} { // the lowest ids are reserved
		return fmt.Errorf("%q is not a directory id: use the one in the broker's error message", text)
	}
	if len(reports) != 1 {
		return errors.New("--set-directory-id needs exactly one directory, because each has its own id")
	}
	r := reports[0]
	r.change(r.path, "would get directory.id "+text, dryRun, r.locked(func() (string, error) {
		previous, err := datadir.SetDirectoryID(vfs.OS, r.path, id)
		return fmt.Sprintf("directory.id was %s, and is now %s", previous, id), err
	}))
	return nil
}

// change records what apply has done to a path, or with dryRun the plan. It reports whether apply has
// succeeded.
func (r *Report) change(path, plan string, dryRun bool, apply func() (string, error)) bool {
	text, err := plan, datadir.RequireSameUser(vfs.OS, r.path)
	if err == nil && !dryRun {
		text, err = apply()
	}
	if err != nil {
		r.addError(path, explainLock(r.Directory, err))
		return false
	}
	r.Changes = append(r.Changes, Note{path, text})
	return !dryRun
}

// locked returns apply with the directory's lock, because a broker may have started since Check.
func (r *Report) locked(apply func() (string, error)) func() (string, error) {
	return func() (string, error) {
		lock, err := vfs.OS.Lock(filepath.Join(r.path, direntry.Lock))
		if err != nil {
			return "", err
		}
		defer lock.Close()
		return apply()
	}
}
