package node

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"weir/broker/internal/replication/replica"
	"weir/controller"
	"weir/internal/report/nodehealth"
	"weir/internal/report/reach"
	"weir/internal/report/status"
	"weir/wal/vfs"
)

// watchDisks creates st.disks, and returns the log directories with theirs.
func (st *storage) watchDisks(changed func()) []replica.DirConfig {
	watch := func(path string) *nodehealth.Disk {
		if st.disks.Of(path) == nil {
			st.disks = append(st.disks, nodehealth.NewDisk(nodehealth.DiskConfig{
				Path:    path,
				FS:      probeFS{st.cfg.FS},
				Timeout: st.settings.Duration("disk.hang.timeout.ms"),
				Changed: changed,
				Log:     st.log,
			}))
		}
		return st.disks.Of(path)
	}
	dirs := st.dirs.Logs()
	for i := range dirs {
		dirs[i].Disk = watch(dirs[i].Path)
	}
	watch(st.dirs.MetadataDir())
	return dirs
}

// probeFS implements nodehealth.FS.
type probeFS struct{ vfs.FS }

func (p probeFS) Usable(dir string) (int64, error) {
	space, err := p.Statfs(dir)
	return space.Usable, err
}

func (p probeFS) OpenForWriting(name string) (nodehealth.File, error) {
	return p.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o644)
}

// maxReportedDamage limits the partitions in a heartbeat. The others follow as these are repaired.
const maxReportedDamage = 10_000

// sickness returns what the controller needs to know to let this broker step back.
func (st *storage) sickness() controller.Sickness {
	s := controller.Sickness{Slow: st.disks.Slow(), Damaged: st.replicas.Damaged(), Blocked: st.replicas.Blocked()}
	s.Damaged = s.Damaged[:min(len(s.Damaged), maxReportedDamage)]
	s.Blocked = s.Blocked[:min(len(s.Blocked), maxReportedDamage)]
	for _, d := range st.dirs.Logs() {
		switch st.disks.Of(d.Path).State() {
		case nodehealth.Hung:
			s.Hung = append(s.Hung, d.ID)
		case nodehealth.Full:
			s.Full = append(s.Full, d.ID)
		}
	}
	return s
}

// health returns what is wrong with this node. It does not wait for a hung disk.
func (st *storage) health() nodehealth.Report {
	if st.replicas == nil {
		return nodehealth.Report{}
	}
	return nodehealth.Report{Dirs: st.disks.Problems(), Failed: st.replicas.FailedDirs(), Damaged: len(st.replicas.Damaged())}
}

// unreachable returns the addresses of running nodes that this node cannot connect to.
func (cl *cluster) unreachable() []reach.Failure {
	return reach.Sorted(append(cl.prober.Report().Failures, cl.quorum.Unreachable()...))
}

// CheckReady implements broker.Broker.CheckReady.
func (n *Node) CheckReady() error { return n.checkReady(true) }

// CheckServing implements broker.Broker.CheckServing.
func (n *Node) CheckServing() error { return n.checkReady(false) }

func (n *Node) checkReady(needsController bool) error {
	select {
	case <-n.ctx.Done():
		return errors.New("the broker is shutting down")
	default:
	}
	if h := n.storage.health(); len(h.Dirs) > 0 {
		return errors.New(h.String())
	}
	if n.cluster.outdated.Load() {
		return errors.New("the node is not receiving the cluster metadata")
	}
	if _, _, ok := n.cluster.raft.Leader(); !ok && needsController {
		return errors.New("the cluster has no active controller")
	}
	if !n.settings.HasRole("broker") {
		return nil
	}
	self := n.cluster.raft.Image().Broker(n.nodeID)
	switch {
	case self == nil || self.Incarnation != n.incarnation:
		return fmt.Errorf("broker %d is not registered", n.nodeID)
	case self.Fenced:
		return fmt.Errorf("broker %d is fenced", n.nodeID)
	case self.ShuttingDown:
		return errors.New("the broker is shutting down")
	}
	for _, d := range n.storage.replicas.Dirs(false) {
		if d.Code == 0 {
			return nil
		}
	}
	return errors.New("all log directories are offline")
}

// CheckInSync implements broker.Broker.CheckInSync.
func (n *Node) CheckInSync() error {
	if err := n.CheckReady(); err != nil {
		return err
	}
	if behind := countReplicasBehind(n.cluster.raft.Image(), n.nodeID); behind > 0 {
		return fmt.Errorf("replicas of broker %d that are not in sync yet: %d", n.nodeID, behind)
	}
	return nil
}

// countReplicasBehind returns how many replicas of a broker are not in sync.
func countReplicasBehind(m *controller.Image, broker int32) int {
	behind := 0
	for topic := range m.Topics() {
		for _, p := range topic.Partitions {
			if slices.Contains(p.Replicas, broker) && !slices.Contains(p.ISR, broker) {
				behind++
			}
		}
	}
	return behind
}

// nodeReport returns what this node tells others about itself. It waits for no disk.
func (n *Node) nodeReport() status.NodeReport {
	r := status.NodeReport{Version: n.cfg.Version}
	if !n.serving.started.Load() {
		r.NotReady = "the broker is starting"
		return r
	}
	r.Health, r.Unreachable = n.storage.health(), n.cluster.unreachable()
	r.Split = n.zooKeeper.Split(len(n.cluster.raft.Image().Brokers()))
	if aside := n.cluster.setAside.Load(); aside != nil {
		r.SetAside, r.SetAsideBytes = aside.paths, aside.bytes
	}
	const maxNamed = 10
	for _, id := range n.storage.replicas.Damaged() {
		if t := n.cluster.raft.Image().TopicByID(id.Topic); t != nil && len(r.Health.FirstDamaged) < maxNamed {
			r.Health.FirstDamaged = append(r.Health.FirstDamaged, fmt.Sprintf("%s-%d", t.Name, id.Partition))
		}
	}
	if err := n.CheckReady(); err != nil {
		r.NotReady = err.Error()
	}
	return r
}
