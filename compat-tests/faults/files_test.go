package faults

import (
	"path/filepath"
	"slices"
	"time"

	"weir/internal/testkit/workload"
)

// logNames returns the directories of the partitions that any broker has records of.
func (r *run) logNames() []string {
	var names []string
	for _, b := range r.nodes {
		found, _ := filepath.Glob(filepath.Join(b.dir, "data", "*-*.*", "wal")) // the pattern is valid
		for _, path := range found {
			names = append(names, filepath.Base(filepath.Dir(path)))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// intact waits until the files of all replicas are intact and have the same records. No client may
// write any more. The test sends no command: the brokers must find and repair damage by themselves.
func (r *run) intact() {
	r.t.Helper()
	start, names := time.Now(), r.logNames()
	if len(names) < 4*partitions {
		r.t.Fatalf("the brokers have only the logs %q", names)
	}
	dirs := map[int32][]string{}
	for _, b := range r.nodes {
		dirs[int32(b.id)] = []string{filepath.Join(b.dir, "data")}
	}
	for ; ; time.Sleep(200 * time.Millisecond) { // files can only be polled
		err := workload.CompareFiles(r.t.Context(), r.admin, dirs)
		if err == nil {
			break
		}
		if time.Since(start) > settleWithin {
			r.t.Errorf("%v after the last fault, the replicas are not intact and equal: %v", settleWithin, err)
			break
		}
	}
	r.logf("compared the files of %d partitions in %.1fs; %d batches were damaged", len(names), time.Since(start).Seconds(), r.damaged)
}
