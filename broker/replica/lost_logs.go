package replica

import (
	"slices"

	"weir/broker/partition"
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
// the deletion of its topic.
func (d *dir) isAbandoned(img *controller.Image, id partition.ID, name string) bool {
	losses, p := img.Losses(controller.PartitionID(id)), img.Partition(id.Topic, id.Partition)
	if len(losses) == 0 || p != nil && slices.Contains(p.Directories, d.ID) {
		return false
	}
	l := FoundLog{Name: name}
	if l.measure(d.store, new([]byte)) != nil || l.End == 0 {
		return false // nothing proves its age
	}
	return slices.ContainsFunc(losses, func(e controller.RecoveredEnd) bool {
		if e.Loss.Partly && e.End < 0 { // the elected replica may not have reported its directory yet
			return l.LastEpoch < e.Epoch && (p == nil || !p.CountsAsComplete(d.m.cfg.NodeID))
		}
		return l.LastEpoch < e.Epoch && (!e.Loss.Partly || l.End > e.End)
	})
}
