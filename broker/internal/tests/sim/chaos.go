package sim

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/balance"
	"weir/protocol"
)

// injectFault injects a random fault and plans the next, until the given time.
func (w *World) injectFault(until int64) {
	if w.now >= until || w.noFaults {
		return
	}
	w.schedule(w.randomBetween(20, w.PauseMs), func() { w.injectFault(until) })
	b := w.chooseVictim()
	switch w.rng.IntN(16) {
	case 0, 1, 2:
		b.crash()
		if w.Compaction && w.chance(400) {
			w.schedule(w.randomBetween(700, 2000), b.start)
		} else {
			w.schedule(w.randomBetween(5, 700), b.start)
		}
	case 3, 4: // cut one direction between any two nodes, the quorum included
		x := b.id
		y := w.rng.Int32N(int32(len(w.brokers) + 1))
		if w.chance(500) {
			x, y = y, x
		}
		w.cutLink(x, y, w.randomBetween(50, 900))
	case 5: // cut off one broker from all nodes
		w.isolateBroker(b, w.randomBetween(50, 900))
	case 6:
		w.quorum.failsNext = true
	case 7: // crash all brokers
		for _, b := range w.brokers {
			b.crash()
			w.schedule(w.randomBetween(5, 500), b.start)
		}
	case 8, 12: // cut off a broker from the quorum, mostly in both directions
		ms := w.randomBetween(300, 1000)
		w.cutLink(b.id, 0, ms)
		if w.chance(700) {
			w.cutLink(0, b.id, ms)
		}
	case 9:
		b.beginShutdown()
	case 10, 13:
		w.electPreferred()
	case 15:
		w.bounceCoordinator()
	default:
		w.reassignPartition()
	}
}

// chooseVictim chooses a broker for the next fault. Several faults in a row aim at the same
// partition, and mostly at its leader, because that is most likely to break something.
func (w *World) chooseVictim() *broker {
	if w.chance(250) {
		w.target = w.partitions[w.rng.IntN(len(w.partitions))]
	}
	p := w.quorum.committed.Partition(w.target.Topic, w.target.Partition)
	switch {
	case w.chance(200) || p == nil:
		return w.anyBroker()
	case w.chance(500) && p.Leader > 0:
		return w.broker(p.Leader)
	}
	return w.broker(p.Replicas[w.rng.IntN(len(p.Replicas))])
}

// isolateBroker cuts off a broker from all other nodes for ms milliseconds.
func (w *World) isolateBroker(b *broker, ms int64) {
	w.note("broker %d is isolated for %d ms", b.id, ms)
	for other := range int32(len(w.brokers) + 1) {
		w.closeLink(b.id, other, ms)
		w.closeLink(other, b.id, ms)
	}
}

// cutLink closes the link from one node to another for ms milliseconds.
func (w *World) cutLink(from, to int32, ms int64) {
	w.note("the link from %d to %d is cut for %d ms", from, to, ms)
	w.closeLink(from, to, ms)
}

func (w *World) closeLink(from, to int32, ms int64) {
	if from == to {
		return
	}
	k := [2]int32{from, to}
	w.cuts[k]++
	w.schedule(ms, func() {
		if w.cuts[k] > 0 {
			w.cuts[k]--
		}
	})
}

// endFaults ends all faults and starts the brokers that are down.
func (w *World) endFaults() {
	w.note("no more faults from here on")
	w.noFaults = true
	clear(w.cuts)
	for _, b := range w.brokers {
		if !b.up {
			b.start()
		}
	}
}

// electPreferred asks for the election of preferred leaders.
func (w *World) electPreferred() {
	w.quorum.submit(kmsg.NewPtrElectLeadersRequest(), func(kmsg.Response) {
		w.note("preferred leaders were elected")
	})
}

// bounceCoordinator moves the partition of a coordinator to another broker and back. Either the
// coordinator is stuck during the move and handles its queued requests afterwards, or its markers
// are delayed and may arrive after another coordinator has taken over.
func (w *World) bounceCoordinator() {
	topic := []string{offsetsTopic, txnTopic}[w.rng.IntN(2)]
	p := w.quorum.committed.Topic(topic).Partition(0)
	if p.Leader < 0 || len(p.ISR) < 2 || w.broker(p.Leader).coordinators == nil {
		return
	}
	home := slices.Clone(p.Replicas)
	i := slices.Index(home, p.Leader)
	home[0], home[i] = home[i], home[0]
	away := append(slices.Clone(home[1:]), home[0])
	from := w.randomBetween(0, 50)
	ms := w.randomBetween(50, 300)
	x := w.broker(p.Leader).coordinators
	if w.chance(500) {
		x.stall(from + ms + w.randomBetween(0, 100))
	} else {
		x.slowUntil = w.now + from
	}
	w.schedule(from, func() { w.movePartition(topic, 0, away) })
	w.schedule(from+ms, func() { w.movePartition(topic, 0, home) })
}

// movePartition reassigns a partition. The first of replicas becomes the leader as soon as it can.
func (w *World) movePartition(topic string, n int32, replicas []int32) {
	w.quorum.submit(newAssignment(topic, n, replicas), func(kmsg.Response) { w.electPreferred() })
}

func newAssignment(topic string, n int32, replicas []int32) *kmsg.AlterPartitionAssignmentsRequest {
	q := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	q.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: topic,
		Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{
			Partition: n,
			Replicas:  replicas,
		}},
	}}
	return q
}

// reassignPartition moves a partition to random replicas, or cancels its reassignment.
func (w *World) reassignPartition() {
	id := w.partitions[w.rng.IntN(len(w.partitions))]
	if w.isDamaged(id) {
		return // that could remove the only healthy replica
	}
	var replicas []int32
	if !w.chance(150) {
		for _, i := range w.rng.Perm(len(w.brokers))[:3] {
			replicas = append(replicas, int32(i)+1)
		}
	}
	q := newAssignment(w.quorum.committed.TopicByID(id.Topic).Name, id.Partition, replicas)
	if w.Balance != "" && w.chance(750) { // the loop leaves alone what a client has placed
		balance.Attach(&q.UnknownTags, balance.Command{})
	}
	w.quorum.submit(q,
		func(r kmsg.Response) {
			code := r.(*kmsg.AlterPartitionAssignmentsResponse).Topics[0].Partitions[0].ErrorCode
			w.note("reassignment of %s to brokers %v: %v", w.partitionName(id), replicas,
				protocol.Code(code))
		})
}
