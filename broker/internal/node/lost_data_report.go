package node

import (
	"time"

	"weir/controller"
	"weir/internal/steady"
)

// reportLostData logs the policy and the data that is set aside. It keeps that list current in the background,
// because a status report must not wait for a disk.
func (cl *cluster) reportLostData() {
	policy, meaning := cl.raft.Image().LostDataPolicy(cl.settings), "if nodes lose their data, the cluster waits for an operator"
	if policy == controller.ContinueWithoutData {
		meaning = "if nodes lose their data, the cluster continues without it; set wait in production"
	}
	cl.log.Info("lost.data.policy=" + string(policy) + ": " + meaning)
	aside := cl.storage.aside()
	paths, _ := aside.List() // an unreadable directory is reported as offline
	if len(paths) == 0 {
		return
	}
	cl.log.Warn("this node keeps data of an earlier cluster; to get it back or free its space, see docs/lost-data.md", "paths", paths)
	cl.setAside.Store(new(paths))
	cl.tasks.start(func() {
		for len(paths) > 0 && steady.Sleep(cl.ctx, steady.Align(5*time.Second)) == nil {
			if now, err := aside.List(); err == nil {
				paths = now
				cl.setAside.Store(&now)
			}
		}
	})
}
