package broker

import (
	"errors"
	"fmt"
	"slices"

	"weir/controller"
	"weir/internal/nodehealth"
)

// health returns what is wrong with this node. It does no I/O, and waits for none.
func (b *Broker) health() nodehealth.Report {
	var r nodehealth.Report
	if b.replicas == nil {
		return r
	}
	for _, d := range b.replicas.Dirs(false) {
		if d.Full {
			r.Dirs = append(r.Dirs, nodehealth.Dir{Path: d.Path, State: nodehealth.Full})
		}
	}
	return r
}

// CheckReady returns nil if clients can produce to this broker, or the reason why they cannot. A
// node that is only a controller is ready when the cluster has an active controller.
func (b *Broker) CheckReady() error {
	select {
	case <-b.ctx.Done():
		return errors.New("the broker stops")
	default:
	}
	if h := b.health(); len(h.Dirs) > 0 {
		return errors.New(h.String())
	}
	if b.outdated.Load() {
		return errors.New("the node does not get the metadata of the cluster")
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
		return errors.New("the broker stops")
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
