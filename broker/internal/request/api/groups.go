package api

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/internal/text/java"
	"weir/protocol"
	"weir/security/acl"
)

// Groups is the part of the group coordinator that runs on this broker; coordinator.Runtime
// implements it.
type Groups interface {
	// Do runs an operation in a partition of __consumer_offsets. It calls done once, possibly
	// before it returns.
	Do(partition int32, op coordinator.Operation[*group.Machine], done coordinator.Done)
	// Partitions returns the partitions that this broker coordinates, loaded or not.
	Partitions() []int32
	// Wait returns when the partition has loaded or is no longer coordinated here, or with an error
	// when ctx is done.
	Wait(ctx context.Context, partition int32) error
}

// offsetsTopic holds the state of groups.
const offsetsTopic = "__consumer_offsets"

// groupPartition returns the partition of __consumer_offsets for a group.
func (s *Server) groupPartition(id string) int32 {
	return keyPartition(id, s.coordinatorPartitions(offsetsTopic, "offsets.topic.num.partitions"))
}

// coordinatorPartitions returns the number of partitions that a coordinator's topic has, or will
// have.
func (s *Server) coordinatorPartitions(topic, setting string) int32 {
	if t := s.Image().Topic(topic); t != nil {
		return int32(len(t.Partitions))
	}
	return int32(s.Config.Int(setting))
}

// keyPartition computes Kafka's Utils.abs(key.hashCode()) % n.
func keyPartition(key string, n int32) int32 {
	h := java.HashCode(key)
	if h == -1<<31 {
		return 0
	}
	return max(h, -h) % n
}

// CoordinatorCode returns the client's error code for an operation that the coordinator could not
// run. It follows Kafka's CoordinatorOperationExceptionHelper, and TransactionStateManager for
// failed appends.
func (s *Server) CoordinatorCode(err error) protocol.Code {
	var code protocol.Code
	switch {
	case err == nil:
		return protocol.None
	case errors.Is(err, coordinator.ErrLoading):
		return protocol.CoordinatorLoadInProgress
	case errors.Is(err, coordinator.ErrNotCoordinator):
		return protocol.NotCoordinator
	case errors.Is(err, coordinator.ErrTimeout), errors.Is(err, coordinator.ErrDamaged):
		return protocol.CoordinatorNotAvailable
	case errors.As(err, &code):
		switch code {
		case protocol.NotLeaderOrFollower, protocol.KafkaStorageError, protocol.FencedLeaderEpoch:
			return protocol.NotCoordinator
		case protocol.UnknownTopicOrPartition, protocol.NotEnoughReplicas,
			protocol.NotEnoughReplicasAfterAppend, protocol.RequestTimedOut:
			return protocol.CoordinatorNotAvailable
		case protocol.NetworkException:
			return protocol.CoordinatorLoadInProgress
		case protocol.MessageTooLarge, protocol.RecordListTooLarge:
			return protocol.UnknownServerError
		}
		return code
	}
	s.Log.Error("coordinator operation failed", "error", err.Error())
	return protocol.UnknownServerError
}

// coordinatorCall is a request that the coordinator answers in one or more operations.
type coordinatorCall struct {
	mu       sync.Mutex
	left     int
	ready    chan struct{} // closed when all results are there; nil while nothing waits
	outcomes []operationResult
	// onResult sees each result before the client can. An operation may set it.
	onResult func(response any, code protocol.Code)

	// These fields are for responses much larger than their requests: the estimated memory for each
	// result, and the total so far. Above limit, further operations are not run.
	weigh func(response any) int
	spent atomic.Int64
	limit int

	// Only the coordinator knows the size of a result, so the operations first run without a
	// reservation. Their results are kept while they need none. Otherwise, they are only weighed, and
	// the operations, which must only read, run again when that much is reserved.
	isReserved bool
	repeats    []func()
}

// newWeighedCall returns a coordinatorCall for n read-only operations whose results may be large.
func newWeighedCall(c *Call, n int, weigh func(response any) int) *coordinatorCall {
	a := newCoordinatorCall(n)
	a.weigh, a.limit = weigh, c.maxResponse()
	return a
}

// operationResult is the result of one operation, or a code if the coordinator could not run it.
type operationResult struct {
	response any
	code     protocol.Code
}

func newCoordinatorCall(n int) *coordinatorCall {
	return &coordinatorCall{left: n, outcomes: make([]operationResult, n)}
}

// runInGroup runs the i-th operation, in the partition of a group.
func (a *coordinatorCall) runInGroup(
	s *Server, i int, id string, op coordinator.Operation[*group.Machine],
) {
	a.runInPartition(s, i, s.groupPartition(id), op)
}

// limitResults skips an operation if the earlier results are already too large.
func limitResults[M coordinator.Machine](
	a *coordinatorCall, op coordinator.Operation[M],
) coordinator.Operation[M] {
	if a.weigh == nil {
		return op
	}
	return func(m M, now int64, t coordinator.Token) coordinator.Effects {
		if a.spent.Load() > int64(a.limit) {
			return coordinator.Effects{
				Replies: []coordinator.Reply{{To: t, Response: protocol.InvalidRequest}},
			}
		}
		return op(m, now, t)
	}
}

// runInPartition runs the i-th operation in a partition.
func (a *coordinatorCall) runInPartition(
	s *Server, i int, partition int32, op coordinator.Operation[*group.Machine],
) {
	if a.weigh != nil && !a.isReserved {
		a.repeats = append(a.repeats, func() { a.runInPartition(s, i, partition, op) })
	}
	s.Groups.Do(partition, limitResults(a, op), func(response any, err error) {
		a.storeResult(i, response, s.CoordinatorCode(err))
	})
}

// storeResult stores the result of the i-th operation.
func (a *coordinatorCall) storeResult(i int, response any, code protocol.Code) {
	if a.onResult != nil {
		a.onResult(response, code)
	}
	if refused, ok := response.(protocol.Code); ok && a.weigh != nil {
		response = nil
		code = refused
	} else if response != nil && a.weigh != nil {
		if a.spent.Add(int64(a.weigh(response))); a.needsReservation() {
			response = nil
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.outcomes[i] = operationResult{response, code}
	a.left--
	if a.left == 0 && a.ready != nil {
		close(a.ready)
	}
}

func (a *coordinatorCall) needsReservation() bool {
	return !a.isReserved && a.spent.Load() > UncountedBytes
}

// respond returns the response that build makes of the results: at once if all results are there,
// and a Pending otherwise.
func (a *coordinatorCall) respond(build func(outcomes []operationResult) Response) Response {
	a.mu.Lock()
	// gives a busy shard the chance to finish, which is cheaper than waiting for a signal
	if a.left > 0 {
		a.mu.Unlock()
		runtime.Gosched()
		a.mu.Lock()
	}
	isComplete := a.left == 0
	a.mu.Unlock()
	if isComplete && !a.needsReservation() {
		return build(a.outcomes)
	}
	return &Pending{Wait: func(ctx context.Context) (Response, error) {
		err := a.wait(ctx)
		if err == nil && a.needsReservation() {
			err = a.repeatWithReservation(ctx)
		}
		if err != nil {
			return nil, err
		}
		return build(a.outcomes), nil
	}}
}

// wait waits until all results are there.
func (a *coordinatorCall) wait(ctx context.Context) error {
	a.mu.Lock()
	if a.left == 0 {
		a.mu.Unlock()
		return nil
	}
	ready := make(chan struct{})
	a.ready = ready
	a.mu.Unlock()
	select {
	case <-ready:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// repeatWithReservation runs the operations again, and keeps their results.
func (a *coordinatorCall) repeatWithReservation(ctx context.Context) error {
	if reserveLate(ctx, int(a.spent.Swap(0))); ctx.Err() != nil {
		return ctx.Err()
	}
	a.isReserved, a.left, a.ready = true, len(a.repeats), nil
	for _, run := range a.repeats {
		run()
	}
	return a.wait(ctx)
}

// askGroup runs one operation on a group. It answers with the coordinator's result, or calls failed
// with a code.
func (s *Server) askGroup(
	id string, op coordinator.Operation[*group.Machine], failed func(code protocol.Code) Response,
) Response {
	a := newCoordinatorCall(1)
	a.runInGroup(s, 0, id, op)
	return a.respond(func(outcomes []operationResult) Response {
		if o := &outcomes[0]; o.code == protocol.None {
			return o.response
		}
		return failed(outcomes[0].code)
	})
}

// askAsMember is askGroup for the request of a member, whose rejection it reports.
func (s *Server) askAsMember(
	c *Call, id string, op coordinator.Operation[*group.Machine], failed func(code protocol.Code) Response,
) Response {
	a, hooks, q := newCoordinatorCall(1), s.beginMemberRequest(c), c.Body
	a.runInGroup(s, 0, id, op)
	return a.respond(func(outcomes []operationResult) Response {
		if o := &outcomes[0]; o.code == protocol.None {
			hooks.onGroupResponse(id, q, o.response)
			s.shortenHeartbeat(id, o.response)
			return o.response
		}
		return failed(outcomes[0].code)
	})
}

// groupClient returns the client's description for a group member.
func (s *Server) groupClient(c *Call) group.Client {
	session := c.Session // a copy, because the coordinator may use it after c is reused
	return group.Client{
		ID:          string(c.Header.ClientID),
		Host:        "/" + session.RemoteHost,
		MayDescribe: func(topic string) bool { return s.allows(session, acl.Describe, acl.Topic, topic) },
	}
}

// mayGroup reports whether the session may do an operation on a group.
func (s *Server) mayGroup(who *Session, op acl.Operation, id string) bool {
	return s.may(who, op, acl.Group, id)
}
