package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"weir/controller"
	"weir/internal/sys/steady"
)

func (st *storage) view() controller.StorageView {
	return controller.StorageView{Settings: st.cfg.Settings, Present: st.dirs.Describe(), IsMounted: st.dirs.IsMounted}
}

// recordStorage stores this node's directories in the metadata before it serves, and whenever the metadata lacks them
// later. For a broker, img must have its registration.
func (cl *cluster) recordStorage(ctx context.Context, img *controller.Image) error {
	want := img.NextStorage(cl.nodeID, cl.storage.view())
	// A cluster of one directory is never without it, so its first start needs no further write.
	isAlone := len(want.Dirs) == 1 && want.Policy != controller.ContinueWithoutData && cl.settings.HasRole("broker")
	isDone := func(img *controller.Image) bool {
		stored := img.Storage(cl.nodeID)
		return stored.Equal(want) || isAlone && len(stored.Dirs) == 0 && !cl.raft.HasPeers()
	}
	// A controller that was only cut off may rejoin without any other change. This one voids controller.SilentDirNames.
	for cl.settings.IsSet(controller.LostDirsConfig) || !isDone(img) {
		err := cl.quorum.RecordStorage(ctx, want)
		if err == nil {
			break
		}
		if steady.Sleep(ctx, 50*time.Millisecond) != nil {
			return fmt.Errorf("cannot record this node's directories in the metadata: %w: %w", err, context.Cause(ctx))
		}
	}
	// The image may be old, a second node may join, or the replicas may catch up.
	cl.tasks.start(func() {
		for img := img; cl.raft.WaitImage(cl.ctx, img.Offset+1) == nil; {
			img = cl.raft.Image()
			hasMissing := len(want.MissingDirs()) > 0
			if hasMissing {
				want = img.NextStorage(cl.nodeID, cl.storage.view())
			}
			if !isDone(img) {
				_ = cl.quorum.RecordStorage(cl.ctx, want) // any error: a new controller or a later change brings another image
			} else if !hasMissing || slices.ContainsFunc(want.Dirs, isUnused) { // its first use must be recorded promptly
				continue
			}
			_ = steady.Sleep(cl.ctx, time.Second) // the loop's condition notices an error
		}
	})
	return nil
}

func isUnused(d controller.NodeDir) bool { return d.Unused && !d.Missing }
