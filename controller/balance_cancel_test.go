package controller

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/balance"
	"weir/internal/testkit/testseed"
)

func (b *balancing) partition() *Partition { return b.m.Topic("t").Partitions[0] }

// catchUp adds one replica to the ISR of the partition.
func (b *balancing) catchUp(id int32) {
	p := b.partition()
	change := kmsg.AlterPartitionRequestTopicPartition{LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
	for _, member := range append(slices.Clone(p.ISR), id) {
		change.NewEpochISR = append(change.NewEpochISR,
			kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: member, BrokerEpoch: -1})
	}
	b.handle(&kmsg.AlterPartitionRequest{BrokerID: p.Leader, BrokerEpoch: b.m.Broker(p.Leader).Epoch,
		Topics: []kmsg.AlterPartitionRequestTopic{{TopicID: b.m.Topic("t").ID,
			Partitions: []kmsg.AlterPartitionRequestTopicPartition{change}}}})
}

// reassignAsCommand moves the partition as weir topics set-replicas does.
func (b *balancing) reassignAsCommand(replicas ...int32) {
	q := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	q.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t",
		Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}}}
	balance.Attach(&q.UnknownTags, balance.Command{})
	b.handle(q)
}

func (b *balancing) wantReplicas(want ...int32) {
	b.t.Helper()
	if p := b.partition(); p.isReassigning() || !slices.Equal(slices.Sorted(slices.Values(p.Replicas)), want) {
		b.t.Errorf("got %+v, want the replicas %v and no move", p, want)
	}
}

// Brokers 1 and 2 are removed. One of their successors dies, and the other is removed too when it is in sync.
func TestCancelOfOverlappingRemovals(t *testing.T) {
	for name, test := range map[string]struct {
		cancel func(*balancing)
		want   []int32
	}{
		"first removal": {func(b *balancing) { b.command(balance.Command{Keep: []int32{1}}) }, []int32{1, 2}},
		"last removal":  {func(b *balancing) { b.command(balance.Command{Keep: []int32{3}}) }, []int32{1, 3}},
		"by a client":   {func(b *balancing) { b.reassignAsClient("t", 0) }, []int32{1, 2}},
		"with a replica down": {func(b *balancing) {
			b.down[2] = true
			b.run(time.Minute)
			b.command(balance.Command{Keep: []int32{1, 2, 3}})
		}, []int32{1, 3}},
		"with a damaged replica": {func(b *balancing) {
			b.sickness = map[int32]*Sickness{1: {Damaged: []PartitionID{{b.m.Topic("t").ID, 0}}}}
			b.run(10 * time.Second)
			b.command(balance.Command{Keep: []int32{1}})
		}, []int32{2, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBalancing(t, "off", 4)
			b.create(assigned("t", []int32{1, 2}))
			b.stalled = true
			b.command(balance.Command{Remove: []int32{1, 2}})
			b.run(10 * time.Second)
			b.catchUp(3)
			b.start(5)
			b.command(balance.Command{Remove: []int32{3}})
			b.run(10 * time.Second)
			b.down[4] = true
			b.run(time.Minute)
			if p := b.partition(); len(p.Removing) != 3 || len(p.Adding) != 2 {
				t.Fatalf("got %+v, want a move from three replicas to two", p)
			}
			b.c = New(b.c.cfg)
			b.run(10 * time.Second)
			test.cancel(b)
			b.wantReplicas(test.want...)
		})
	}
}

func TestCancelOfReduction(t *testing.T) {
	reduce := func() *balancing {
		b := newBalancing(t, "off", 4)
		b.create(assigned("t", []int32{1, 2, 3}))
		b.stalled = true
		b.reassignAsCommand(2, 4)
		return b
	}
	b := reduce()
	b.reassignAsClient("t", 0)
	b.wantReplicas(1, 2, 3)

	// No broker can take the place of the new replica, whose disk is full.
	b = reduce()
	b.down[1], b.down[3] = true, true
	b.run(time.Minute)
	b.sickness = map[int32]*Sickness{4: {Full: [][16]byte{b.m.Broker(4).LogDirs[0]}}}
	b.run(time.Minute)
	b.wantReplicas(1, 2)
}

func TestRemovalsAndCancelsKeepReplicationFactor(t *testing.T) {
	for seed := range testseed.Range(t, 100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		b, factor := newBalancing(t, "off", 7), 2+rng.IntN(2)
		b.create(topic("t", 1, int16(factor)))
		b.stalled = true
		for range 30 {
			p := b.partition()
			switch id := p.Replicas[rng.IntN(len(p.Replicas))]; rng.IntN(8) {
			case 0, 1, 2:
				b.command(balance.Command{Remove: []int32{id}})
			case 3, 4:
				if len(p.Adding) > 0 && !slices.Contains(p.ISR, p.Adding[0]) {
					b.catchUp(p.Adding[0])
				}
			case 5:
				if p.isReassigning() {
					b.reassignAsClient("t", 0)
				}
			default:
				b.command(balance.Command{Keep: []int32{1 + rng.Int32N(7)}})
			}
			b.run(5 * time.Second)
			if now := b.partition(); len(now.target()) != factor || now.Leader == noLeader {
				t.Fatalf("seed %d: %+v has become %+v, want %d replicas and a leader", seed, p, now, factor)
			}
		}
	}
}

func TestCancellationKeepsPossibleRepairSource(t *testing.T) {
	keeps := func(t *testing.T, b *balancing, source, added int32) {
		t.Helper()
		if p := b.partition(); !slices.Contains(p.Replicas, source) || slices.Contains(p.Replicas, added) {
			t.Errorf("the partition is %+v, want it with broker %d and without %d", p, source, added)
		}
	}
	t.Run("the last member of the ISR is damaged", func(t *testing.T) {
		b := newBalancing(t, "off", 4)
		b.create(assigned("t", []int32{1, 2, 3}))
		b.stalled = true
		b.reassignAsCommand(2, 4)
		b.down[1] = true
		b.run(5 * time.Minute)
		b.down[3] = true
		b.run(15 * time.Second)
		b.sickness = map[int32]*Sickness{2: {Damaged: []PartitionID{{b.m.Topic("t").ID, 0}}}}
		b.run(5 * time.Second)
		b.sickness[4] = &Sickness{Full: [][16]byte{b.m.Broker(4).LogDirs[0]}}
		b.run(time.Minute)
		keeps(t, b, 3, 4)
	})
	t.Run("no broker has reported", func(t *testing.T) {
		b := newBalancing(t, "off", 4)
		b.create(assigned("t", []int32{1, 2}))
		b.stalled = true
		b.command(balance.Command{Remove: []int32{1, 2}})
		b.run(10 * time.Second)
		b.catchUp(3)
		b.start(5)
		b.command(balance.Command{Remove: []int32{3}})
		b.run(10 * time.Second)
		b.down[4] = true
		b.run(time.Minute)
		b.c = New(b.c.cfg)
		b.reassignAsClient("t", 0)
		keeps(t, b, 3, 5)
	})
}
