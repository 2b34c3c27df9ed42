package control

import (
	"context"
	"fmt"
	"slices"
	"time"

	"weir/broker/internal/request/api"
	"weir/broker/internal/request/observer"
	"weir/internal/report/findings"
)

const (
	slowCommit        = 2 * time.Second // the shortest delay that gets a hint
	defaultAutoCommit = 5 * time.Second // the interval of most clients
)

// commitDelay measures how long a wait has seen records that were delivered but not committed. Any change
// in the group's partitions restarts it, so a consumer that keeps committing has no delay.
type commitDelay struct {
	state     string    // the partitions that are behind
	since     time.Time // when all of them were delivered, or zero
	longest   time.Duration
	groupType string
}

// observe takes each description during a wait. g is nil if the wait needs more than commits.
func (d *commitDelay) observe(ctx context.Context, c *Control, g *Group) {
	if !d.since.IsZero() {
		d.longest = max(d.longest, time.Since(d.since))
	}
	var behind []Position
	var state []byte
	for i := 0; g != nil && i < len(g.Partitions); i++ {
		if p := g.Partitions[i]; !p.CaughtUp {
			behind, state = append(behind, p), fmt.Appendln(state, p.Topic, p.Partition, p.MemberID, p.End, p.Lag)
		}
	}
	if string(state) != d.state {
		d.state, d.since = string(state), time.Time{}
	}
	if d.since.IsZero() && len(behind) > 0 && c.wereDelivered(ctx, g, behind) {
		d.since, d.groupType = time.Now(), g.Type
	}
}

// hint explains a long delay, or is empty. A broker cannot tell a commit interval from a slow handler.
func (d *commitDelay) hint(c *Control, group string) string {
	if d.longest < slowCommit {
		return ""
	}
	return fmt.Sprintf("group %q received records, and then committed nothing for %.1f s. Its handler is slow or "+
		"fails, or it waits for an automatic commit. %s", group, d.longest.Seconds(),
		findings.CommitAdvice(c.faults.Subscriptions.Of(group, true).Client, d.groupType))
}

// wereDelivered reports whether the member of each partition has got records since the last write to it.
func (c *Control) wereDelivered(ctx context.Context, g *Group, partitions []Position) bool {
	q := observer.Request{WantsFacts: true}
	for _, p := range partitions {
		i := slices.IndexFunc(g.Members, func(m Member) bool { return m.ID == p.MemberID })
		if i < 0 || p.isHeld {
			return false
		}
		client := findings.NewClient(g.Members[i].ClientID, g.Members[i].host, "")
		reader := findings.NewReader(client, findings.Partition{Topic: p.Topic, Index: p.Partition})
		q.Questions = append(q.Questions, findings.Question{Reader: reader, ProbeFrom: -1})
	}
	isDelivered := make([]bool, len(partitions))
	_ = eachRunning(ctx, c, func(ctx context.Context, s *api.Server) error { // an error only hides the hint
		for i, a := range s.Observer.Respond(ctx, &q).Answers {
			isDelivered[i] = isDelivered[i] || a != nil && a.DeliveredTo >= partitions[i].End
		}
		return nil
	})
	return !slices.Contains(isDelivered, false)
}
