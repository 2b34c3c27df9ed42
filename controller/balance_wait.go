package controller

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"weir/internal/report/balance"
)

// member is a broker as the balancer has last seen it.
type member struct {
	epoch   int64
	active  bool
	sinceMs int64 // when it last entered or left service, or when this controller first saw it

	restarts    int // in a row, each within crashLoopMs of the one before
	restartedMs int64
}

// crashLoopMs is twice the longest time that Kubernetes waits before it restarts a container.
const crashLoopMs = 10 * 60_000

// isLooping reports whether a broker keeps restarting. Waiting for it to settle might never end.
func (m member) isLooping() bool { return m.restarts >= 2 }

// observe notes the brokers that have joined, left, stopped or restarted.
func (b *balancer) observe(m *Image, nowMs int64) {
	now := make(map[int32]member, len(m.brokers))
	changed := len(b.members) != len(m.brokers)
	for _, broker := range m.brokers {
		is := member{epoch: broker.Epoch, active: m.Active(broker.ID), sinceMs: nowMs}
		was, known := b.members[broker.ID]
		if nowMs-was.restartedMs < crashLoopMs {
			is.restarts, is.restartedMs = was.restarts, was.restartedMs
		}
		if known && was.epoch != is.epoch {
			is.restarts, is.restartedMs = is.restarts+1, nowMs
		}
		// A broker that registers again and again without entering service is still down.
		if known && was.active == is.active && (!is.active || was.epoch == is.epoch) {
			is.sinceMs = was.sinceMs
		} else {
			changed = true
		}
		now[broker.ID] = is
	}
	b.members = now
	if changed {
		b.changedMs = nowMs
	}
}

// whyWaiting returns why no automatic move may start now, or "". It names no topic, because all
// tenants of a proxy can read it.
func (c *Controller) whyWaiting(in Input, brokers []balance.Broker) string {
	m, l := in.Image, c.topicLayers(in.Image, nil)
	left := func(setting string, passedMs int64) time.Duration {
		return l.Duration(setting) - time.Duration(passedMs)*time.Millisecond
	}
	inWords := func(d time.Duration) time.Duration { return (d + time.Second - 1).Truncate(time.Second) }
	if why := c.outage(m, brokers); why != "" {
		return why
	}
	if at, err := strconv.ParseInt(m.Config(BalanceConfig, "")[cancelledKey], 10, 64); err == nil {
		// The clock of this controller may be behind that of the one that recorded the time.
		if d := left("cluster.balance.cancel.pause.ms", max(in.NowMs-at, at-in.NowMs)); d > 0 {
			return fmt.Sprintf("a reassignment was cancelled, which pauses it for another %v", inWords(d))
		}
	}
	for t := range m.Topics() {
		for n, p := range t.Partitions {
			if p.isReassigning() && isForeignMove(m, t, int32(n)) {
				return "a client's reassignment is in progress"
			}
		}
	}
	sinceMs := c.balancer.changedMs
	if c.balancer.unrepaired > 0 { // later changes do not postpone a repair
		sinceMs = min(sinceMs, c.balancer.unrepairedMs)
	}
	if d := left("cluster.balance.stable.ms", in.SteadyMs-sinceMs); d > 0 {
		return fmt.Sprintf("the membership must stay unchanged for another %v", inWords(d))
	}
	if at := c.balancer.commandMs; at != 0 && left("cluster.balance.interval.ms", in.SteadyMs-at) > 0 {
		return "a command is moving replicas"
	}
	return c.whyUnplannable(m)
}

// isUnsettled reports whether the membership has changed too recently for any move but an overdue repair.
func (c *Controller) isUnsettled(in Input) bool {
	return in.SteadyMs-c.balancer.changedMs < c.topicLayers(in.Image, nil).Int64("cluster.balance.stable.ms")
}

// whyUnplannable returns why no move at all may start now, or "". It names no topic, because all
// tenants of a proxy can read it.
func (c *Controller) whyUnplannable(m *Image) string {
	for _, b := range m.brokers {
		// A broker with a hung or full disk may be unable to report.
		if m.Active(b.ID) && c.sessions[b.ID].usage == nil && !c.sick[b.ID].hasBadDisk() &&
			!c.balancer.members[b.ID].isLooping() {
			return fmt.Sprintf("broker %d has not reported its disk usage yet", b.ID)
		}
	}
	return ""
}

// outage describes the brokers that are down if they are so many that they probably share a cause,
// and that their replicas would overload the others. Otherwise it returns "". A lost broker without
// replicas has been replaced, so it does not count. Nor does one that keeps restarting: its host is up.
func (c *Controller) outage(m *Image, brokers []balance.Broker) string {
	var replicas map[int32]int
	if slices.ContainsFunc(brokers, func(b balance.Broker) bool { return b.State == balance.Lost }) {
		replicas = m.replicasByBroker()
	}
	down, all := map[string]int{}, map[string]int{}
	allDown, total := 0, 0
	for _, b := range brokers {
		if b.State == balance.Leaving || b.State == balance.Lost && replicas[b.ID] == 0 {
			continue
		}
		total++
		all[b.Rack]++
		if (b.State == balance.Down || b.State == balance.Lost) && !c.balancer.members[b.ID].isLooping() {
			allDown++
			down[b.Rack]++
		}
	}
	if allDown >= 2 && 3*allDown >= total {
		return fmt.Sprintf("%d of %d brokers are offline", allDown, total)
	}
	for _, b := range brokers {
		if b.Rack != "" && down[b.Rack] >= 2 && down[b.Rack] == all[b.Rack] {
			return "all brokers of rack " + b.Rack + " are offline"
		}
	}
	return ""
}
