package controller

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// The election types of ElectLeaders.
const (
	preferredElection = 0
	uncleanElection   = 1
)

// electLeaders handles ElectLeaders (KIP-183, KIP-460).
func (c *Controller) electLeaders(in Input, q *kmsg.ElectLeadersRequest) (kmsg.Response, []Record) {
	r := q.ResponseKind().(*kmsg.ElectLeadersResponse)
	kind := electPreferred
	switch q.ElectionType {
	case preferredElection:
	case uncleanElection:
		kind = electUnclean
	default:
		return RefuseElections(q, protocol.InvalidRequest,
			"Unknown election type "+decimal(int32(q.ElectionType))), nil
	}
	var records []Record
	e := c.elections(in.Image)
	elect := func(a *kmsg.ElectLeadersResponseTopic, topic *Topic, id int32, all bool) {
		longest := noLeader
		if kind == electUnclean {
			longest, _ = c.longestLive(in, topic, id) // Postpones has waited
		}
		rec, outcome := e.electLeader(topic, a.Topic, id, kind, longest)
		if outcome.code == protocol.EligibleLeadersNotAvailable {
			if rec = c.electOnNewDisk(e, topic, id); rec != nil {
				outcome.code, outcome.message = protocol.None, ""
			}
		}
		if rec != nil {
			records = append(records, rec)
		}
		if all && outcome.code == protocol.ElectionNotNeeded {
			return // a request for all partitions lists only those that needed an election
		}
		partition := kmsg.NewElectLeadersResponseTopicPartition()
		partition.Partition = id
		partition.ErrorCode = int16(outcome.code)
		partition.ErrorMessage = outcome.messageOrNil()
		a.Partitions = append(a.Partitions, partition)
	}
	if q.Topics == nil {
		for topic := range in.Image.Topics() {
			a := kmsg.NewElectLeadersResponseTopic()
			a.Topic = topic.Name
			for id := range topic.Partitions {
				elect(&a, topic, int32(id), true)
			}
			r.Topics = append(r.Topics, a)
		}
	}
	for i := range q.Topics {
		a := kmsg.NewElectLeadersResponseTopic()
		a.Topic = clone(q.Topics[i].Topic)
		for _, id := range q.Topics[i].Partitions {
			elect(&a, in.Image.Topic(a.Topic), id, false)
		}
		r.Topics = append(r.Topics, a)
	}
	if len(records) > MaxRecordsPerUserOp {
		return RefuseElections(q, tooManyRecords.code, tooManyRecords.message), nil
	}
	return r, records
}

func (e elections) electLeader(
	t *Topic, name string, id int32, kind election, longest int32,
) (*PartitionChangeRecord, outcome) {
	p := t.Partition(id)
	switch {
	case t == nil:
		return nil, outcome{protocol.UnknownTopicOrPartition, "No such topic as " + name}
	case p == nil:
		return nil, outcome{
			protocol.UnknownTopicOrPartition, "No such partition as " + name + "-" + decimal(id),
		}
	case kind == electPreferred && p.hasPreferredLeader(),
		kind == electUnclean && p.Leader != noLeader:
		return nil, outcome{protocol.ElectionNotNeeded, protocol.ElectionNotNeeded.Message()}
	}
	change := e.changeOf(t, id)
	change.election, change.longest = kind, longest
	change.minISR = minISROf(e.image, t, e.defaults)
	rec := change.buildRecord()
	if rec != nil {
		return rec, outcome{}
	}
	code := protocol.PreferredLeaderNotAvailable
	if kind == electUnclean {
		code = protocol.EligibleLeadersNotAvailable
	} else if f := e.links.objection(p.Replicas, p.Leader, p.Replicas[0]); f != nil {
		return nil, outcome{code, "The preferred leader was not elected, because " + f.String()}
	}
	return nil, outcome{code, code.Message()}
}

// electOnNewDisk is the last resort of an unclean election: it elects a replica whose directory its
// broker no longer has, and lets the broker create it anew. The old directory may only be unmounted, so
// this takes a request, and unclean.leader.election.enable is not enough. A broker with an offline
// directory is left out, because that directory may have the records.
//
// An ordinary unclean election must have failed. It accepts any active replica in an online directory,
// so that proves that no active broker has the partition's directory.
func (c *Controller) electOnNewDisk(e elections, t *Topic, id int32) *PartitionChangeRecord {
	for _, r := range t.Partitions[id].Replicas {
		if e.image.Active(r) && c.sessions[r].allDirsOnline {
			change := e.changeOf(t, id)
			change.minISR = minISROf(e.image, t, e.defaults)
			change.longest, change.dirs = r, map[int32]protocol.UUID{r: e.image.defaultDir(r)}
			return change.buildRecord()
		}
	}
	return nil
}

func (p *Partition) hasPreferredLeader() bool {
	return len(p.Replicas) > 0 && p.Leader == p.Replicas[0]
}

// maxElections limits the leaders that one round of upkeep changes. The next round follows at once,
// but user requests can be handled in between.
const maxElections = 1000

// upkeep schedules the controller's periodic work. One task moves leadership back to preferred
// replicas (auto.leader.rebalance.enable). The other elects leaders for leaderless partitions of
// topics that allow unclean elections.
type upkeep struct {
	balanceMs int64 // when the next round is due; 0 means not scheduled
	uncleanMs int64
	tokensMs  int64 // when expired delegation tokens are removed
}

// electUncleanSoon makes the next Tick check leaderless partitions, because unclean elections may
// have been enabled.
func (c *Controller) electUncleanSoon() { c.upkeep.uncleanMs = 1 }

// scheduleUpkeep schedules the next rounds. A cluster with a single broker needs none.
func (c *Controller) scheduleUpkeep(m *Image, nowMs int64) {
	u := &c.upkeep
	switch {
	case m.security.tokens.size == 0:
		u.tokensMs = 0
	case u.tokensMs == 0:
		u.tokensMs = nowMs + c.cfg.Static.Duration(
			"delegation.token.expiry.check.interval.ms",
		).Milliseconds()
	}
	if len(m.brokers) < 2 {
		*u = upkeep{tokensMs: u.tokensMs}
		return
	}
	if u.balanceMs == 0 {
		u.balanceMs = nowMs + c.balanceEveryMs(m)
	}
	if u.uncleanMs == 0 {
		u.uncleanMs = nowMs + c.topicLayers(m,
			nil).Duration("unclean.leader.election.interval.ms").Milliseconds()
	}
}

func (c *Controller) balanceEveryMs(m *Image) int64 {
	return c.topicLayers(m, nil).Duration("leader.imbalance.check.interval.seconds").Milliseconds()
}

// nextRoundMs returns when the next round is due.
func (u *upkeep) nextRoundMs() int64 {
	next := int64(math.MaxInt64)
	if u.balanceMs != 0 {
		next = u.balanceMs
	}
	if u.uncleanMs != 0 {
		next = min(next, u.uncleanMs)
	}
	if u.tokensMs != 0 {
		next = min(next, u.tokensMs)
	}
	return next
}

// runUpkeep runs a round that is due, as scheduled by scheduleUpkeep.
func (c *Controller) runUpkeep(in Input) []Record {
	u := &c.upkeep
	if name := c.topicToGrow(in.Image); name != "" {
		c.because("the replication factor of an internal topic is being increased")
		return c.growTopic(in.Image, name)
	}
	switch {
	case u.tokensMs != 0 && in.SteadyMs >= u.tokensMs:
		u.tokensMs = in.SteadyMs + c.cfg.Static.Duration(
			"delegation.token.expiry.check.interval.ms",
		).Milliseconds()
		return removeExpiredTokens(in)
	case u.uncleanMs != 0 && in.SteadyMs >= u.uncleanMs:
		u.uncleanMs = in.SteadyMs + c.topicLayers(in.Image,
			nil).Duration("unclean.leader.election.interval.ms").Milliseconds()
		c.because("unclean.leader.election.enable is set")
		records := c.elections(in.Image).electEverywhere(electUnclean, isLeaderless, nil)
		if len(records) >= maxElections {
			u.uncleanMs = in.SteadyMs
		}
		return records
	case u.balanceMs != 0 && in.SteadyMs >= u.balanceMs:
		if c.isVerifying(in.Image, in.SteadyMs) {
			u.balanceMs = in.SteadyMs + verifyPauseMs
			return nil
		}
		u.balanceMs = in.SteadyMs + c.balanceEveryMs(in.Image)
		if !c.topicLayers(in.Image, nil).Bool("auto.leader.rebalance.enable") {
			return nil
		}
		c.because("the preferred leader is in sync (auto.leader.rebalance.enable)")
		records := c.elections(in.Image).electEverywhere(electPreferred,
			func(p *Partition) bool { return !p.hasPreferredLeader() },
			func(id PartitionID) bool { return !c.handovers[id].Allows(in.SteadyMs) })
		if len(records) >= maxElections {
			u.balanceMs = in.SteadyMs
		}
		return records
	case in.SteadyMs >= c.balancer.dueMs():
		return c.balanceStep(in)
	}
	return nil
}

// electEverywhere elects leaders for the partitions that which selects, at most maxElections of
// them. waits may be nil.
func (e elections) electEverywhere(
	kind election, which func(*Partition) bool, waits func(PartitionID) bool,
) []Record {
	var records []Record
	for t := range e.image.Topics() {
		if !slices.ContainsFunc(t.Partitions, which) ||
			kind == electUnclean && electionOf(e.image, t, e.defaults) != electUnclean {
			continue
		}
		for id, p := range t.Partitions {
			if !which(p) || waits != nil && waits(PartitionID{t.ID, int32(id)}) {
				continue
			}
			change := e.changeOf(t, int32(id))
			change.election = kind
			change.minISR = minISROf(e.image, t, e.defaults)
			if rec := change.buildRecord(); rec != nil {
				records = append(records, rec)
			}
			if len(records) >= maxElections {
				return records
			}
		}
	}
	return records
}
