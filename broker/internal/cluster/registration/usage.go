package registration

import (
	"sync/atomic"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/internal/report/balance"
	"weir/protocol"
)

// usageReports measures the disk usage for balancing. It reads directories, which can hang, so a
// heartbeat never waits for it.
type usageReports struct {
	ready     atomic.Pointer[controller.DiskUsage] // for the next heartbeat
	asked     atomic.Bool                          // by the last response to a heartbeat
	measuring atomic.Bool                          // guards the fields below
	last      time.Time
	term      int32 // of the controller at that time; a new one has no reports
}

// nextUsage returns the report for a heartbeat, or nil, and starts a measurement if one is due.
func (r *Registration) nextUsage() *controller.DiskUsage {
	u, img := &r.usage, r.cfg.Node.Image()
	if (u.asked.Load() || len(img.Leaving()) > 0) && u.measuring.CompareAndSwap(false, true) {
		l := img.Layers(r.cfg.Settings, r.cfg.NodeID)
		if img.Epoch == u.term && time.Since(u.last) < l.Duration("cluster.balance.interval.ms") {
			u.measuring.Store(false)
		} else {
			isFirst := img.Epoch != u.term
			u.last, u.term = time.Now(), img.Epoch
			go func() {
				defer u.measuring.Store(false)
				u.ready.Store(usageOf(r.cfg.Replicas.Dirs(true)))
				if isFirst { // the controller waits for it
					r.cfg.Placements.Wake()
				}
			}()
		}
	}
	return u.ready.Swap(nil)
}

func usageOf(dirs []partition.DirInfo) *controller.DiskUsage {
	u := &controller.DiskUsage{Sizes: map[string]map[int32]int64{}}
	for _, d := range dirs {
		d.TotalBytes -= d.ReservedBytes // so the percentages are those that df shows
		u.Dirs = append(u.Dirs,
			balance.Dir{Name: d.ID.String(), Capacity: max(d.TotalBytes, 0), Used: d.TotalBytes - d.UsableBytes})
		if d.Code == protocol.None && !d.Cordoned && d.TotalBytes > 0 {
			u.Capacity += d.TotalBytes
			u.Used += d.TotalBytes - d.UsableBytes
		}
		for _, log := range d.Logs {
			if log.Size <= 0 || log.Future {
				continue
			}
			topic := log.ID.Topic.String()
			if u.Sizes[topic] == nil {
				u.Sizes[topic] = map[int32]int64{}
			}
			u.Sizes[topic][log.ID.Partition] = log.Size
		}
	}
	return u
}
