package node

import (
	"errors"
	"path/filepath"
	"slices"
	"time"

	"weir/broker/datadir"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/sys/direntry"
	"weir/internal/sys/steady"
	"weir/wal"
)

// setAsideData is what a node keeps of the clusters that it has left.
type setAsideData struct {
	paths []string
	bytes *int64 // nil if unknown
}

// reportLostData logs the policy and the data that is set aside. It keeps cl.setAside current in the background,
// because a report must not wait for a disk. Data is set aside only between runs, so during one it can only shrink.
func (cl *cluster) reportLostData() {
	policy, meaning := cl.raft.Image().LostDataPolicy(cl.settings), "if nodes lose their data, the cluster waits for an operator"
	if cl.settings.String("lost.data.policy") == string(controller.ContinueWithoutData) {
		meaning = "if nodes lose their data, the cluster continues without it, even if a volume is merely not mounted"
	} else if policy == controller.ContinueWithoutData {
		meaning = "by default, the cluster continues without a container's own files, a tmpfs or an anonymous volume"
	}
	// A single broker with the default policy has no other node to wait for.
	if policy == controller.ContinueWithoutData || cl.settings.IsSet("lost.data.policy") || len(cl.raft.Servers()) > 1 {
		cl.log.Info("lost.data.policy=" + string(policy) + ": " + meaning)
	}
	aside := cl.storage.aside()
	list := listUsedData(aside)
	paths, err := list() // an unreadable directory is reported as offline
	if len(paths) == 0 {
		cl.setAside.Store(measureSetAside(aside, nil, err))
		return
	}
	cl.log.Warn("this node keeps data of an earlier cluster; to get it back or free its space, see docs/operate/lost-data.md", "paths", paths)
	cl.setAside.Store(&setAsideData{paths: paths})
	cl.tasks.start(func() {
		const interval, roundsPerWalk = 5 * time.Second, 12 // a walk stats every file
		for round := 0; ; round++ {
			paths, err := list()
			if round%roundsPerWalk == 0 || !slices.Equal(paths, cl.setAside.Load().paths) {
				cl.setAside.Store(measureSetAside(aside, paths, err))
			}
			if last := cl.setAside.Load(); len(last.paths) == 0 && last.bytes != nil || steady.Sleep(cl.ctx, steady.Align(interval)) != nil {
				return
			}
		}
	})
}

// listUsedData returns aside.List without the clusters that had no topics, ACLs or users, such as those that a recreated
// voter bootstraps before it meets the other nodes. Nobody needs to be warned of their few kilobytes.
func listUsedData(aside datadir.Aside) func() ([]string, error) {
	unused := map[string]bool{}
	paths, _ := aside.List() // the result returns the error
	for _, path := range paths {
		// Any error: unreadable is not unused. Only the path in metadata.log.dir has metadata.
		if stored, err := raft.ReadCopy(filepath.Join(path, direntry.Metadata), true); err == nil && !stored.Rejoining {
			if img, err := stored.Image(); err == nil && img.ClusterID != "" && img.IsUnused() {
				unused[filepath.Base(path)] = true
			}
		}
	}
	return func() ([]string, error) {
		paths, err := aside.List()
		return slices.DeleteFunc(paths, func(path string) bool { return unused[filepath.Base(path)] }), err
	}
}

// measureSetAside takes the results of aside.List. An unreadable directory neither hides the others' bytes, nor counts as empty.
func measureSetAside(aside datadir.Aside, paths []string, err error) *setAsideData {
	var total int64
	for _, path := range paths {
		size, failed := wal.TreeSize(aside.FS, path)
		total, err = total+size, errors.Join(err, failed)
	}
	if err != nil && total == 0 {
		return &setAsideData{paths: paths}
	}
	return &setAsideData{paths, &total}
}
