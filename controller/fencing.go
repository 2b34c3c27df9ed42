package controller

import (
	"slices"

	"weir/config"
)

// activity describes a change in the set of active brokers that the image does not have yet.
type activity struct {
	remove  int32 // cannot lead, and leaves every ISR; or noLeader
	add     int32 // can lead although the image still has it fenced; or noLeader
	unclean int32 // restarted after an unclean shutdown, and leaves ISR and ELR; or noLeader
}

// elections changes the leaders and the ISRs of the partitions in an image.
type elections struct {
	image    *Image
	defaults *config.Topic // the configuration of a topic without settings of its own
	sick     reports
	links    links
	sessions map[int32]*session
}

func (c *Controller) elections(m *Image) elections {
	return elections{m, c.topicDefaults(m), c.sick, c.links(m), c.sessions}
}

// changeOf starts a change whose election avoids sick and unreachable replicas.
func (e elections) changeOf(topic *Topic, id int32) *partitionChange {
	change := newPartitionChange(e.image, topic, id)
	change.sick, change.links, change.sessions = e.sick, e.links, e.sessions
	return change
}

// changePartitions appends the changes that an activity causes in the partitions that which
// selects. image does not include the activity.
func (e elections) changePartitions(
	a activity, which func(*Partition) bool, records []Record,
) []Record {
	active := func(r int32) bool {
		return r != a.remove && r != a.unclean && (r == a.add || e.image.Active(r))
	}
	for topic := range e.image.Topics() {
		first := true
		var kind election
		var minISR int
		for id, p := range topic.Partitions {
			if !which(p) {
				continue
			}
			if first {
				first = false
				kind = electionOf(e.image, topic, e.defaults)
				minISR = minISROf(e.image, topic, e.defaults)
			}
			change := e.changeOf(topic, int32(id))
			change.acceptable = change.acceptableIf(active)
			change.election, change.minISR = kind, minISR
			if a.unclean != noLeader {
				change.unclean = []int32{a.unclean}
			}
			change.isr = exclude(p.ISR, a.remove, a.unclean)
			if rec := change.buildRecord(); rec != nil {
				e.trackServing(p, rec)
				records = append(records, rec)
			}
		}
	}
	return records
}

func inISR(broker int32) func(*Partition) bool {
	return func(p *Partition) bool { return slices.Contains(p.ISR, broker) }
}

func isLeaderless(p *Partition) bool { return p.Leader == noLeader }

// fenceBroker removes a broker from every ISR and leadership. The record that fences the broker
// comes last: if the batch is cut short, the broker is still unfenced and the next attempt
// completes the work.
func (e elections) fenceBroker(b *Broker, records []Record) []Record {
	records = e.changePartitions(activity{remove: b.ID, add: noLeader, unclean: noLeader},
		inISR(b.ID), records)
	return append(records, &BrokerRegistrationChangeRecord{
		BrokerID:    b.ID,
		BrokerEpoch: b.Epoch,
		Fenced:      1,
	})
}

// unfenceBroker lets a broker serve again. The record of the broker comes first, then the
// partitions that can now elect it.
func (e elections) unfenceBroker(b *Broker, records []Record) []Record {
	records = append(records, &BrokerRegistrationChangeRecord{
		BrokerID:    b.ID,
		BrokerEpoch: b.Epoch,
		Fenced:      -1,
	})
	return e.changePartitions(activity{remove: noLeader, add: b.ID, unclean: noLeader},
		isLeaderless, records)
}

// shutDownBroker moves a broker's leaderships to other brokers while it still follows. As in fence,
// the broker's own record comes last: if the batch is cut short, the next heartbeat completes the
// work.
func (e elections) shutDownBroker(b *Broker, records []Record) []Record {
	records = e.changePartitions(activity{remove: b.ID, add: noLeader, unclean: noLeader},
		inISR(b.ID), records)
	return append(records, &BrokerRegistrationChangeRecord{
		BrokerID:     b.ID,
		BrokerEpoch:  b.Epoch,
		ShuttingDown: 1,
	})
}

// cleanUpBroker removes the state of an earlier incarnation of a broker. It fences that
// incarnation. If eligible leader replicas are enabled, the broker is no longer one, because it may
// have lost records.
func (e elections) cleanUpBroker(b *Broker, clean bool, records []Record) []Record {
	a := activity{remove: b.ID, add: noLeader, unclean: noLeader}
	which := inISR(b.ID)
	if e.image.Feature(ELRVersion) > 0 && !clean {
		a.unclean = b.ID
		which = func(p *Partition) bool {
			return slices.Contains(p.ISR, b.ID) || slices.Contains(p.ELR, b.ID)
		}
	} else if b.Fenced {
		return records
	}
	records = e.changePartitions(a, which, records)
	if !b.Fenced {
		records = append(records, &BrokerRegistrationChangeRecord{
			BrokerID:    b.ID,
			BrokerEpoch: b.Epoch,
			Fenced:      1,
		})
	}
	return records
}

// leadsAny reports whether a broker leads any partition.
func (m *topicTable) leadsAny(broker int32) bool {
	for t := range m.Topics() {
		for _, p := range t.Partitions {
			if p.Leader == broker {
				return true
			}
		}
	}
	return false
}
