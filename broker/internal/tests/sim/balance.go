package sim

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/controller"
	"weir/internal/report/balance"
)

// With Options.Balance, the controller's balancing loop runs while the faults happen. Brokers are
// removed and kept again, stay down until they count as lost, and commands unbalance the cluster.
// Besides the invariants of check.go:
//
//  1. The loop never changes a replication factor.
//  2. After the faults it drains the brokers that leave, reaches its goals, and then stays still.

// stillMs is how long no replica may move at the end. It covers the longest pause and two plans.
const stillMs = 450

// balancing is what a run knows about the loop.
type balancing struct {
	static  *config.Static
	movedMs int64 // when the loop last started a move
	// moves counts the moves that the loop has started, by reason, and retargeted those among them that
	// have replaced a running move.
	moves      map[string]int
	retargeted int
}

func (w *World) initBalancing() {
	source, err := config.FromSets([]string{
		"cluster.balance=" + string(w.Balance), "cluster.balance.interval.ms=100", "cluster.balance.stable.ms=100",
		"cluster.balance.dead.broker.ms=250", "cluster.balance.cancel.pause.ms=200",
		// With fewer replicas, the faults could destroy the last copy of a record.
		"offsets.topic.replication.factor=3", "transaction.state.log.replication.factor=3",
	})
	if err == nil {
		w.balancing.static, _, err = config.Resolve(source)
	}
	if err != nil {
		w.fail("the settings of balancing are invalid: %w", err)
	}
	w.balancing.moves = map[string]int{}
}

// rack returns the broker's rack, or nil.
func (b *broker) rack() *string {
	if b.w.Racks == 0 {
		return nil
	}
	return new(strconv.Itoa(int(b.id) % b.w.Racks))
}

// diskUsage returns the report for a heartbeat, or nil. A record counts as 16 MiB, so that bytes cause
// moves.
func (b *broker) diskUsage() *controller.DiskUsage {
	if b.w.Balance == "" || !b.asksForUsage && len(b.img.Leaving()) == 0 || b.disk.hung {
		return nil
	}
	u := &controller.DiskUsage{Capacity: 1 << 50, Sizes: map[string]map[int32]int64{}}
	for id, l := range b.logs {
		topic := id.Topic.String()
		if u.Sizes[topic] == nil {
			u.Sizes[topic] = map[int32]int64{}
		}
		u.Sizes[topic][id.Partition] = l.End() << 24
	}
	return u
}

// injectMoves gives the loop some work, and plans the next, until the given time.
func (w *World) injectMoves(until int64) {
	if w.now >= until || w.noFaults {
		return
	}
	w.schedule(w.randomBetween(100, 900), func() { w.injectMoves(until) })
	b, leaving := w.anyBroker(), w.quorum.decided.Leaving()
	var command balance.Command
	switch {
	case w.chance(350):
		for _, id := range w.partitions { // rather the target of a move
			if p := w.quorum.committed.Partition(id.Topic, id.Partition); len(p.Adding) > 0 {
				b = w.broker(p.Adding[0])
			}
		}
		b.crash()
		w.schedule(w.randomBetween(600, 1200), b.start)
		return
	case len(leaving) > 0 && w.chance(500):
		command.Keep = leaving[:1]
	case len(leaving) < len(w.brokers)-3:
		command.Remove = []int32{b.id}
	default:
		return
	}
	q := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	balance.Attach(&q.UnknownTags, command)
	w.quorum.submit(q, func(kmsg.Response) { w.note("command: %+v", command) })
}

// checkMoves checks and counts the moves among the records of the controller's timers.
func (q *quorum) checkMoves(in controller.Input, records []controller.Record) {
	w := q.w
	if w.Balance == "" {
		return
	}
	for _, rec := range records {
		change, ok := rec.(*controller.PartitionChangeRecord)
		if !ok || change.Replicas == nil {
			continue
		}
		w.balancing.movedMs = w.now
		before := in.Image.Partition(change.TopicID, change.PartitionID)
		after := q.decided.Partition(change.TopicID, change.PartitionID)
		if len(targetOf(before)) != len(targetOf(after)) {
			w.fail("the controller has changed a replication factor: from %+v to %+v", *before, *after)
		}
		if slices.ContainsFunc(before.Adding, func(id int32) bool { return !slices.Contains(targetOf(after), id) }) {
			w.balancing.retargeted++
		}
	}
	for _, change := range q.controller.Explain(in, records) {
		if change.Kind == controller.MoveStarted {
			w.note("a move starts because %s", change.Reason)
			w.balancing.moves[change.Reason]++
		}
	}
}

func targetOf(p *controller.Partition) []int32 {
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(p.Removing, id) })
}

// findUnbalanced returns "" once the loop has reached its goals and stays still. Otherwise it says what is
// missing.
func (w *World) findUnbalanced() string {
	if w.Balance == "" {
		return ""
	}
	q := w.quorum
	if q.hasNoLeader || w.now-w.balancing.movedMs < stillMs {
		return "the controller keeps moving replicas"
	}
	list := kmsg.NewPtrListPartitionReassignmentsRequest()
	balance.Attach(&list.UnknownTags, struct{}{})
	response, _ := q.controller.Handle(q.newInput(list))
	status, err := balance.Attached[balance.Status](&response.(*kmsg.ListPartitionReassignmentsResponse).UnknownTags)
	if err != nil {
		return err.Error()
	}
	cluster := balance.Cluster{Brokers: status.Brokers}
	for t := range q.decided.Topics() {
		topic := balance.Topic{Name: t.Name}
		for n, p := range t.Partitions {
			if q.decided.IsOwnMove(t, int32(n)) || w.Balance == balance.Auto && p.Leader != p.Replicas[0] {
				return fmt.Sprintf("%s-%d waits for its move or its preferred leader: %+v", t.Name, n, *p)
			}
			topic.Partitions = append(topic.Partitions,
				balance.Partition{Replicas: p.Replicas, Placed: slices.Contains(status.Placed[t.ID.String()], int32(n))})
		}
		cluster.Topics = append(cluster.Topics, topic)
	}
	goals := map[balance.Mode]balance.Goals{balance.Off: balance.Drain, balance.RepairOnly: balance.Repair, balance.Auto: balance.All}
	if moves := balance.Plan(cluster, goals[w.Balance]).Moves; len(moves) > 0 {
		return fmt.Sprintf("the controller does not start the moves %+v; its state: %+v", moves, *status)
	}
	return ""
}
