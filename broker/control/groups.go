package control

import (
	"context"
	"fmt"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/broker/internal/request/api"
)

// Describe returns the members of a group, and its progress in each partition.
func (c *Control) Describe(ctx context.Context, name string) (g *Group, err error) {
	err = c.retry(ctx, fmt.Sprintf("describing group %q", name), func() error {
		v, err := newView(ctx, c)
		if err == nil {
			g, err = v.describeGroup(ctx, name, scope{withGone: true})
		}
		return err
	})
	return g, err
}

// operation is an operation of the group coordinator.
type operation = coordinator.Operation[*group.Machine]

// changeGroup runs the operation that plan makes of the current state of a group.
func changeGroup(ctx context.Context, c *Control, name string, plan func(view, *Group) (operation, error)) error {
	return c.retry(ctx, fmt.Sprintf("changing group %q", name), func() error {
		v, err := newView(ctx, c)
		if err != nil {
			return err
		}
		g, err := v.readGroup(ctx, name)
		if err != nil {
			return err
		}
		op, err := plan(v, g)
		if err != nil {
			return err
		}
		return v.atCoordinator(ctx, name, func(ctx context.Context, s *api.Server) error {
			return s.ChangeGroup(ctx, name, op)
		})
	})
}

// Rebalance makes the members of a classic group join again, and evicts those of other groups.
func (c *Control) Rebalance(ctx context.Context, name string) error {
	return changeGroup(ctx, c, name, func(_ view, g *Group) (operation, error) {
		if len(g.Members) == 0 {
			return nil, fmt.Errorf("group %q has no members to rebalance: wait for its positions first", name)
		}
		return func(m *group.Machine, now int64, t coordinator.Token) coordinator.Effects {
			return m.Rebalance(now, t, name)
		}, nil
	})
}

// Evict removes the members with a member id, instance id or client id, or all members for "".
func (c *Control) Evict(ctx context.Context, name, member string) error {
	return changeGroup(ctx, c, name, func(_ view, g *Group) (operation, error) {
		var ids []string
		for _, m := range g.Members {
			if member == "" || member == m.ID || member == m.InstanceID || member == m.ClientID {
				ids = append(ids, m.ID)
			}
		}
		if ids == nil && member == "" {
			return nil, notFound("group %q has no members to evict", name)
		} else if ids == nil {
			return nil, notFound("group %q has no member with the member id, instance id or client id %q; %v",
				name, member, g)
		}
		return func(m *group.Machine, now int64, t coordinator.Token) coordinator.Effects {
			return m.Evict(now, t, name, ids)
		}, nil
	})
}

// Rewinding says which offsets of a group go back, and where.
type Rewinding struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`     // "": all partitions that have an offset
	Partition *int32 `json:"partition"` // nil: all partitions of Topic
	Offset    *int64 `json:"offset"`    // nil: the log start offset
}

// Rewind sets committed offsets and evicts all members, which then join again and begin there.
func (c *Control) Rewind(ctx context.Context, r Rewinding) error {
	if r.Topic == "" && r.Partition != nil {
		return invalid("partition requires a topic")
	}
	return changeGroup(ctx, c, r.Group, func(v view, g *Group) (operation, error) {
		partitions, err := v.partitionsToRewind(&r, g)
		if err != nil {
			return nil, err
		}
		var offsets []group.RestoredOffset
		for _, tp := range partitions {
			b, err := v.bounds(ctx, tp.topic, tp.partition)
			if err != nil {
				return nil, err
			}
			to := b.start
			if r.Offset != nil {
				if to = *r.Offset; to < b.start || to > b.end {
					return nil, invalid("offset %d is not in %s-%d, which has offsets %d to %d", to, tp.topic,
						tp.partition, b.start, b.end)
				}
			}
			offsets = append(offsets, group.RestoredOffset{
				Topic: tp.topic, TopicID: v.Topic(tp.topic).ID, Partition: tp.partition, Offset: to, LeaderEpoch: -1,
			})
		}
		err = v.atCoordinator(ctx, r.Group, func(_ context.Context, s *api.Server) error {
			for i := 0; g.Type == "classic" && i < len(g.Members); i++ {
				s.NoteRewind(r.Group, g.Members[i].ID)
			}
			return nil
		})
		return func(m *group.Machine, now int64, t coordinator.Token) coordinator.Effects {
			return m.Rewind(now, t, r.Group, offsets)
		}, err
	})
}

func (v view) partitionsToRewind(r *Rewinding, g *Group) (all []topicPartition, err error) {
	if g.Type == "share" {
		return nil, fmt.Errorf("%q is a share group: close its consumers, and use kafka-share-groups --reset-offsets", g.Name)
	}
	if r.Topic == "" {
		for tp := range g.offsets {
			if v.Topic(tp.topic) != nil {
				all = append(all, tp)
			}
		}
		if all == nil {
			return nil, fmt.Errorf("group %q has no committed offsets: wait until it has caught up, or specify "+
				"a topic", g.Name)
		}
		return all, nil
	}
	t, err := v.topic(r.Topic, r.Partition)
	for p := int32(0); err == nil && int(p) < len(t.Partitions); p++ {
		if r.Partition == nil || *r.Partition == p {
			all = append(all, topicPartition{r.Topic, p})
		}
	}
	return all, err
}
