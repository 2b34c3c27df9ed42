package api

import (
	"context"
	"errors"
	"fmt"
	"time"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
)

// offsetsTopicAttempts is how often RestoreOffsets tries to create the topic of the coordinator. An
// attempt ends when the controller has refused it, or after autoCreateWait.
const offsetsTopicAttempts = 10

// restorePause is the pause before a group coordinator that is not ready is asked again.
const restorePause = time.Millisecond

// RestoreOffsets stores the offsets that groups had when their cluster was branched, by the names
// of the groups. It creates the topic of the group coordinator if necessary. All partitions of that
// topic must be on this broker.
func (s *Server) RestoreOffsets(ctx context.Context, groups map[string][]group.RestoredOffset) error {
	if len(groups) == 0 {
		return nil
	}
	for range offsetsTopicAttempts {
		if s.Image().Topic(offsetsTopic) == nil {
			s.created.create(s, []string{offsetsTopic}, nil, nil)
		}
	}
	if s.Image().Topic(offsetsTopic) == nil {
		return fmt.Errorf("the topic %s could not be created", offsetsTopic)
	}
	failed := make(chan error, len(groups))
	for name, offsets := range groups {
		r := restoration{
			ctx:  ctx,
			s:    s,
			name: name,
			left: offsets,
			done: func(err error) { failed <- err },
		}
		r.storeNext()
	}
	var all error
	for range groups {
		all = errors.Join(all, <-failed)
	}
	return all
}

// restoration stores the offsets of one group.
type restoration struct {
	ctx  context.Context
	s    *Server
	name string
	left []group.RestoredOffset
	done func(error)
}

// storeNext stores as many offsets as fit into one operation of the coordinator, and then the rest.
func (r *restoration) storeNext() {
	if r.ctx.Err() != nil {
		r.done(fmt.Errorf("the offsets of group %s were not stored: %w", r.name,
			context.Cause(r.ctx)))
		return
	}
	op := func(m *group.Machine, now int64, t coordinator.Token) coordinator.Effects {
		return m.RestoreOffsets(now, t, r.name, r.left)
	}
	r.s.Groups.Do(r.s.groupPartition(r.name), op, func(reply any, err error) {
		stored, _ := reply.(int)
		switch {
		case errors.Is(err, coordinator.ErrLoading), errors.Is(err, coordinator.ErrNotCoordinator):
			// It loads its state, or does not know yet that this broker leads the partition.
			time.AfterFunc(restorePause, r.storeNext)
		case err != nil:
			r.done(fmt.Errorf("the offsets of group %s were not stored: %w", r.name,
				protocol.Code(r.s.CoordinatorCode(err))))
		case stored < len(r.left):
			r.left = r.left[stored:]
			go r.storeNext() // Done must not block
		default:
			r.done(nil)
		}
	})
}
