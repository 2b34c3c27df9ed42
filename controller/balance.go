package controller

import (
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"weir/internal/report/balance"
	"weir/protocol"
)

// The controller drains the brokers that are being removed, and repairs and balances the cluster as
// far as cluster.balance allows. The invariants:
//
//  1. A move is an ordinary reassignment, so a replica is removed only after its successor is in sync.
//  2. The intent is in the metadata (see BalanceConfig), and the plan only in memory. A new controller
//     plans anew, and so does every round.
//  3. A drain was asked for, so it runs in every mode and never pauses. The same holds for a move that
//     has started: if its target is lost or its disk fails, it gets another one.
//  4. A cancellation leaves no more replicas than the partition had or was to get, unless it could
//     delete the only intact one (balance_cancel.go).

const (
	// movesPerBroker limits the partitions that a broker copies at a time. They share its rate limit,
	// so more would only keep each of them in transit for longer.
	movesPerBroker = 2
	// balanceStepMs is the least time between two steps, which scan all partitions.
	balanceStepMs = 50
)

// balancer is the part of balancing that a new controller starts afresh.
type balancer struct {
	members   map[int32]member
	observed  bool  // no record has changed a broker since members was updated
	changedMs int64 // when the membership last changed
	commandMs int64 // when a command last started moves; 0 for never

	unrepaired   int   // see countUnrepaired
	unrepairedMs int64 // since when there are any
	waiting      WaitingRepairs

	woken  bool  // something has happened that the next step has to look at
	stepMs int64 // of the last step
	planMs int64 // when the next plan is due; 0 if the controller has nothing to move

	// The moves of the last plan that have not started, and what the plan has assumed. Without
	// brokers, the next step plans again.
	queue   []balance.Move
	brokers []balance.Broker
	goals   balance.Goals
}

// dueMs returns when the next step is due.
func (b *balancer) dueMs() int64 {
	switch {
	case b.woken:
		return b.stepMs + balanceStepMs
	case b.planMs != 0:
		return b.planMs
	}
	return math.MaxInt64
}

// applied wakes the balancer after a record that may give it work.
func (b *balancer) applied(rec Record) {
	switch rec := rec.(type) {
	case *RegisterBrokerRecord, *UnregisterBrokerRecord, *BrokerRegistrationChangeRecord:
		b.observed = false
	case *ConfigRecord:
		if rec.ResourceType == BrokerConfig && strings.HasPrefix(rec.Name, balanceSetting) {
			b.woken, b.planMs = true, 0
		} else if rec.ResourceType == BalanceConfig && rec.Name != placedKey {
			b.woken = true
		}
	case *PartitionChangeRecord:
		b.woken = b.woken || b.planMs != 0 && (rec.Replicas != nil || rec.Adding != nil)
	}
}

// watchBrokers follows the membership in every mode, because the commands also need to know for how
// long a broker has been down. It wakes the balancer of a new controller.
func (c *Controller) watchBrokers(m *Image, nowMs int64) {
	if b := &c.balancer; !b.observed {
		b.observed = true
		b.observe(m, nowMs)
		b.woken = b.woken || m.BalanceMode(c.cfg.Static, c.cfg.NodeID) != balance.Off ||
			len(m.Leaving()) > 0 || m.hasOwnMoves()
	}
}

// balanceStep does the next piece of work. Its records wake the balancer again.
func (c *Controller) balanceStep(in Input) []Record {
	b, m := &c.balancer, in.Image
	b.woken, b.stepMs = false, in.SteadyMs
	b.observe(m, in.SteadyMs)
	if b.woken = c.isVerifying(m, in.SteadyMs); b.woken {
		return nil
	}
	mode := m.BalanceMode(c.cfg.Static, c.cfg.NodeID)
	brokers := c.brokerStates(m, in.SteadyMs)
	if in.SteadyMs >= b.planMs {
		b.planMs = in.SteadyMs + c.topicLayers(m, nil).Int64("cluster.balance.interval.ms")
		b.brokers = nil
	}
	if records := append(recordBrokers(m, mode, brokers), c.finishMoves(m)...); len(records) > 0 {
		return records
	}
	abandoned := c.abandonedReplicas(m, brokers)
	isUrgent := len(m.Leaving())+len(abandoned) > 0
	if !isUrgent && (mode == balance.Off || len(brokers) < 2) {
		b.unrepaired, b.waiting = 0, WaitingRepairs{}
		if b.queue = nil; !m.hasOwnMoves() {
			b.planMs = 0
		}
		return nil
	}
	if b.unrepaired == 0 {
		b.unrepairedMs = in.SteadyMs
	}
	b.unrepaired, b.waiting.Paused = c.countUnrepaired(m, brokers), 0
	runs := mode != balance.Off && c.whyWaiting(in, brokers) == ""
	if mode != balance.Off && !runs {
		b.waiting.Paused = b.unrepaired
	}
	goals := balance.Repair
	onlyRepairs := runs && c.isUnsettled(in) // a repair is overdue
	switch stableMs := c.topicLayers(m, nil).Int64("cluster.balance.stable.ms"); {
	case onlyRepairs:
		for i, state := range brokers {
			if is := b.members[state.ID]; state.State == balance.Open && is.isLooping() && in.SteadyMs-is.sinceMs < stableMs {
				brokers[i].State = balance.Closed
			}
		}
	case runs:
		// What is even without a broker that is expected back would be uneven with it.
		if mode == balance.Auto && !slices.ContainsFunc(brokers, isDown) {
			goals = balance.All
		}
	case isUrgent && c.whyUnplannable(m) == "":
		goals, brokers = balance.Drain, balance.OnlyLeaving(brokers, m.replicasByBroker())
		c.expectRestarts(m, brokers, in.SteadyMs)
	default:
		b.brokers = nil
		b.waiting.setStuck(nil)
		return nil
	}
	if goals != b.goals || !reflect.DeepEqual(brokers, b.brokers) {
		b.goals, b.brokers = goals, brokers
		plan := balance.Plan(c.plannedCluster(m, brokers, abandoned), goals)
		b.queue = plan.Moves
		b.waiting.setStuck(plan.Stuck)
		if records := c.cancelHopeless(m, plan.Stuck); len(records) > 0 {
			b.brokers = nil
			return records
		}
	}
	if onlyRepairs {
		b.queue = slices.DeleteFunc(b.queue, func(move balance.Move) bool { return move.Reason > balance.DirUnusable })
	}
	// The plan has spread the preferred leaders, but a restart may have left others in their place. An
	// interval that the user has set decides alone when they return.
	if goals == balance.All && len(b.queue) == 0 && c.upkeep.balanceMs != 0 &&
		!c.cfg.Static.IsSet("leader.imbalance.check.interval.seconds") {
		c.upkeep.balanceMs = in.SteadyMs
	}
	for _, move := range b.queue {
		b.woken = c.awaitsProbes(in, m.Topic(move.Topic).Partition(move.Partition), move.To) || b.woken
	}
	if b.woken {
		return nil
	}
	return c.startMoves(m)
}

// expectRestarts lets a drain count on the brokers that have been down for less than one interval. The
// moves to them wait. Otherwise a restart would leave their share on other brokers, or in the wrong rack.
func (c *Controller) expectRestarts(m *Image, brokers []balance.Broker, nowMs int64) {
	b, l := &c.balancer, c.topicLayers(m, nil)
	waitMs := min(l.Int64("cluster.balance.interval.ms"), l.Int64("cluster.balance.dead.broker.ms"))
	for i, state := range brokers {
		was, known := b.members[state.ID]
		if endMs := was.sinceMs + waitMs; known && isDown(state) && nowMs < endMs && !m.isLost(m.Broker(state.ID)) {
			brokers[i].State, b.planMs = balance.Open, min(b.planMs, endMs)
		}
	}
}

func isDown(b balance.Broker) bool { return b.State == balance.Down }

// recordBrokers returns the records that bring the marks of brokers up to date. With the mark of a
// lost broker, a new controller does not wait for that broker again.
func recordBrokers(m *Image, mode balance.Mode, brokers []balance.Broker) (records []Record) {
	for _, state := range brokers {
		b, key := m.Broker(state.ID), lostKey+decimal(state.ID)
		switch {
		case b == nil:
			records = append(records, forgetBroker(m, state.ID)...)
		case state.State == balance.Lost && !m.isLost(b) && mode != balance.Off:
			records = append(records, balanceRecord("", key, strconv.FormatInt(b.Epoch, 10)))
		case !b.Fenced && m.Config(BalanceConfig, "")[key] != "":
			records = append(records, balanceRecord("", key, ""))
		}
	}
	return records
}

// finishMoves elects the preferred leaders of own moves that have ended, and removes their marks.
func (c *Controller) finishMoves(m *Image) (records []Record) {
	e, k := c.elections(m), marks{image: m}
	for t, n := range m.markedPartitions(ownKey) {
		if t.Partitions[n].isReassigning() {
			continue
		}
		k.endOwn(t, n)
		if rec, _ := e.electLeader(t, t.Name, n, electPreferred, noLeader); rec != nil {
			c.because("a reassignment changed the preferred leader")
			if records = append(records, rec); len(records) == maxElections {
				break
			}
		}
	}
	return append(records, k.records()...)
}

// startMoves starts the queued moves whose brokers are free. They all have the same reason, which is
// logged with them.
func (c *Controller) startMoves(m *Image) (records []Record) {
	b := &c.balancer
	if len(b.queue) == 0 {
		return nil
	}
	e, copying := c.elections(m), map[int32]int{}
	for t, n := range m.markedPartitions(ownKey) {
		// A move without a reachable leader is not copying, and must not hold up the others.
		if p := t.Partitions[n]; p.Leader != noLeader {
			for _, id := range exclude(p.Adding, p.ISR...) {
				if !e.links.isCut(id, p.Leader) {
					copying[id]++
				}
			}
		}
	}
	k := marks{image: m}
	var reason balance.Reason
	var shrunk []string
	isComplete := false
	b.queue = slices.DeleteFunc(b.queue, func(move balance.Move) (done bool) {
		adding := exclude(move.To, move.From...)
		if isComplete || len(records) == maxElections ||
			slices.ContainsFunc(adding, func(id int32) bool { return copying[id] >= movesPerBroker || !m.Active(id) }) {
			return false
		}
		if isComplete = reason != 0 && move.Reason != reason; isComplete { // no later move may take its turn
			return false
		}
		t := m.Topic(move.Topic)
		if !isStillValid(m, t, move) {
			return true
		}
		if rec, _ := e.startReassignment(t, move.Partition, move.To, true); rec != nil {
			assignPlannedDirs(rec, t.Partitions[move.Partition], move)
			records, reason = append(records, rec), move.Reason
			k.startOwn(t, move.Partition, move.To)
			for _, id := range adding {
				copying[id]++
			}
			if len(move.To) < len(move.From) && !slices.Contains(shrunk, t.Name) {
				shrunk = append(shrunk, t.Name)
			}
		}
		return true
	})
	c.because("%s", reason)
	c.planned = len(records) > 0
	// The marks come first: if the batch is cut short, no move is taken for a client's.
	return slices.Concat(k.records(), c.lowerMinISR(m, shrunk), records)
}

// assignPlannedDirs puts the replicas that rec adds to p into the directories that have space for them.
func assignPlannedDirs(rec *PartitionChangeRecord, p *Partition, move balance.Move) {
	for i, id := range rec.Replicas {
		if dir, err := protocol.ParseUUID(move.Dirs[id]); err == nil && !slices.Contains(p.Replicas, id) {
			if rec.Directories == nil {
				rec.Directories = slices.Clone(p.Directories)
			}
			rec.Directories[i] = dir
		}
	}
}

// isStillValid reports whether a planned move fits its partition. t is nil if the topic was deleted.
func isStillValid(m *Image, t *Topic, move balance.Move) bool {
	p := t.Partition(move.Partition)
	return p != nil && p.Leader != noLeader && slices.Equal(p.target(), move.From) &&
		(!p.isReassigning() || !isForeignMove(m, t, move.Partition)) &&
		(move.Reason <= balance.DirUnusable || !m.partitionsOf(t, placedKey).has(move.Partition))
}
