package rebalance

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/internal/report/balance"
	"weir/internal/report/status"
	"weir/protocol"
)

// IsLeaving reports whether a broker is being removed.
func (l *Layout) IsLeaving(id int32) bool { return l.hasState(id, balance.Leaving) }

// PlanRemoval returns the moves that drain a broker, as far as they have not started, and the
// partitions that cannot leave it. The controller plans for itself, and may choose other targets.
func (l *Layout) PlanRemoval(id int32) (*Plan, error) {
	if l.Status == nil {
		return nil, errors.New("the active controller is not Weir's, or is too old to drain a broker; move the " +
			"replicas with kafka-reassign-partitions, and then run kafka-cluster unregister")
	}
	c := l.cluster()
	at := slices.IndexFunc(c.Brokers, func(b balance.Broker) bool { return b.ID == id })
	switch {
	case at >= 0:
		c.Brokers[at].State = balance.Leaving
	case l.Replicas()[id] > 0: // unregistered without a drain
		c.Brokers = append(c.Brokers, balance.Broker{ID: id, State: balance.Leaving})
	default:
		return nil, fmt.Errorf("broker %d does not exist, so it may have been removed already; weir brokers "+
			"lists the brokers", id)
	}
	if !slices.ContainsFunc(c.Brokers, func(b balance.Broker) bool { return b.State <= balance.Closed }) {
		return nil, fmt.Errorf("without broker %d, no broker would be in service; start another one first", id)
	}
	c.Brokers = balance.OnlyLeaving(c.Brokers, l.Replicas())
	for _, t := range c.Topics {
		for n := range t.Partitions { // a running move to the broker does not take its replica away
			t.Partitions[n].Moving = t.Partitions[n].Moving && !slices.Contains(t.Partitions[n].Replicas, id)
		}
	}
	result := balance.Plan(c, balance.Drain)
	overfilled := result.Overfilled
	if len(result.Stuck) > 0 { // the equal, empty disks of a new broker look like one
		c.SeparateDisks = true
		result = balance.Plan(c, balance.Drain)
	}
	return &Plan{
		Overfilled: overfilled,
		Moves:      slices.DeleteFunc(result.Moves, func(m balance.Move) bool { return !slices.Contains(m.From, id) }),
		Stuck:      l.stuckOf(slices.DeleteFunc(result.Stuck, func(s balance.Stuck) bool { return s.Broker != id })),
	}, nil
}

// Send sends a command that starts or stops the drain of brokers.
func Send(ctx context.Context, c *client.Client, command balance.Command) error {
	q := client.ReassignRequest(nil, false)
	balance.Attach(&q.UnknownTags, command)
	_, err := c.SendReassignments(ctx, q)
	return err
}

// DrainProgress returns what is left to drain a broker, and whether any of its replicas is being copied.
func (l *Layout) DrainProgress(id int32) (p Progress, isCopying bool, err error) {
	plan, err := l.PlanRemoval(id)
	if err != nil {
		return p, false, err
	}
	p = Progress{Left: l.Replicas()[id], BytesLeft: plan.Bytes(), Stuck: plan.Stuck}
	for _, key := range client.SortedPartitions(l.Running) {
		if !slices.Contains(l.Running[key].Replicas, id) {
			continue
		}
		p.BytesLeft += l.bytesLeft(key)
		if why := l.whyStuck(key); why != "" {
			p.Stuck = append(p.Stuck, Stuck{key.Topic, key.Partition, why})
		} else {
			isCopying = true
		}
	}
	if len(p.Stuck) == 0 && l.IsLeaving(id) && l.Status.DrainWaiting != "" {
		for _, m := range plan.Moves {
			p.Stuck = append(p.Stuck, Stuck{m.Topic, m.Partition, l.Status.DrainWaiting})
		}
	}
	// Why such replicas do not move is unknown, and without an entry the wait would never end.
	if len(p.Stuck)+len(plan.Moves) == 0 && p.Left > 0 && l.IsLeaving(id) && l.HiddenReplicas() > 0 {
		p.Stuck = append(p.Stuck, Stuck{"?", -1, "the remaining replicas belong to topics that the user is not " +
			"authorized to describe"})
	}
	return p, isCopying, nil
}

// AwaitDrain waits until the controller has moved all replicas of a broker. With ErrStuck, it
// returns the partitions that cannot move. The drain continues after an error.
func (w *Watcher) AwaitDrain(ctx context.Context, id int32) ([]Stuck, error) {
	for most, before := 0, 0; ; {
		l, err := w.look(ctx)
		if err != nil {
			return nil, err
		}
		if l.Status != nil && l.Replicas()[id] == 0 && (l.IsLeaving(id) || !l.IsRegistered(id)) {
			return nil, nil
		}
		p, isCopying, err := l.DrainProgress(id)
		if err != nil {
			return nil, err
		}
		if !l.IsLeaving(id) {
			return nil, fmt.Errorf("the removal of broker %d was cancelled by another client", id)
		}
		most = max(most, p.Left)
		p.Done = most - p.Left
		if err := w.report(p, len(p.Stuck) > 0 && !isCopying && p.Left == before); err != nil {
			return p.Stuck, err
		}
		before = p.Left
	}
}

// IsRegistered reports whether a broker is registered, or is still being removed.
func (l *Layout) IsRegistered(id int32) bool {
	return slices.ContainsFunc(l.Brokers, func(b balance.Broker) bool { return b.ID == id })
}

// Unregister unregisters a drained broker. The controller hands over its vote first.
func (w *Watcher) Unregister(ctx context.Context, id int32) error {
	return w.retry(ctx, func() error {
		l, err := Read(ctx, w.Client)
		switch {
		case err != nil:
			return err
		case l.Status != nil && !l.IsRegistered(id) && l.Replicas()[id] == 0: // by an earlier attempt
			return nil
		case !l.IsLeaving(id) || l.Replicas()[id] > 0:
			return rejection{fmt.Errorf("broker %d has replicas or is not being removed; start the removal again", id)}
		}
		q := kmsg.NewPtrUnregisterBrokerRequest()
		q.BrokerID = id
		answer, err := w.Client.Manage(ctx, "unregisterBroker", q)
		if err != nil {
			return err
		}
		resp := answer.(*kmsg.UnregisterBrokerResponse)
		switch err := client.Failure(resp.ErrorCode, resp.ErrorMessage); protocol.Code(resp.ErrorCode) {
		case protocol.BrokerIDNotRegistered:
			return nil
		case protocol.InvalidRequest:
			return rejection{err}
		default:
			return err
		}
	})
}

// MayVote reports whether an unregistered node is still a voter, or whether that is unknown. Stopping
// it may then cost the cluster its controller.
func MayVote(ctx context.Context, c *client.Client, id int32) bool {
	s := c.ReadClusterState(ctx, &kadm.Metadata{})
	return s.Member(id).Voter || !slices.ContainsFunc(s.Members, func(m status.Member) bool { return m.Voter })
}
