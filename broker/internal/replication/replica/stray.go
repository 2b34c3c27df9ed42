package replica

import (
	"slices"
	"strings"

	"weir/broker/internal/replication/partition"
	"weir/controller"
)

// sortLogs compares the logs in a directory with the first complete metadata image, and adds those
// of this broker's partitions to found. It deletes a log only if the metadata proves that it is
// obsolete. A log that the metadata merely does not know, or expects elsewhere, may be the last
// copy, so it is kept as a stray log.
func (d *dir) sortLogs(img *controller.Image, found *foundLogs) {
	if d.store == nil {
		return
	}
	names, err := d.store.Names()
	if err != nil {
		d.m.log.Error("could not list the logs of a directory", "dir", d.Path, "error", err)
		return
	}
	for _, name := range names {
		current, moving := strings.CutSuffix(name, futureSuffix)
		id, ok := parseLogName(current)
		if !ok {
			continue // not a log of this broker
		}
		p := img.Partition(id.Topic, id.Partition)
		mine := p != nil && slices.Contains(p.Replicas, d.m.cfg.NodeID)
		switch {
		case d.isAbandoned(img, id, name):
			d.setAside(name, abandonedLog)
		case mine && moving:
			found.interrupted = append(found.interrupted, interruptedMove{id, current, d})
		case mine:
			d.addLog(name)
			found.idle = append(found.idle, id)
		case p != nil && d.wasMoved(id) || d.wasDeleted(id):
			d.removeObsolete(name)
		default:
			d.setAside(name, unknownLog)
		}
	}
}

// keepReplaced marks the replicas that a recovery takes from this running broker, so that they become stray logs.
// No reassignment has copied them.
func (m *Manager) keepReplaced(delta *controller.Delta) {
	for _, t := range delta.Topics {
		if t.Old == nil {
			continue
		}
		m.logNames(t.Old, func(id partition.ID, name string) {
			if p := t.Topic.Partition(id.Partition); p == nil || !slices.Contains(p.Replicas, m.cfg.NodeID) {
				m.replaced.Store(name, true)
			}
		})
	}
}

func (d *dir) wasMoved(id partition.ID) bool {
	return d.m.cfg.WasMoved == nil || d.m.cfg.WasMoved(controller.PartitionID(id))
}

func (d *dir) wasDeleted(id partition.ID) bool {
	return d.m.cfg.WasDeleted != nil && d.m.cfg.WasDeleted(id.Topic)
}

func (d *dir) removeObsolete(name string) {
	if err := d.removeReplica(name); err != nil {
		d.m.log.Error("could not remove a stray log", "log", name, "error", err)
		return
	}
	d.m.log.Info("removed a stray log", "log", name, "dir", d.Path)
}

// The warnings of setAside.
const (
	unknownLog   = "a log that is not in the metadata is kept as a stray log; if its topic was deleted, remove it with weir check --remove-strays"
	abandonedLog = "a log whose partition has continued without it (lost.data.policy) is kept as a stray log; get its " +
		"records back with weir cluster recover --adopt TOPIC, or remove it with weir check --remove-strays"
)

func (d *dir) setAside(name, warning string) {
	d.strayMu.Lock()
	defer d.strayMu.Unlock()
	d.noStrays = false
	path, err := d.store.SetAside(name)
	if err != nil {
		d.m.log.Error("could not rename a log to keep it as a stray log", "log", name,
			"dir", d.Path, "error", err)
		return
	}
	d.m.log.Warn(warning, "path", path)
}

// straySize returns the size of the stray logs, or -1 if it is unknown. It lists a directory with
// strays each time, because the operator may have removed some.
func (d *dir) straySize() (size int64) {
	if d.offline.Load() {
		return -1
	}
	d.strayMu.Lock()
	defer d.strayMu.Unlock()
	if d.noStrays {
		return 0
	}
	strays, err := d.store.Strays()
	if err != nil {
		return -1
	}
	d.noStrays = len(strays) == 0
	for _, stray := range strays {
		size += stray.Size
	}
	return size
}
