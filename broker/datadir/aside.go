package datadir

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/broker/internal/cluster/lineage"
	"weir/config"
	"weir/controller"
	"weir/internal/sys/direntry"
	"weir/wal/vfs"
)

// A node that leaves its cluster moves its files to set-aside/TIME-CLUSTER in each of its directories. That is a
// complete directory of a stopped node. Invariants:
//
//  1. A cluster's files are only renamed.
//  2. The plan is durable before the first rename, and the node uses none of its directories until it is carried out.
//     So it never runs with a part of a cluster's files, or with the files of two.
//  3. A directory's files are never set aside under the name of another cluster than that of its stamp.
const (
	asideName = direntry.SetAside
	planName  = "unfinished.json" // below asideName in metadata.log.dir
)

// asidePlan has names below asideName.
type asidePlan struct {
	To   string // gets the current files; "" when it has them
	From string // has the files that take their place; "" for none
	// Except replaces To for the directories of other clusters. With "", a directory stays as it is.
	Except map[string]string `json:",omitempty"`
	// KeepsOwner leaves meta.properties in place.
	KeepsOwner bool `json:",omitempty"`
}

func (p asidePlan) stays(dir string) bool {
	to, ok := p.Except[dir]
	return ok && to == ""
}

// Aside is the data that a node has set aside.
type Aside struct {
	FS       vfs.FS
	Settings *config.Static
}

func (a Aside) dirs() (all []string) {
	for _, dir := range append([]string{a.Settings.MetadataLogDir()}, a.Settings.LogDirs()...) {
		if dir = filepath.Clean(dir); !slices.Contains(all, dir) {
			all = append(all, dir)
		}
	}
	return all
}

func (a Aside) planPath() string { return filepath.Join(a.dirs()[0], asideName, planName) }

// List returns the directories with such data, oldest first within each data directory.
func (a Aside) List() (paths []string, err error) {
	for _, dir := range a.dirs() {
		entries, failed := a.FS.ReadDir(filepath.Join(dir, asideName))
		if !errors.Is(failed, fs.ErrNotExist) {
			err = errors.Join(err, failed)
		}
		for _, e := range entries {
			if e.IsDir() {
				paths = append(paths, filepath.Join(dir, asideName, e.Name()))
			}
		}
	}
	return paths, err
}

// Latest returns the name under which the node has last set aside the cluster with a key, or "".
func (a Aside) Latest(key string) (name string, err error) { return a.latestIn(a.dirs()[0], key) }

func (a Aside) latestIn(top, key string) (name string, err error) {
	dir := filepath.Join(top, asideName)
	entries, err := a.FS.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	for _, e := range entries {
		if e.Type().IsRegular() || !strings.HasSuffix(e.Name(), "-"+key) {
			continue
		}
		if ok, err := a.hasData(top, filepath.Join(dir, e.Name())); err != nil {
			return "", err
		} else if ok {
			name = e.Name()
		}
	}
	return name, nil
}

// hasData is false for a directory that the node only claimed before it left the cluster.
func (a Aside) hasData(top, kept string) (bool, error) {
	if top == a.dirs()[0] {
		return HoldsMetadata(a.FS, kept), nil
	}
	entries, err := a.FS.ReadDir(kept)
	return len(readStamps(a.FS, []string{kept})) > 0 ||
		slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return direntry.IsLog(e.Name()) }), err
}

// IsClaimedByOther reports whether a directory's meta.properties names another cluster than the one with an id.
func (a Aside) IsClaimedByOther(id string) bool {
	return id != "" && slices.ContainsFunc(a.dirs(), func(dir string) bool {
		o, ok, _ := readOwner(a.FS, dir) // any error: opening the directory reports it
		return ok && !lineage.IsSameCluster(o.ClusterID, id)
	})
}

// Exchange sets aside the files of the cluster with the key from, and returns their path in metadata.log.dir. If the
// node has files of the cluster with the key to, it takes the latest back. A directory that belongs to that cluster
// already stays as it is. The directories must be closed.
func (a Aside) Exchange(from, to string, now time.Time) (path string, tookBack bool, err error) {
	found := readStamps(a.FS, a.dirs())
	if err := found.check(); err != nil {
		return "", false, err
	}
	prefix, err := a.unusedPrefix(now)
	if err != nil {
		return "", false, err
	}
	plan := asidePlan{To: prefix + from, Except: map[string]string{}}
	// The caller knows the cluster from the metadata, which outranks the stamp beside it and all equal ones.
	if len(found) > 0 && found[0].dir != a.dirs()[0] {
		for _, s := range found {
			if plan.Except[s.dir] = prefix + s.Key(); s.Key() == to {
				plan.Except[s.dir] = ""
			}
		}
	}
	if plan.From, err = a.Latest(to); err != nil {
		return "", false, err
	}
	return filepath.Join(a.dirs()[0], asideName, plan.To), plan.From != "", a.begin(plan)
}

// Reunite handles the return of a directory that was missing when the node left the directory's cluster. If all other
// directories have set that cluster aside, and lost.data.policy is continue, they take it back. Reunite then returns
// where the first of them has set its files aside, and otherwise "". The directories must be closed.
func (a Aside) Reunite(now time.Time) (path string, err error) {
	found := readStamps(a.FS, a.dirs())
	clusters := found.clusters()
	if len(clusters) != 2 || len(found) < len(a.dirs()) ||
		controller.NewImage().LostDataPolicy(a.Settings) != controller.ContinueWithoutData {
		return "", nil
	}
	prefix, err := a.unusedPrefix(now)
	if err != nil {
		return "", err
	}
	var plans []asidePlan
	for i, target := range clusters {
		plan := asidePlan{To: prefix + clusters[1-i].Key(), Except: map[string]string{}}
		var kept []string
		for _, s := range found {
			if s.Origin == target.Origin {
				plan.Except[s.dir] = ""
			} else if plan.From, err = a.latestIn(s.dir, target.Key()); err != nil {
				return "", err
			} else {
				kept = append(kept, plan.From)
			}
		}
		if plan.From != "" && len(slices.Compact(kept)) == 1 {
			plans, path = append(plans, plan), filepath.Join(clusters[1-i].dir, asideName, plan.To)
		}
	}
	if len(plans) != 1 { // if either cluster could be completed, the operator must choose
		return "", nil
	}
	return path, a.begin(plans[0])
}

// unusedPrefix returns the TIME- for new names below asideName.
func (a Aside) unusedPrefix(now time.Time) (string, error) {
	earlier, err := a.List()
	for ; ; now = now.Add(time.Second) {
		prefix := now.UTC().Format("20060102T150405Z-")
		if !slices.ContainsFunc(earlier, func(p string) bool { return strings.HasPrefix(filepath.Base(p), prefix) }) {
			return prefix, err
		}
	}
}

func (a Aside) begin(plan asidePlan) error {
	return a.locked(func() error {
		if err := a.savePlan(plan); err != nil {
			return err
		}
		return a.carryOut()
	})
}

// Finish completes an Exchange or Reunite that was interrupted.
func (a Aside) Finish() error {
	if _, err := a.FS.Stat(a.planPath()); err != nil {
		// any error: Inspect reports one of metadata.log.dir itself
		if _, failed := a.FS.Stat(filepath.Dir(a.planPath())); failed != nil || errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	return a.locked(a.carryOut)
}

func (a Aside) locked(change func() error) error {
	for _, dir := range a.dirs() {
		if err := a.FS.MkdirAll(filepath.Join(dir, asideName), 0o755); err != nil {
			return err
		}
		lock, err := a.FS.Lock(filepath.Join(dir, direntry.Lock))
		if err != nil {
			return err
		}
		defer lock.Close()
		if err := a.FS.SyncDir(dir); err != nil {
			return err
		}
	}
	return change()
}

func (a Aside) savePlan(plan asidePlan) error {
	text, err := json.Marshal(plan)
	if err != nil {
		return err
	}
	return vfs.ReplaceFile(a.FS, a.planPath(), text, 0o644)
}

func (a Aside) carryOut() error {
	var plan asidePlan
	text, err := vfs.ReadFile(a.FS, a.planPath())
	if err == nil {
		err = json.Unmarshal(text, &plan)
	}
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", a.planPath(), err)
	}
	moving := slices.DeleteFunc(a.dirs(), plan.stays)
	if plan.To != "" {
		for _, dir := range moving {
			if err := a.moveFiles(dir, filepath.Join(dir, asideName, cmp.Or(plan.Except[dir], plan.To)), dir, plan.KeepsOwner); err != nil {
				return err
			}
		}
	}
	if plan.From != "" {
		if err := a.savePlan(asidePlan{From: plan.From, Except: plan.Except}); err != nil {
			return err
		}
		for _, dir := range moving {
			kept := filepath.Join(dir, asideName, plan.From)
			if err := a.moveFiles(kept, dir, dir, false); err != nil {
				return err
			}
			_ = a.FS.Remove(kept) // it stays if it has other files
		}
	}
	return errors.Join(a.FS.Remove(a.planPath()), a.FS.SyncDir(filepath.Dir(a.planPath())))
}

// moveFiles durably moves a cluster's files within the data directory top.
func (a Aside) moveFiles(from, to, top string, keepsOwner bool) error {
	if err := errors.Join(a.FS.MkdirAll(from, 0o755), a.FS.MkdirAll(to, 0o755), a.FS.SyncDir(filepath.Join(top, asideName))); err != nil {
		return err
	}
	entries, err := a.FS.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !direntry.KindOf(e).BelongsToCluster() || keepsOwner && e.Name() == ownerName {
			continue
		}
		source, target := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		switch _, err = a.FS.Stat(target); {
		case err == nil && e.Name() == ownerName && from == top:
			err = a.FS.Remove(source) // after an interruption, a start script has formatted top again
		case err == nil && e.IsDir():
			err = a.resumeMove(source, target)
		case err == nil || errors.Is(err, fs.ErrNotExist):
			err = vfs.Move(a.FS, source, target)
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(a.FS.SyncDir(to), a.FS.SyncDir(from))
}

// resumeMove completes a vfs.Move that was interrupted while it moved a directory's entries one by one.
func (a Aside) resumeMove(from, to string) error {
	entries, err := a.FS.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		source, target := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		switch _, err = a.FS.Stat(target); {
		case errors.Is(err, fs.ErrNotExist):
			err = vfs.Move(a.FS, source, target)
		case err == nil && e.IsDir():
			err = a.resumeMove(source, target)
		case err == nil:
			err = fmt.Errorf("cannot move %s: %s exists", source, target)
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(a.FS.SyncDir(to), a.FS.Remove(from))
}

// IsBesideKafka reports whether the node's files are in subdirectories of Kafka's directories, which Aside cannot move.
func (d *Dirs) IsBesideKafka() bool {
	return slices.ContainsFunc(d.all, func(x *dir) bool { return x.path != x.top })
}
