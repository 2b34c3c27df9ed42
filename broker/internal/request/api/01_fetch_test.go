package api

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/fetch"
	"weir/internal/sys/budget"
	"weir/protocol"
	"weir/protocol/record"
	"weir/security/acl"
)

// followed is a Replicas that notes from which followers it was read.
type followed struct {
	Replicas
	by []int32
}

func (r *followed) Read(_ partition.ID, q *partition.ReadRequest, res *partition.ReadResult) {
	r.by = append(r.by, q.ReplicaID)
	*res = partition.ReadResult{Diverging: partition.EpochEnd{Epoch: -1, End: -1}, PreferredReplica: -1, LeaderID: -1}
}

func (*followed) Watch(partition.ID, int64, partition.Isolation, partition.Waiter) {}

// A client that claims to be a follower could move the high watermark, and so lose records. It
// needs CLUSTER_ACTION, whatever it may do to the topic.
func TestOnlyBrokersFetchAsFollowers(t *testing.T) {
	versions(t, 1, func(t *testing.T, v int16) {
		w := newWorld(t)
		replicas := &followed{}
		w.s.Replicas, w.s.Sessions, w.s.FetchMaxBytes = replicas, fetch.NewCache(10, func() int32 { return 1 }), 1<<20
		id := w.topic("t", []int32{1, 2})
		ask := func() protocol.Code {
			q := kmsg.NewPtrFetchRequest()
			q.Version, q.MaxBytes, q.SessionEpoch = v, 1<<20, -1
			if q.ReplicaID = 2; v >= 15 {
				q.ReplicaID, q.ReplicaState.ID = -1, 2
			}
			p := kmsg.NewFetchRequestTopicPartition()
			q.Topics = []kmsg.FetchRequestTopic{{Topic: "t", TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			r, err := fetchRecords(w.s, &Call{Header: protocol.Header{Key: 1, Version: v}, Session: w.who, Received: time.Now()}, q)
			if err != nil {
				t.Fatal(err)
			}
			defer r.(*fetchOp).Release()
			return r.(*fetchOp).parts[0].code
		}
		w.auth.deny(acl.ClusterAction, acl.Cluster, acl.ClusterName)
		code(t, int16(ask()), protocol.TopicAuthorizationFailed, "a client")
		if len(replicas.by) > 0 {
			t.Errorf("the partition was read by %v", replicas.by)
		}
		w.auth = rules{}
		code(t, int16(ask()), protocol.None, "a broker")
		if len(replicas.by) == 0 || replicas.by[0] != 2 {
			t.Errorf("the partition was read by %v, want the follower 2", replicas.by)
		}
	})
}

// sized records the byte limit of each read. Each read returns 10 bytes in memory and 20 in a file.
type sized struct {
	Replicas
	most int32
}

func (r *sized) Read(_ partition.ID, q *partition.ReadRequest, res *partition.ReadResult) {
	r.most = q.MaxBytes
	*res = partition.ReadResult{Diverging: partition.EpochEnd{Epoch: -1, End: -1}, PreferredReplica: -1, LeaderID: -1}
	res.Records = record.Data{Pieces: []record.Piece{{Bytes: make([]byte, 10), N: 10}, {N: 20}}, Size: 30}
}

// Consumers and followers get as many records as they ask for, even while memory is short.
func TestFetchWhileMemoryIsShort(t *testing.T) {
	w := newWorld(t)
	replicas := &sized{}
	w.s.Replicas, w.s.Sessions, w.s.FetchMaxBytes = replicas, fetch.NewCache(10, func() int32 { return 1 }), 1<<20
	id := w.topic("t", []int32{1, 2})
	w.s.Budget = budget.New(budget.Limits{Memory: 128 << 20, Source: "test"})
	all := w.s.Budget.Records.Hold(w.s.Budget.Records.Size())
	defer all.Release()
	const want = 1 << 20
	for _, replica := range []int32{-1, 2} {
		q := kmsg.NewPtrFetchRequest()
		q.Version, q.ReplicaState.ID, q.MaxBytes, q.SessionEpoch = 16, replica, 1<<20, -1
		p := kmsg.NewFetchRequestTopicPartition()
		p.PartitionMaxBytes = 1 << 20
		q.Topics = []kmsg.FetchRequestTopic{{TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		c := &Call{Header: protocol.Header{Key: 1, Version: 16}, Session: w.who, Received: time.Now(), Room: noRoom(buildCost(1))}
		r, err := fetchRecords(w.s, c, q)
		if err != nil {
			t.Fatal(err)
		}
		o := r.(*fetchOp)
		if replicas.most != want || o.Records() != 10 {
			t.Errorf("replica %d: read up to %d bytes, want %d; %d bytes are in memory, want 10", replica, replicas.most, want, o.Records())
		}
		o.Release()
	}
}

// A negative limit reaches the partition, which refuses it like Kafka.
func TestFetchWithANegativeLimit(t *testing.T) {
	w := newWorld(t)
	replicas := &sized{}
	w.s.Replicas = replicas
	w.s.Sessions = fetch.NewCache(10, func() int32 { return 1 })
	w.s.FetchMaxBytes = 1 << 20
	id := w.topic("t", []int32{1})
	q := kmsg.NewPtrFetchRequest()
	q.Version = 16
	q.MaxBytes = -1
	q.SessionEpoch = -1
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1 << 20
	q.Topics = []kmsg.FetchRequestTopic{{TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	c := &Call{Header: protocol.Header{Key: 1, Version: 16}, Session: w.who, Received: time.Now()}
	r, err := fetchRecords(w.s, c, q)
	if err != nil {
		t.Fatal(err)
	}
	if replicas.most != -1 {
		t.Errorf("read up to %d bytes, want -1", replicas.most)
	}
	r.(*fetchOp).Release()
}

// A partition that the client may not read does not end the wait for the others.
func TestFetchWaitsForTheOthers(t *testing.T) {
	w := newWorld(t)
	w.s.Replicas, w.s.Sessions, w.s.FetchMaxBytes = &followed{}, fetch.NewCache(10, func() int32 { return 1 }), 1<<20
	mine, secret := w.topic("mine", []int32{1}), w.topic("secret", []int32{1})
	w.auth.deny(acl.Read, acl.Topic, "secret")
	for _, c := range []struct {
		ids   []protocol.UUID
		waits bool
	}{{[]protocol.UUID{mine, secret}, true}, {[]protocol.UUID{secret}, false}} {
		q := kmsg.NewPtrFetchRequest()
		q.Version, q.MaxBytes, q.MaxWaitMillis, q.MinBytes, q.SessionEpoch = 16, 1<<20, 1, 1, -1
		for _, id := range c.ids {
			q.Topics = append(q.Topics, kmsg.FetchRequestTopic{TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}})
		}
		r, err := fetchRecords(w.s, &Call{Header: protocol.Header{Key: 1, Version: 16}, Session: w.who, Received: time.Now()}, q)
		if err != nil {
			t.Fatal(err)
		}
		if _, waits := r.(*Pending); waits != c.waits {
			t.Errorf("with %d partitions, the request waits: %t", len(c.ids), waits)
		}
	}
}
