package api

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/replica"
	"weir/config"
	"weir/controller"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
	"weir/protocol"
	"weir/protocol/record"
	"weir/security/acl"
)

// Two brokers get the same random events and requests. One reads only the partitions that have
// changed, and the other always reads the whole session. Their responses must be the same bytes at the
// same time, and they must propose the same changes of the ISR.
func TestSessionsMatchFullScan(t *testing.T) {
	seeds := testenv.Rounds(4, 40)
	for seed := range testseed.Range(t, seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newSessionModel(t, seed)
				m.sleep = func(d time.Duration) {
					time.Sleep(d + time.Microsecond) // so that no wait ends at the same instant as a broker's timer
					synctest.Wait()
				}
				m.run(1200)
			})
		})
	}
}

const modelPartitions = 3

var modelTopics = []struct {
	name     string
	replicas []int32
}{{"a", []int32{1}}, {"b", []int32{1, 2, 3}}, {"c", []int32{1, 2}}}

type sessionModel struct {
	t             *testing.T
	rng           *rand.Rand
	tracked, full *fetchBed
	clients       []*modelClient
	created       byte                   // number of topics so far
	denied        map[protocol.UUID]bool // ids of the ACLs that exist
	producer      int64                  // the last producer id
	open          map[partition.ID]int64 // the producer of an open transaction
	sleep         func(time.Duration)
	step          int
	hasDeleted    bool // the step has deleted records
	// configs has the handler's config for followers (true) and for consumers. Only consumers have a
	// replica selector: a follower would get new high watermarks early, which needs subscriptions.
	configs map[bool]*config.Static
}

// modelClient is a consumer or a follower with a fetch session.
type modelClient struct {
	who           Session
	template      kmsg.FetchRequest
	isDead        bool
	positions     []*modelPosition
	tracked, full *sentFetch // nil between requests
}

type modelPosition struct {
	kmsg.FetchRequestTopicPartition
	name        string
	id          protocol.UUID
	isForgotten bool
	sent        *kmsg.FetchRequestTopicPartition // nil if it is not in the session
}

func newSessionModel(t *testing.T, seed uint64) *sessionModel {
	const lag = "replica.lag.time.max.ms=2000"
	m := &sessionModel{
		t: t, rng: rand.New(rand.NewPCG(seed, 0)), tracked: newFetchBed(t, lag), full: newFetchBed(t, lag),
		denied: map[protocol.UUID]bool{}, open: map[partition.ID]int64{},
	}
	m.full.fullScan = true
	withSelector, _, err := config.Resolve(config.FromMap("test", map[string]string{"replica.selector.class": rackAware}))
	m.full.must(err)
	m.configs = map[bool]*config.Static{false: withSelector, true: m.full.s.Config}
	for i := range modelTopics {
		m.createTopic(i)
	}
	for i := range int32(6) {
		q := kmsg.NewFetchRequest()
		q.Version, q.MinBytes = 16, 1
		switch i {
		case 0:
			q.Version = 12
		case 1:
			q.IsolationLevel = 1
		case 2, 3:
			q.ReplicaState.ID = i
		case 4:
			q.Rack = "r3"
		case 5:
			q.MinBytes = 200
		}
		m.clients = append(m.clients, &modelClient{who: Session{ListenerName: "PLAINTEXT", Principal: fmt.Sprint("User:", i)}, template: q})
	}
	return m
}

func (m *sessionModel) run(steps int) {
	events := []func(){
		m.produce, m.produce, m.produce, m.produce, m.transact, m.lead, m.lead, m.pause, m.pause, m.pause, m.pause,
		m.deleteRecords, m.moveClient, m.changeMetadata,
	}
	for m.step = range steps {
		if m.hasDeleted = false; m.oneIn(4) {
			pick(m, events...)()
		} else {
			m.request(pick(m, m.clients...))
		}
		m.compare()
	}
	if few, all := m.tracked.visits.Load(), m.full.visits.Load(); few > all*4/5 {
		m.t.Errorf("%d visits of partitions, against %d with full scans: the model has too few idle partitions", few, all)
	}
}

func pick[T any](m *sessionModel, from ...T) T { return from[m.rng.IntN(len(from))] }

func (m *sessionModel) oneIn(n int) bool { return m.rng.IntN(n) == 0 }

func (m *sessionModel) image() *controller.Image { return m.full.image.Load() }

func (m *sessionModel) both(change func(*fetchBed)) {
	for _, b := range []*fetchBed{m.tracked, m.full} {
		b.atomically(func() { change(b) })
	}
}

func (m *sessionModel) apply(r controller.Record) { m.both(func(b *fetchBed) { b.apply(r) }) }

func (m *sessionModel) partition() partition.ID {
	return partition.ID{Topic: m.image().Topic(pick(m, modelTopics...).name).ID, Partition: m.rng.Int32N(modelPartitions)}
}

func (m *sessionModel) createTopic(i int) {
	m.created++
	m.both(func(b *fetchBed) {
		b.createTopic(modelTopics[i].name, protocol.UUID{0: 7, 1: m.created}, modelPartitions, modelTopics[i].replicas...)
	})
}

func (m *sessionModel) produce() {
	ids := []partition.ID{m.partition(), m.partition(), m.partition()}[m.rng.IntN(3):]
	m.both(func(b *fetchBed) {
		for _, id := range ids {
			b.produce(id)
		}
	})
}

// transact begins or ends a transaction.
func (m *sessionModel) transact() {
	id, outcome := m.partition(), pick(m, record.ControlAbort, record.ControlCommit)
	producer, isOpen := m.open[id]
	if delete(m.open, id); !isOpen {
		m.producer++
		producer, m.open[id] = m.producer, m.producer
	}
	m.both(func(b *fetchBed) {
		q := partition.AppendRequest{Version: 12, Acks: 1}
		if isOpen {
			q.Coordinator, q.TxnVersion, q.Records = true, 2, record.Marker(outcome, producer, 1, 0, time.Now().UnixMilli())
		} else {
			batch := record.Builder{Transactional: true, HasProducer: true, ProducerID: producer, LeaderEpoch: -1}
			batch.Add(time.Now().UnixMilli(), nil, nil)
			q.Guard, _ = b.StartVerification(id, producer, 0, 0, true)
			q.Records = batch.Bytes()
		}
		b.Append(id, &q, new(partition.AppendResult))
	})
}

// lead plays broker 2 as the leader of a partition: it sends a record, a high watermark, or a diverging
// epoch that truncates the log.
func (m *sessionModel) lead() {
	id, kind, back := m.partition(), m.rng.IntN(4), m.rng.Int64N(3)
	for range 10 {
		if m.image().Partition(id.Topic, id.Partition).Leader != 2 {
			id = m.partition()
		}
	}
	respond := func(wants map[partition.ID]replica.FetchWant) *protocol.FetchedPartition {
		w, ok := wants[id]
		if !ok {
			return nil
		}
		p := &protocol.FetchedPartition{Topic: id.Topic}
		p.Index, p.DivergingEpoch, p.HighWatermark = id.Partition, -1, max(w.Offset+1-back, 0)
		if kind == 0 && w.LastEpoch >= 0 {
			p.DivergingEpoch, p.DivergingEnd = w.LastEpoch, max(w.Offset-1-back, w.LogStart)
		} else if kind > 1 {
			batch := record.Builder{BaseOffset: w.Offset, LeaderEpoch: w.LeaderEpoch}
			batch.Add(time.Now().UnixMilli(), nil, nil)
			p.Records = batch.Bytes()
		}
		return p
	}
	m.both(func(b *fetchBed) {
		select {
		case b.toFollower <- respond:
		default: // the broker follows no partition
		}
	})
}

func (m *sessionModel) pause() { m.sleep(time.Duration(m.rng.IntN(400)) * time.Millisecond) }

func (m *sessionModel) deleteRecords() {
	if id := m.partition(); m.oneIn(3) {
		m.hasDeleted = true
		m.both(func(b *fetchBed) { b.DeleteRecords(id, -1) })
	}
}

func (m *sessionModel) changeMetadata() {
	id := m.partition()
	switch m.rng.IntN(6) {
	case 0:
		i := m.rng.IntN(len(modelTopics))
		m.apply(&controller.RemoveTopicRecord{TopicID: m.image().Topic(modelTopics[i].name).ID})
		m.compare()
		m.createTopic(i)
	case 1, 2:
		m.changeACL()
	default:
		if p := m.image().Partition(id.Topic, id.Partition); len(p.Replicas) > 1 {
			m.apply(&controller.PartitionChangeRecord{
				TopicID: id.Topic, PartitionID: id.Partition, Leader: 3 - p.Leader, ISR: p.Replicas, LeaderRecoveryState: -1,
			})
			m.sleep(25 * time.Millisecond) // the fetcher reconnects
		}
	}
}

// changeACL denies all clients a topic or the followers the cluster, or allows it again.
func (m *sessionModel) changeACL() {
	for id := range m.denied {
		delete(m.denied, id)
		m.apply(&controller.RemoveACLRecord{ID: id})
		return
	}
	deny := acl.Binding{
		Resource: acl.Topic, Name: pick(m, modelTopics...).name, Pattern: acl.Literal, Principal: "User:*", Host: acl.Wildcard,
		Operation: acl.All, Permission: acl.Deny,
	}
	if m.oneIn(8) {
		deny.Resource, deny.Name = acl.Cluster, acl.ClusterName
	}
	m.denied[protocol.UUID{0: 9}] = true
	m.apply(&controller.ACLRecord{ID: protocol.UUID{0: 9}, Binding: deny})
}

// moveClient changes what a client asks for.
func (m *sessionModel) moveClient() {
	c := pick(m, m.clients...)
	if len(c.positions) == 0 {
		return
	}
	switch p := pick(m, c.positions...); m.rng.IntN(6) {
	case 0:
		p.isForgotten = !p.isForgotten
	case 1:
		p.FetchOffset = max(0, p.FetchOffset+m.rng.Int64N(5)-3)
	case 2:
		p.PartitionMaxBytes = pick[int32](m, 1, 1000)
	case 3:
		c.template.IsolationLevel ^= 1
	case 4:
		c.template.SessionEpoch = 0
	default:
		c = m.clients[2+m.rng.IntN(2)]
		c.isDead = !c.isDead
	}
}

// request sends the next request of a client, or may end the wait of its current one.
func (m *sessionModel) request(c *modelClient) {
	if c.isDead {
		c.isDead = !m.oneIn(30)
		return
	}
	if c.full != nil {
		if m.oneIn(3) {
			c.tracked.cancel()
			c.full.cancel()
			synctest.Wait()
		}
		return
	}
	q := c.template
	q.MaxWaitMillis, q.MaxBytes = pick[int32](m, 0, 500, 500), pick[int32](m, 100, 1<<20, 1<<20)
	if q.SessionEpoch == 0 { // so that both brokers assign their session ids in the same order
		q.MaxWaitMillis = 0
	}
	c.listPartitions(&q, m.image())
	var quota Quota
	if m.oneIn(15) {
		quota = exceededQuota{}
	}
	m.both(func(b *fetchBed) {
		b.s.Config = m.configs[q.ReplicaState.ID >= 0]
		if sent := b.send(&c.who, &q, quota); b == m.full {
			c.full = sent
		} else {
			c.tracked = sent
		}
	})
}

type exceededQuota struct{}

func (exceededQuota) MaxFetch() int32   { return 1 << 20 }
func (exceededQuota) Fetched(int) int32 { return 1 }
func (exceededQuota) Sent(int) int32    { return 0 }

// listPartitions adds the partitions to q that the session does not have as the client wants them.
func (c *modelClient) listPartitions(q *kmsg.FetchRequest, img *controller.Image) {
	for _, topic := range modelTopics {
		id := img.Topic(topic.name).ID
		if follower := q.ReplicaState.ID; follower >= 0 && !slices.Contains(topic.replicas, follower) ||
			slices.ContainsFunc(c.positions, func(p *modelPosition) bool { return p.id == id || q.Version < 13 && p.name == topic.name }) {
			continue
		}
		for n := range int32(modelPartitions) {
			p := &modelPosition{FetchRequestTopicPartition: kmsg.NewFetchRequestTopicPartition(), name: topic.name, id: id}
			p.Partition, p.PartitionMaxBytes = n, 1000
			c.positions = append(c.positions, p)
		}
	}
	for _, p := range c.positions {
		if q.SessionEpoch == 0 {
			p.sent = nil
		}
		switch want := p.FetchRequestTopicPartition; {
		case p.isForgotten && p.sent != nil:
			p.sent = nil
			q.ForgottenTopics = append(q.ForgottenTopics, kmsg.FetchRequestForgottenTopic{Topic: p.name, TopicID: p.id, Partitions: []int32{p.Partition}})
		case !p.isForgotten && !reflect.DeepEqual(p.sent, &want):
			p.sent = &want
			q.Topics = append(q.Topics, kmsg.FetchRequestTopic{Topic: p.name, TopicID: p.id, Partitions: []kmsg.FetchRequestTopicPartition{want}})
		}
	}
}

// compare compares what the brokers have done, and lets the clients and the controller react.
func (m *sessionModel) compare() {
	m.t.Helper()
	for _, c := range m.clients {
		if c.full == nil {
			continue
		}
		if !c.tracked.isDone() {
			if c.full.isDone() {
				m.t.Fatalf("step %d, %s: lost a wake-up for\n%s", m.step, c.who.Principal,
					summary(c.full.response(m.t, c.template.Version)))
			}
			continue
		}
		// A subscription also notices what a new log start offset causes. A full scan is not woken then.
		// An offset that was deleted during the wait ends it at the next wake-up, and subscriptions have more.
		if !c.full.isDone() && !m.hasDeleted && !slices.ContainsFunc(c.positions, m.isDeleted) {
			m.t.Fatalf("step %d, %s: the wait ended early", m.step, c.who.Principal)
		}
		c.full.cancel()
		want := c.full.response(m.t, c.template.Version)
		if !bytes.Equal(c.tracked.frame, c.full.frame) {
			m.t.Fatalf("step %d, %s: got\n%sbut with a full scan\n%s", m.step, c.who.Principal,
				summary(c.tracked.response(m.t, c.template.Version)), summary(want))
		}
		c.tracked, c.full = nil, nil
		m.receive(c, want)
	}
	got, want := m.tracked.takeProposals(), m.full.takeProposals()
	if !reflect.DeepEqual(got, want) {
		m.t.Fatalf("step %d: proposed %+v, but with a full scan %+v", m.step, got, want)
	}
	for _, p := range want {
		change := &controller.PartitionChangeRecord{
			TopicID: p.ID.Topic, PartitionID: p.ID.Partition, Leader: controller.NoLeaderChange, LeaderRecoveryState: -1,
		}
		for _, member := range p.ISR {
			change.ISR = append(change.ISR, member.ID)
		}
		if now := m.image().Partition(p.ID.Topic, p.ID.Partition); now != nil && now.PartitionEpoch == p.PartitionEpoch {
			m.apply(change)
			m.compare()
		}
	}
}

// isDeleted reports whether the offset that a client has sent is below the log start offset.
func (m *sessionModel) isDeleted(p *modelPosition) bool {
	id := partition.ID{Topic: p.id, Partition: p.Partition}
	return p.sent != nil && p.sent.FetchOffset < m.full.ListOffset(id, -2, 0, -1, false).Offset
}

func summary(r *kmsg.FetchResponse) (text string) {
	for _, topic := range r.Topics {
		for _, p := range topic.Partitions {
			text += fmt.Sprintf("\t%s%x-%d: %v, start %d, stable %d, high watermark %d, %d bytes\n", topic.Topic, topic.TopicID[1],
				p.Partition, protocol.Code(p.ErrorCode), p.LogStartOffset, p.LastStableOffset, p.HighWatermark, len(p.RecordBatches))
		}
	}
	return text
}

// receive moves the positions of a client as its response demands.
func (m *sessionModel) receive(c *modelClient, r *kmsg.FetchResponse) {
	if c.template.SessionEpoch++; r.SessionID == 0 || r.ErrorCode != 0 {
		c.template.SessionEpoch = 0
	}
	c.template.SessionID = r.SessionID
	for _, topic := range r.Topics {
		for _, got := range topic.Partitions {
			p := c.positions[slices.IndexFunc(c.positions, func(p *modelPosition) bool {
				return p.Partition == got.Partition && (p.id == topic.TopicID || p.name == topic.Topic)
			})]
			if current := m.image().Topic(p.name); current != nil && (current.ID == p.id || r.Version < 13) {
				p.CurrentLeaderEpoch = current.Partition(p.Partition).LeaderEpoch
			} else {
				p.isForgotten = r.Version >= 13
			}
			switch {
			case got.ErrorCode == int16(protocol.OffsetOutOfRange):
				start := m.full.ListOffset(partition.ID{Topic: m.image().Topic(p.name).ID, Partition: p.Partition}, -2, 0, -1, false)
				p.FetchOffset, p.LastFetchedEpoch = start.Offset, -1
			case got.DivergingEpoch.Epoch >= 0:
				p.FetchOffset, p.LastFetchedEpoch = got.DivergingEpoch.EndOffset, -1
			case got.ErrorCode == 0 && c.template.ReplicaState.ID >= 0:
				p.LogStartOffset = got.LogStartOffset
			}
			for rest := got.RecordBatches; len(rest) > 0; {
				batch := record.Batch(rest)
				p.FetchOffset, p.LastFetchedEpoch, rest = batch.NextOffset(), batch.LeaderEpoch(), rest[batch.Size():]
			}
		}
	}
}
