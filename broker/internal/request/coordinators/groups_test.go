package coordinators

import (
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/controller"
)

// The settings of groups are dynamic. The group's own overrides the broker's, that the cluster's,
// and that the static one, within the broker's bounds.
func TestGroupSettingsAreDynamic(t *testing.T) {
	b := newBed(t, "group.consumer.assignment.interval.ms=1500", "group.consumer.session.timeout.ms=50000")
	interval := func(id string) int32 { return b.groups.config.Load().Group(id).ConsumerAssignmentMs }
	if got := interval("g"); got != 1500 {
		t.Errorf("static: %d", got)
	}
	b.set(controller.BrokerConfig, "", "group.consumer.assignment.interval.ms", "2500")
	if got := interval("g"); got != 2500 {
		t.Errorf("the cluster's: %d", got)
	}
	b.set(controller.BrokerConfig, "1", "group.consumer.assignment.interval.ms", "3500")
	if got := interval("g"); got != 3500 {
		t.Errorf("the broker's: %d", got)
	}
	b.set(controller.GroupConfig, "g", "consumer.assignment.interval.ms", "4500")
	b.set(controller.GroupConfig, "g", "consumer.session.timeout.ms", "55000")
	own := b.groups.config.Load().Group("g")
	if own.ConsumerAssignmentMs != 4500 || own.ConsumerSessionMs != 55000 || own.ConsumerHeartbeatMs != 5000 {
		t.Errorf("the group's: %+v", own)
	}
	if got := interval("h"); got != 3500 {
		t.Errorf("another group's: %d", got)
	}
	l := b.node.Image().Layers(b.static, 1)
	// set before the broker had these bounds
	kept := applyGroupSettings(&l, map[string]string{"consumer.session.timeout.ms": "1"}, own)
	if kept.ConsumerSessionMs != 45000 {
		t.Errorf("below the least: %d", kept.ConsumerSessionMs)
	}
}

// The same holds for share groups and streams groups.
func TestIntervalsOfGroupTypesAreDynamic(t *testing.T) {
	b := newBed(t)
	for _, typ := range []struct {
		setting string
		of      func(c group.GroupConfig) int32
	}{
		{"share.assignment.interval.ms", func(c group.GroupConfig) int32 { return c.ShareAssignmentMs }},
		{"streams.assignment.interval.ms", func(c group.GroupConfig) int32 { return c.Streams.AssignmentMs }},
	} {
		for _, step := range []struct {
			scope     int8
			name, key string
			want      int32
		}{
			{controller.BrokerConfig, "", "group." + typ.setting, 2500},
			{controller.BrokerConfig, "1", "group." + typ.setting, 3500},
			{controller.GroupConfig, "g", typ.setting, 4500},
		} {
			b.set(step.scope, step.name, step.key, strconv.Itoa(int(step.want)))
			if got := typ.of(b.groups.config.Load().Group("g")); got != step.want {
				t.Errorf("%s of %q: %d, want %d", step.key, step.name, got, step.want)
			}
		}
	}
}

// A topic that a client has been told of exists for its group, also when the machines have not
// heard of it yet.
func TestGroupSeesTopicAtOnce(t *testing.T) {
	b := newBed(t)
	b.groups.updates.finished.Wait()
	b.groups.updates.running.Store(true)
	defer b.groups.updates.running.Store(false)
	b.createTopic("t", 2)
	q := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	q.Version, q.Group, q.MemberID, q.RebalanceTimeoutMillis = 1, "g", "m", 10_000
	q.SubscribedTopicNames, q.Topics = []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	done := make(chan *kmsg.ConsumerGroupHeartbeatResponse, 1)
	b.groups.Do(0, func(m *group.Machine, now int64, t coordinator.Token) coordinator.Effects {
		return m.ConsumerGroupHeartbeat(now, t, group.Client{}, q)
	}, func(response any, err error) {
		if err != nil {
			t.Error(err)
		}
		r, _ := response.(*kmsg.ConsumerGroupHeartbeatResponse)
		done <- r
	})
	if r := <-done; r == nil || r.Assignment == nil || len(r.Assignment.Topics) != 1 {
		t.Errorf("the first assignment: %+v", r)
	}
}

// fetchOffset asks the coordinator of partition 0 for the offset of group g, -1 for none.
func (b *bed) fetchOffset(t *testing.T) int64 {
	t.Helper()
	q := &kmsg.OffsetFetchRequestGroup{Group: "g", Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}}}
	done := make(chan int64, 1)
	b.groups.Do(0, func(m *group.Machine, now int64, t coordinator.Token) coordinator.Effects {
		return m.OffsetFetch(now, t, 8, q, true)
	},
		func(response any, err error) {
			if err != nil {
				t.Error(err)
				done <- -2
				return
			}
			done <- response.(*kmsg.OffsetFetchResponseGroup).Topics[0].Partitions[0].Offset
		})
	return <-done
}

// Groups are deleted with __consumer_offsets. They stay deleted when the topic is created again and
// its leader epochs start anew.
func TestOffsetsTopicIsDeleted(t *testing.T) {
	b := newBed(t)
	b.createTopic("t", 1)
	q := kmsg.NewPtrOffsetCommitRequest()
	q.Version, q.Group, q.Generation = 8, "g", -1
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Offset = 42
	q.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}}
	b.groups.Do(0, func(m *group.Machine, now int64, t coordinator.Token) coordinator.Effects {
		return m.OffsetCommit(now, t, q)
	},
		func(_ any, err error) {
			if err != nil {
				t.Error(err)
			}
		})
	if got := b.fetchOffset(t); got != 42 {
		t.Errorf("committed: %d", got)
	}
	name := offsetsTopic
	d := kmsg.NewPtrDeleteTopicsRequest()
	d.Version, d.Topics = 6, []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
	if _, err := b.node.Submit(t.Context(), d); err != nil {
		t.Fatal(err)
	}
	if got := b.groups.Partitions(); len(got) > 0 {
		t.Errorf("still the coordinator of %v", got)
	}
	b.createTopic(offsetsTopic, 2)
	if err := b.groups.Wait(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	if got := b.fetchOffset(t); got != -1 {
		t.Errorf("in the new topic: %d", got)
	}
}
