package node

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/remote/tier"
	"weir/controller"
)

const restoreConfig = "remote.restore.cluster"

// needsRestore reports whether the configs specify a lost cluster, and the first start is not complete.
func (st *storage) needsRestore() (bool, error) {
	if st.settings.String(restoreConfig) == "" {
		return false, nil
	}
	unfinished, err := st.dirs.ResetUnfinished()
	return unfinished || !st.dirs.HasMetadata(), err
}

// restored is the source of a broker that reads the topics of a lost cluster from the bucket. That cluster
// may still run, so nothing of it is changed.
type restored struct {
	stateSource
	store  *tier.Store
	topics *controller.BranchRequest
}

func (r *restored) open(s *startup) (err error) {
	cluster := s.settings.String(restoreConfig)
	store, isTiered := s.storage.bucket()
	if !isTiered {
		return fmt.Errorf("%s=%s: set remote.log.storage.system.enable=true, and specify the bucket", restoreConfig, cluster)
	}
	r.store = store
	if r.topics, err = store.Restore(cluster); err != nil {
		return fmt.Errorf("%s: %w", restoreConfig, err)
	}
	s.log.Info("restoring the topics of another cluster from tiered storage", "cluster", cluster, "topics", len(r.topics.Branched))
	s.restartTimeout()
	if err := s.planTopics(restoreConfig + ": the first broker must start alone; others can join it later"); err != nil {
		return err
	}
	return r.stateSource.open(s)
}

func (r *restored) beginReset() (requests []kmsg.Request, end func(), err error) {
	requests, end, err = r.stateSource.beginReset()
	return append(requests, r.topics), end, err
}

// complete tells the bucket which topics this cluster shows of the lost one, before clients can delete a topic.
// A store that only allows reads is enough to show the records.
func (r *restored) complete(ctx context.Context, cl *cluster) error {
	if err := r.store.SaveRestored(cl.raft.Image()); err != nil {
		cl.log.Error("the manifests of the restored topics are not in tiered storage yet", "error", err)
	}
	return r.stateSource.complete(ctx, cl)
}
