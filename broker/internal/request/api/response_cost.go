package api

import (
	"context"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/controller"
	"weir/internal/sys/budget"
	"weir/protocol"
)

// Room reserves memory for a response.
type Room interface {
	// Reserve reserves bytes until the response is written, in addition to earlier reservations. It
	// may block. A handler returns its error.
	Reserve(bytes int) error
	// BeginRead and EndRead have no effect: responses reserve the memory for their records.
	BeginRead() int32
	EndRead()
}

// connRoom is the Room of a request that has arrived on a connection.
type connRoom interface {
	Limits() budget.Limits
	// RetainFrame keeps the request valid until release is called, or returns nil if it cannot.
	RetainFrame() (release func())
	// Park returns the request's reservations, as far as possible, until resume is called.
	Park() (resume func())
}

// UncountedBytes is the size up to which a request or a response needs no reservation.
const UncountedBytes = 16 << 10

// LateRoom reserves memory for a response that is built at the end of Pending.Wait.
type LateRoom interface {
	// ReserveLate makes the response's reservation at least bytes. It may block until the connection
	// is closed.
	ReserveLate(bytes int)
}

type lateRoomKey struct{}

// WithLateRoom returns a context for Pending.Wait.
func WithLateRoom(ctx context.Context, room LateRoom) context.Context {
	return context.WithValue(ctx, lateRoomKey{}, room)
}

// reserveLate calls the LateRoom of ctx, if there is one.
func reserveLate(ctx context.Context, bytes int) {
	if room, ok := ctx.Value(lateRoomKey{}).(LateRoom); ok {
		room.ReserveLate(bytes)
	}
}

// park must precede a wait in the handler's own goroutine, if a client chooses its length.
func (c *Call) park() (resume func()) {
	if room, ok := c.Room.(connRoom); ok {
		return room.Park()
	}
	return func() {}
}

// MaxAnswer limits the memory that one response may take while it is built and encoded, by the
// estimate of its handler. It is enough for 500,000 partitions in Metadata, or all settings of
// 15,000 topics. All responses together may take twice as much.
const MaxAnswer = 64 << 20

func (c *Call) limits() budget.Limits {
	if room, ok := c.Room.(connRoom); ok {
		return room.Limits()
	}
	return budget.Limits{}
}

// maxResponse returns MaxAnswer, or less if the process has little memory.
func (c *Call) maxResponse() int { return min(MaxAnswer, c.limits().Shared()/8) }

// reserveAnswer reserves memory for a response that can be much larger than its request.
func (c *Call) reserveAnswer(bytes int) error {
	if bytes > MaxAnswer {
		return fmt.Errorf("%w: the response to %s would take %d bytes, and the limit is %d",
			protocol.ErrMalformed, kmsg.NameForKey(c.Header.Key), bytes, MaxAnswer)
	}
	if bytes > c.maxResponse() {
		return fmt.Errorf("%w: the response to %s would take %d bytes, but the memory limit of %s allows %d",
			budget.ErrTooLarge, kmsg.NameForKey(c.Header.Key), bytes, c.limits().DescribeMemory(), c.maxResponse())
	}
	return c.reserve(bytes)
}

// reserve reserves memory for a response of any size.
func (c *Call) reserve(bytes int) error {
	if c.Room == nil {
		return nil
	}
	return c.Room.Reserve(bytes)
}

// createdSettingCost estimates the memory for one setting of a new topic.
const createdSettingCost = 150

// Estimated memory for a topic and a partition in a response, without replicas.
const (
	topicCost     = 400
	partitionCost = 200
)

// estimateSize estimates the memory for the response. A topic that does not exist yet counts as one
// partition.
func (w *metadataWork) estimateSize() int {
	n := (len(w.unknownIDs) + len(w.denied)) * topicCost
	for _, t := range w.all {
		n += costOf(t)
	}
	for _, name := range w.names {
		n += costOf(w.img.Topic(name))
	}
	return n
}

// costOf estimates the memory for a topic in Metadata; nil is an unknown topic. Only the encoded
// topic stays in memory. It counts twice, because the server first takes a buffer for half of the
// estimate, and would have to copy a buffer that is too small.
func costOf(t *controller.Topic) int {
	if t == nil {
		return topicCost
	}
	n := 40 + len(t.Name)
	if len(t.Partitions) > 0 {
		n += len(t.Partitions) * (30 + 8*len(t.Partitions[0].Replicas))
	}
	return 2 * n
}

// Estimated memory for a resource and a setting in DescribeConfigs. As in Metadata, only the
// encoded resource stays in memory, and counts twice.
const (
	resourceCost = 100
	settingCost  = 90
	synonymsCost = 150
	docCost      = 250
)

// reserve reserves memory for the response, and returns how many of the resources fit.
func (d *describer) reserve(call *Call, q *kmsg.DescribeConfigsRequest) (fit int, err error) {
	each := settingCost
	times := 2
	if d.synonyms {
		each = each + synonymsCost
		times = 4
	}
	if d.docs {
		each += docCost
	}
	cost := 0 // an error takes no more than the name and a message
	for i := range q.Resources {
		cost += resourceCost + 2*len(q.Resources[i].ResourceName)
	}
	most := maxSettings()
	for ; fit < len(q.Resources); fit++ {
		r := &q.Resources[fit]
		set := d.img.Config(int8(r.ResourceType), r.ResourceName)
		n := most[int8(r.ResourceType)] + countInternal(set)
		if len(r.ConfigNames) > 0 {
			n = min(n, len(r.ConfigNames))
		}
		switch kind := int8(r.ResourceType); {
		case kind == controller.TopicConfig && d.img.Topic(r.ResourceName) == nil:
			n = 0
		case kind == controller.BrokerLoggerConfig: // loggers have neither synonyms nor documentation
			n *= settingCost
		default:
			n *= each
		}
		for _, value := range set {
			n += times * len(value)
		}
		if cost+n > call.maxResponse() {
			break
		}
		cost += n
	}
	return fit, call.reserveAnswer(cost)
}

// countInternal counts settings that are described only where they are set.
func countInternal(set map[string]string) (n int) {
	for name := range set {
		if s := config.Lookup(config.TopicScope, name); s != nil && s.Internal {
			n++
		}
	}
	return n
}

// maxSettings returns the largest number of settings for each type of resource, without the
// internal settings of topics.
var maxSettings = sync.OnceValue(func() map[int8]int {
	topics := 0
	for _, s := range config.Settings(config.TopicScope) {
		if !s.Internal {
			topics++
		}
	}
	return map[int8]int{
		controller.TopicConfig:         topics,
		controller.BrokerConfig:        len(config.Settings(config.BrokerScope)),
		controller.GroupConfig:         len(config.Settings(config.GroupScope)),
		controller.ClientMetricsConfig: len(config.Settings(config.ClientMetricsScope)),
		controller.BrokerLoggerConfig:  64,
	}
})

// Estimated memory for each element, without strings and bytes. Encoded data counts three times,
// because the growing buffer is copied.
const (
	describedCost = 600 // a group
	offsetCost    = 200
	memberCost    = 600
	producerCost  = 300
	// one element of a list
	listedCost = 200
)

func weighOffsets(response any) int {
	n := describedCost
	for _, t := range response.(*kmsg.OffsetFetchResponseGroup).Topics {
		n += topicCost + offsetCost*len(t.Partitions)
		for i := range t.Partitions {
			n += 3 * len(*t.Partitions[i].Metadata)
		}
	}
	return n
}

func weighGroup(response any) int {
	n := describedCost
	for i := range response.(*kmsg.DescribeGroupsResponseGroup).Members {
		m := &response.(*kmsg.DescribeGroupsResponseGroup).Members[i]
		// encoded data that belongs to the group
		n += memberCost + 3*(len(m.ProtocolMetadata)+len(m.MemberAssignment))
	}
	return n
}

func weighConsumerGroup(response any) int {
	n := describedCost
	topics := func(all []kmsg.AssignmentTopicPartition) {
		for i := range all {
			n += topicCost + 20*len(all[i].Partitions)
		}
	}
	for i := range response.(*kmsg.ConsumerGroupDescribeResponseGroup).Members {
		m := &response.(*kmsg.ConsumerGroupDescribeResponseGroup).Members[i]
		n += memberCost
		for _, t := range m.SubscribedTopics {
			n += 4*len(t) + 16
		}
		topics(m.Assignment.TopicPartitions)
		topics(m.TargetAssignment.TopicPartitions)
	}
	return n
}

func weighShareGroup(response any) int {
	n := describedCost
	members := response.(*kmsg.ShareGroupDescribeResponseGroup).Members
	for i := range members {
		n += memberCost
		for _, t := range members[i].SubscribedTopicNames {
			n += 4*len(t) + 16
		}
		for _, tp := range members[i].Assignment.TopicPartitions {
			n += topicCost + 20*len(tp.Partitions)
		}
	}
	return n
}

func weighStreamsGroup(response any) int {
	group := response.(*kmsg.StreamsGroupDescribeResponseGroup)
	n := describedCost
	if group.Topology != nil {
		for i := range group.Topology.Subtopologies {
			x := &group.Topology.Subtopologies[i]
			names := len(x.SourceTopics) + len(x.RepartitionSinkTopics)
			described := len(x.RepartitionSourceTopics) + len(x.StateChangelogTopics)
			n += topicCost * (1 + names + 2*described)
		}
	}
	if d := group.TopologyDescription; d != nil {
		for i := range d.Subtopologies {
			n += topicCost * len(d.Subtopologies[i].Nodes)
		}
		n += 2 * topicCost * len(d.GlobalStores)
	}
	for i := range group.Members {
		member := &group.Members[i]
		n += memberCost + offsetCost*(len(member.TaskOffsets)+len(member.TaskEndOffsets)+len(member.ClientTags))
		for _, a := range [2]*kmsg.StreamsAssignment{&member.Assignment, &member.TargetAssignment} {
			for _, list := range [3][]kmsg.TaskIDs{a.ActiveTasks, a.StandbyTasks, a.WarmupTasks} {
				for _, ds := range list {
					n += 100 + 8*len(ds.Partitions)
				}
			}
		}
	}
	return n
}

func weighTransaction(response any) int {
	n := describedCost
	for _, t := range response.(*kmsg.DescribeTransactionsResponseTransactionState).Topics {
		n += topicCost + 20*len(t.Partitions)
	}
	return n
}

func weighGroups(response any) int {
	n := 0
	for _, g := range response.([]kmsg.ListGroupsResponseGroup) {
		n += listedCost + 4*len(g.Group)
	}
	return n
}

func weighTransactions(response any) int {
	n := 0
	for _, x := range response.([]kmsg.ListTransactionsResponseTransactionState) {
		n += listedCost + 4*len(x.TransactionalID)
	}
	return n
}
