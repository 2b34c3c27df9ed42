package sim

import (
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/broker/internal/coordinator/txn"
	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
)

// coordinators runs the real coordinators in one incarnation of a broker. They are wired as in
// package broker/internal/request/coordinators, with events in place of goroutines.
type coordinators struct {
	b          *broker
	groups     *coordinator.Runtime[*group.Machine]
	txns       *coordinator.Runtime[*txn.Machine]
	stuckUntil int64 // new operations wait until then, as if the disk were busy
	slowUntil  int64 // until this time markers for other brokers are delayed
}

// newCoordinators starts the coordinators of a broker that was unfenced, and tells them which
// partitions the broker leads.
func newCoordinators(b *broker) *coordinators {
	x := &coordinators{b: b}
	b.w.note("broker %d serves requests", b.id)
	now := func() time.Time { return time.UnixMilli(b.w.now) }
	spawn := func(f func()) { b.schedule(b.schedulingDelay(), f) }
	x.groups = coordinator.New(coordinator.Config[*group.Machine]{
		New: func(int32, int32) *group.Machine {
			return group.New(&groupConfig, groupMetadata{b.img})
		},
		Log:       &topicLog{b, offsetsTopic},
		Changed:   x.groupsChanged,
		Now:       now,
		AfterFunc: b.afterFunc,
		Go:        spawn,
		Timeout:   coordinatorTimeout,
	})
	x.txns = coordinator.New(coordinator.Config[*txn.Machine]{
		New:       func(_, epoch int32) *txn.Machine { return txn.New(b.txnConfig(), x, epoch) },
		Log:       &topicLog{b, txnTopic},
		Changed:   x.txnsChanged,
		Send:      x.sendRequest,
		Now:       now,
		AfterFunc: b.afterFunc,
		Go:        spawn,
		Timeout:   coordinatorTimeout,
	})
	for topic := range b.img.Topics() {
		for n, partition := range topic.Partitions {
			x.notifyLeadership(topic.Name, int32(n), partition)
		}
	}
	return x
}

const coordinatorTimeout = 500 * time.Millisecond

var groupConfig = group.Config{
	MinSessionMs:            100,
	MaxSessionMs:            10_000,
	MaxSize:                 100,
	OffsetMetadataMaxBytes:  4096,
	OffsetsRetentionMs:      1 << 40,
	OffsetsRetentionCheckMs: 1 << 40,
	ConsumerMaxSize:         100,
	ConsumerMigrationPolicy: "bidirectional",
	ConsumerRegexRefreshMs:  1 << 30,
	Group: func(string) group.GroupConfig {
		return group.GroupConfig{ConsumerSessionMs: 1000, ConsumerHeartbeatMs: 100}
	},
}

func (b *broker) txnConfig() *txn.Config {
	return &txn.Config{
		MaxTimeoutMs:      60_000,
		AbortCheckMs:      200,
		ExpirationMs:      1 << 40,
		ExpirationCheckMs: 1 << 40,
		Version:           b.w.Version,
	}
}

// schedulingDelay returns how long a new goroutine waits for the processor, mostly 0.
func (b *broker) schedulingDelay() int64 {
	if b.w.chance(20) {
		return b.w.randomBetween(0, 50)
	}
	return 0
}

// alarm is a coordinator.Alarm.
type alarm struct {
	b          *broker
	fire       func()
	generation int // number of calls of Reset and Stop; only the newest counts
}

func (b *broker) afterFunc(d time.Duration, do func()) coordinator.Alarm {
	a := &alarm{b: b, fire: do}
	a.Reset(d)
	return a
}

// Stop implements coordinator.Alarm.
func (a *alarm) Stop() bool { a.generation++; return true }

// Reset implements coordinator.Alarm.
func (a *alarm) Reset(d time.Duration) bool {
	a.generation++
	mine := a.generation
	a.b.schedule(d.Milliseconds(), func() {
		if a.generation == mine {
			a.fire()
		}
	})
	return true
}

// stall makes the coordinators stuck for at least ms milliseconds. It never shortens an earlier
// stall: new operations would overtake the waiting ones, but a real shard runs them in the order of
// their arrival, as Kafka's event queue does.
func (x *coordinators) stall(ms int64) {
	x.stuckUntil = max(x.stuckUntil, x.b.w.now+ms)
}

// runUnlessStuck calls do once the coordinators are no longer stuck. Partitions do not wait, so
// they may have had other leaders in the meantime.
func (x *coordinators) runUnlessStuck(do func()) {
	if x.stuckUntil < x.b.w.now {
		do()
		return
	}
	x.b.schedule(x.stuckUntil-x.b.w.now, do)
}

// apply applies changed metadata, after the partitions have applied it. The machines hear of it a
// moment later.
func (x *coordinators) apply(d *controller.Delta) {
	x.runUnlessStuck(func() {
		for i := range d.Topics {
			topic := d.Topics[i].Topic
			for _, n := range d.Topics[i].Partitions {
				x.notifyLeadership(topic.Name, n, topic.Partition(n))
			}
		}
	})
	x.b.schedule(x.b.schedulingDelay(), func() {
		x.groups.DoAll(x.groupsChanged)
		x.txns.DoAll(x.txnsChanged)
	})
}

// notifyLeadership tells the runtime of a topic whether this broker leads the partition.
func (x *coordinators) notifyLeadership(topic string, n int32, p *controller.Partition) {
	runtime, ok := map[string]interface {
		Elected(partition, epoch int32)
		Resigned(partition, epoch int32)
	}{offsetsTopic: x.groups, txnTopic: x.txns}[topic]
	switch {
	case !ok:
	case p.Leader == x.b.id:
		runtime.Elected(n, p.LeaderEpoch)
	default:
		runtime.Resigned(n, p.LeaderEpoch)
	}
}

func (x *coordinators) groupsChanged(
	m *group.Machine, now int64, _ coordinator.Token,
) coordinator.Effects {
	return m.MetadataChanged(now, groupMetadata{x.b.img})
}

func (x *coordinators) txnsChanged(
	m *txn.Machine, now int64, _ coordinator.Token,
) coordinator.Effects {
	return m.MetadataChanged(now, x)
}

// Leader implements txn.Metadata.
func (x *coordinators) Leader(topic string, n int32) (node int32, ok bool) {
	p := x.b.img.Topic(topic).Partition(n)
	if p == nil {
		return -1, false
	}
	return p.Leader, true
}

var errLost = errors.New("no answer")

// sendRequest carries out the requests of the transaction coordinator.
func (x *coordinators) sendRequest(send coordinator.Send, answered func(answer any, err error)) {
	b := x.b
	switch r := send.Request.(type) {
	case txn.AllocateIDs:
		over := false
		finish := func(answer any, err error) {
			if !over {
				over = true
				answered(answer, err)
			}
		}
		b.submit(&kmsg.AllocateProducerIDsRequest{BrokerID: b.id, BrokerEpoch: b.epoch},
			func(r kmsg.Response) {
				a := r.(*kmsg.AllocateProducerIDsResponse)
				finish(txn.IDs{
					First: a.ProducerIDStart,
					Count: int64(a.ProducerIDLen),
				}, codeErr(protocol.Code(a.ErrorCode)))
			})
		b.schedule(maxAnswerMs, func() { finish(nil, errLost) })
	case *kmsg.WriteTxnMarkersRequest:
		if send.Node == b.id {
			b.writeMarkers(r, func(a any) { answered(a, nil) })
			return
		}
		// Markers of a coordinator that has lost its partition may arrive late even with version 1,
		// because no coordinator keeps track of them any more.
		m := request{handle: func(to *broker, reply func(any)) { to.writeMarkers(r, reply) }}
		outdated := b.w.broker(send.Node).watchForNewerTxn(r)
		m.mayArriveLate = func() bool {
			newest := b.w.quorum.committed.Topic(txnTopic).Partition(0).LeaderEpoch
			return b.w.Version >= 2 || newest > r.Markers[0].CoordinatorEpoch && !outdated()
		}
		if x.slowUntil > b.w.now {
			m.delayMs = b.w.randomBetween(0, maxAnswerMs)
		}
		b.callBroker(send.Node, m, func(a any) {
			if a == nil {
				answered(nil, errLost)
				return
			}
			answered(a, nil)
		})
	}
}

// watchForNewerTxn returns a function that reports whether a producer has begun another transaction
// since, which one of the markers would end. With version 1, the leader of the partition cannot
// know that the marker is old, neither here nor in Kafka. Version 2 changes the epoch of the
// producer.
func (b *broker) watchForNewerTxn(q *kmsg.WriteTxnMarkersRequest) func() bool {
	var checks []func() bool
	for _, marker := range q.Markers {
		for _, t := range marker.Topics {
			for _, n := range t.Partitions {
				end := int64(0)
				if r := b.findReplica(t.Topic, n); r != nil {
					end = r.log.End()
				}
				checks = append(checks, func() bool {
					r := b.findReplica(t.Topic, n)
					return r != nil &&
						slices.ContainsFunc(r.partition.DescribeProducers(),
							func(state partition.ProducerState) bool {
								return state.ID == marker.ProducerID && state.TxnFirst >= end
							})
				})
			}
		}
	}
	return func() bool {
		return slices.ContainsFunc(checks, func(check func() bool) bool { return check() })
	}
}

func codeErr(c protocol.Code) error {
	if c == protocol.None {
		return nil
	}
	return c
}

// callBroker sends a request to another broker. The answer is dropped if this broker crashes or
// stops first.
func (b *broker) callBroker(to int32, q request, answered func(any)) {
	life := b.incarnation
	b.w.sendRequest(b.id, to, q, func(a any) {
		if b.up && b.incarnation == life {
			answered(a)
		}
	})
}

// codeOf returns the error code that a client gets for an error of a coordinator's runtime.
func codeOf(err error) protocol.Code {
	var code protocol.Code
	switch {
	case err == nil:
		return protocol.None
	case errors.Is(err, coordinator.ErrLoading):
		return protocol.CoordinatorLoadInProgress
	case errors.Is(err, coordinator.ErrNotCoordinator):
		return protocol.NotCoordinator
	case errors.As(err, &code) && code != protocol.NotLeaderOrFollower &&
		code != protocol.FencedLeaderEpoch && code != protocol.NetworkException:
		return code
	}
	return protocol.CoordinatorNotAvailable
}

// groupMetadata implements group.Metadata. It has no racks, because no group has members.
type groupMetadata struct{ img *controller.Image }

func (m groupMetadata) Version() int64 { return m.img.Offset }

func (m groupMetadata) TopicID(name string) (protocol.UUID, bool) {
	t := m.img.Topic(name)
	if t == nil {
		return protocol.UUID{}, false
	}
	return t.ID, true
}

func (m groupMetadata) TopicName(id protocol.UUID) (string, bool) {
	t := m.img.TopicByID(id)
	if t == nil {
		return "", false
	}
	return t.Name, true
}

func (m groupMetadata) Partitions(name string) int32 {
	return int32(len(m.img.Topic(name).Partitions))
}

func (m groupMetadata) Racks(string, int32) []string { return nil }

func (m groupMetadata) Topics() iter.Seq[string] {
	return func(yield func(string) bool) {
		for t := range m.img.Topics() {
			if !yield(t.Name) {
				return
			}
		}
	}
}
