package replica

import (
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/controller"
)

// This file has the broker's side of controller/elect_emptied.go.

// displacedLogs returns the reports for the displaced replicas among ids, and the other ids. A log with records in any
// directory is not missing, because that directory may merely have lost its meta.properties.
func (m *Manager) displacedLogs(ids []controller.PartitionID) (reports []controller.LogLength, rest []controller.PartitionID) {
	img := m.image.Load()
	for _, id := range ids {
		p := img.Partition(id.Topic, id.Partition)
		if p == nil || !img.IsDisplaced(p, m.cfg.NodeID) {
			rest = append(rest, id)
			continue
		}
		name := logName(img.TopicByID(id.Topic).Name, partition.ID(id))
		dirs := slices.DeleteFunc(slices.Clone(m.dirs), func(d *dir) bool { return !d.mayHaveRecords(name) })
		switch l := (FoundLog{Name: name}); {
		case len(dirs) == 0:
			reports = append(reports, controller.MissingLog(id, p.LeaderEpoch))
		case len(dirs) == 1 && dirs[0].isUsable() && l.measure(dirs[0].store, new([]byte)) == nil && l.Damaged == 0:
			reports = append(reports, controller.LogLength{PartitionID: id, LeaderEpoch: p.LeaderEpoch, LastEpoch: l.LastEpoch, End: l.End})
		}
	}
	return reports, rest
}

func (d *dir) mayHaveRecords(name string) bool {
	if !d.isUsable() {
		return true
	}
	if has, _ := d.findLog(name); !has && len(d.m.dirs) > 1 {
		return false
	}
	// The checkpointed size is out of date after a crash. A log without local records may have remote ones.
	log, err := d.store.Log(name)
	return err != nil || log.Load() != nil || log.End() > 0
}

// isAbandoned reports whether a log has returned with records that its partition has continued without. Their offsets
// are reused, so the log must not lead. Nor may it follow, because truncated records expire. It also outlives
// the deletion of its topic. But if the only replica's replacement is missing in turn, the log is all that is left.
func (d *dir) isAbandoned(img *controller.Image, id partition.ID, name string) bool {
	ends, p := img.Recovered(controller.PartitionID(id)).Ends, img.Partition(id.Topic, id.Partition)
	if len(ends) == 0 || p != nil && slices.Contains(p.Directories, d.ID) || img.AwaitsReturn(controller.PartitionID(id), d.m.cfg.NodeID) {
		return false
	}
	l := FoundLog{Name: name}
	if l.measure(d.store, new([]byte)) != nil || l.End == 0 {
		return false // nothing proves its age
	}
	return slices.ContainsFunc(ends, func(e controller.RecoveredEnd) bool {
		switch {
		case l.LastEpoch >= e.Epoch:
			return false
		case !e.IsLoss(): // a recovery has not seen this directory
			return p != nil && e.End >= 0 && l.End > e.End
		case e.Loss.Partly && e.End < 0: // the elected replica may not have reported its directory yet
			return p == nil || !p.CountsAsComplete(d.m.cfg.NodeID)
		}
		return !e.Loss.Partly || l.End > e.End
	})
}
