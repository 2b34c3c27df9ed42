package broker

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"weir/broker/replica"
	"weir/controller"
	"weir/internal/nodehealth"
	"weir/wal/vfs"
)

// watchDisks creates b.disks, and returns the log directories with theirs.
func (b *Broker) watchDisks() []replica.DirConfig {
	watch := func(path string) *nodehealth.Disk {
		if b.disks.Of(path) == nil {
			b.disks = append(b.disks, nodehealth.NewDisk(nodehealth.DiskConfig{
				Path:    path,
				FS:      probeFS{b.cfg.FS},
				Timeout: b.settings.Duration("disk.hang.timeout.ms"),
				Changed: b.placements.Wake,
				Log:     b.log,
			}))
		}
		return b.disks.Of(path)
	}
	dirs := b.dirs.Logs()
	for i := range dirs {
		dirs[i].Disk = watch(dirs[i].Path)
	}
	watch(b.dirs.MetadataDir())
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
func (b *Broker) sickness() controller.Sickness {
	s := controller.Sickness{Slow: b.disks.Slow(), Damaged: b.replicas.Damaged()}
	s.Damaged = s.Damaged[:min(len(s.Damaged), maxReportedDamage)]
	for _, d := range b.dirs.Logs() {
		switch b.disks.Of(d.Path).State() {
		case nodehealth.Hung:
			s.Hung = append(s.Hung, d.ID)
		case nodehealth.Full:
			s.Full = append(s.Full, d.ID)
		}
	}
	return s
}

// health returns what is wrong with this node. It does not wait for a hung disk.
func (b *Broker) health() nodehealth.Report {
	if b.replicas == nil {
		return nodehealth.Report{}
	}
	return nodehealth.Report{Dirs: b.disks.Problems(), Failed: b.replicas.FailedDirs(), Damaged: len(b.replicas.Damaged())}
}

// CheckReady returns nil if clients can produce to this broker, or the reason why they cannot. A
// node that is only a controller is ready when the cluster has an active controller.
func (b *Broker) CheckReady() error {
	select {
	case <-b.ctx.Done():
		return errors.New("the broker is shutting down")
	default:
	}
	if h := b.health(); len(h.Dirs) > 0 {
		return errors.New(h.String())
	}
	if b.outdated.Load() {
		return errors.New("the node is not receiving the cluster metadata")
	}
	if _, _, ok := b.node.Leader(); !ok {
		return errors.New("the cluster has no active controller")
	}
	if !b.settings.HasRole("broker") {
		return nil
	}
	self := b.node.Image().Broker(b.nodeID)
	switch {
	case self == nil || self.Incarnation != b.incarnation:
		return fmt.Errorf("broker %d is not registered", b.nodeID)
	case self.Fenced:
		return fmt.Errorf("broker %d is fenced", b.nodeID)
	case self.ShuttingDown:
		return errors.New("the broker is shutting down")
	}
	for _, d := range b.replicas.Dirs(false) {
		if d.Code == 0 {
			return nil
		}
	}
	return errors.New("all log directories are offline")
}

// CheckInSync returns nil if the broker is ready and all of its replicas are in sync, or the reason
// why not. After a restart of this broker, the next broker of the cluster should restart only then:
// a partition with two replicas behind may refuse producers (min.insync.replicas).
func (b *Broker) CheckInSync() error {
	if err := b.CheckReady(); err != nil {
		return err
	}
	if behind := countReplicasBehind(b.node.Image(), b.nodeID); behind > 0 {
		return fmt.Errorf("replicas of broker %d that are not in sync yet: %d", b.nodeID, behind)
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
