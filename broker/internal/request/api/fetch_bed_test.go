package api

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/replica"
	"weir/broker/internal/request/fetch"
	"weir/config"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
)

// fetchBed is broker 1 with its Fetch handler and real logs. The test plays the controller, and the
// leader of the partitions that the broker follows.
type fetchBed struct {
	*replica.Manager
	t        *testing.T
	s        *Server
	image    atomic.Pointer[controller.Image]
	fullScan bool         // no read subscribes, so each request reads its whole session
	visits   atomic.Int64 // calls that concern a partition
	gate     atomic.Pointer[chan struct{}]
	// toFollower has the responses of the leader.
	toFollower chan func(map[partition.ID]replica.FetchWant) *protocol.FetchedPartition

	mu        sync.Mutex
	proposals []partition.Proposal
	answer    func(*partition.Answer) // responds to the last proposal
}

func newFetchBed(t *testing.T, settings ...string) *fetchBed {
	t.Helper()
	b := &fetchBed{t: t, toFollower: make(chan func(map[partition.ID]replica.FetchWant) *protocol.FetchedPartition)}
	source, err := config.FromSets(append(settings, "allow.everyone.if.no.acl.found=true",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
	b.must(err)
	static, _, err := config.Resolve(source)
	b.must(err)
	b.Manager, err = replica.Open(replica.Config{
		NodeID: 1, Static: static, Dirs: []replica.DirConfig{{Path: t.TempDir(), ID: protocol.UUID{0: 1}}},
		Dial: func(int32) (replica.Leader, error) {
			return &playedLeader{bed: b, wants: map[partition.ID]replica.FetchWant{}, closed: make(chan struct{})}, nil
		},
		AlterISR: func(p *partition.Proposal, answer func(*partition.Answer)) {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.proposals, b.answer = append(b.proposals, *p), answer
		},
	})
	b.must(err)
	t.Cleanup(func() { b.must(b.Close()) })
	authorizer, _, err := NewAuthorizer(static, b.image.Load)
	b.must(err)
	id := int32(0)
	b.s = &Server{
		NodeID: 1, Image: b.image.Load, Config: static, Authorizer: authorizer, Replicas: b, Now: time.Now,
		FetchMaxBytes: 1 << 20, Sessions: fetch.NewCache(100, func() int32 { id++; return id }),
	}
	b.image.Store(controller.NewImage())
	records := []controller.Record{&controller.BootstrapRecord{ClusterID: testCluster}}
	for id := int32(1); id <= 3; id++ {
		records = append(records, &controller.RegisterBrokerRecord{
			BrokerID: id, BrokerEpoch: -1, Rack: fmt.Sprint("r", id), LogDirs: []protocol.UUID{{0: byte(id)}},
			Endpoints: []controller.Endpoint{{Name: "PLAINTEXT", Host: "h", Port: 9090 + id}},
		})
	}
	b.apply(records...)
	b.Registered(1)
	return b
}

func (b *fetchBed) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// apply changes the metadata in the order of the broker: the replicas first, then the handlers.
func (b *fetchBed) apply(records ...controller.Record) {
	b.t.Helper()
	old := b.image.Load()
	img, delta, err := controller.Merge(old, records, old.Offset+1, 1)
	b.must(err)
	b.Apply(old, img, delta)
	b.image.Store(img)
}

// createTopic creates a topic that broker 1 leads.
func (b *fetchBed) createTopic(name string, id protocol.UUID, partitions int32, replicas ...int32) {
	b.t.Helper()
	records := []controller.Record{&controller.TopicRecord{Name: name, TopicID: id}}
	for n := range partitions {
		p := &controller.PartitionRecord{PartitionID: n, TopicID: id, Replicas: replicas, ISR: replicas, Leader: 1}
		for _, r := range replicas {
			p.Directories = append(p.Directories, protocol.UUID{0: byte(r)})
		}
		records = append(records, p)
	}
	b.apply(records...)
}

func (b *fetchBed) produce(id partition.ID) {
	batch := record.Builder{LeaderEpoch: -1}
	batch.Add(time.Now().UnixMilli(), nil, []byte("value"))
	b.Append(id, &partition.AppendRequest{Version: 12, Acks: 1, Records: batch.Bytes()}, new(partition.AppendResult))
}

// takeProposals returns the ISR changes that were proposed since the last call.
func (b *fetchBed) takeProposals() []partition.Proposal {
	b.mu.Lock()
	defer b.mu.Unlock()
	list := b.proposals
	b.proposals = nil
	slices.SortFunc(list, func(p, q partition.Proposal) int { return strings.Compare(p.ID.String(), q.ID.String()) })
	return list
}

// atomically keeps waiting requests from seeing only a part of a change.
func (b *fetchBed) atomically(change func()) {
	gate := make(chan struct{})
	b.gate.Store(&gate)
	change()
	synctest.Wait()
	close(gate)
	synctest.Wait()
}

func (b *fetchBed) passGate() {
	if gate := b.gate.Load(); gate != nil {
		<-*gate
	}
}

func (b *fetchBed) Read(id partition.ID, q *partition.ReadRequest, r *partition.ReadResult) {
	if b.visits.Add(1); b.fullScan {
		q.Subscriber = nil
	}
	b.Manager.Read(id, q, r)
}

func (b *fetchBed) Available(id partition.ID, offset int64, i partition.Isolation, epoch int32, onlyLeader bool) int64 {
	b.visits.Add(1)
	b.passGate()
	return b.Manager.Available(id, offset, i, epoch, onlyLeader)
}

// playedLeader is the connection to the leader that the test plays.
type playedLeader struct {
	bed    *fetchBed
	wants  map[partition.ID]replica.FetchWant
	closed chan struct{}
	once   sync.Once
}

func (l *playedLeader) Fetch(q *replica.FetchRequest, use func(*protocol.FetchedPartition)) (protocol.FetchedHead, error) {
	for _, w := range q.Want {
		l.wants[w.ID] = w
	}
	select {
	case respond := <-l.bed.toFollower:
		if p := respond(l.wants); p != nil {
			use(p)
		}
		return protocol.FetchedHead{SessionID: 1}, nil
	case <-l.closed:
		return protocol.FetchedHead{}, io.EOF
	}
}

func (l *playedLeader) ListOffset(string, int32, int64, int32) (partition.OffsetResult, error) {
	return partition.OffsetResult{}, io.EOF
}

func (l *playedLeader) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// sentFetch is a Fetch that may still be waiting.
type sentFetch struct {
	cancel context.CancelFunc // ends the wait
	done   chan struct{}
	frame  []byte
}

func (f *sentFetch) Bytes(b []byte) { f.frame = append(f.frame, b...) }

func (f *sentFetch) Data(d *record.Data) error {
	b, err := replica.ReadAll(d, new([]byte))
	f.Bytes(b)
	return err
}

func (f *sentFetch) isDone() bool {
	select {
	case <-f.done:
		return true
	default:
		return false
	}
}

// response waits for the response.
func (f *sentFetch) response(t *testing.T, version int16) *kmsg.FetchResponse {
	t.Helper()
	<-f.done
	r := &kmsg.FetchResponse{Version: version}
	body := f.frame[8:] // after the size and the correlation id
	if r.IsFlexible() {
		body = body[1:]
	}
	if err := r.ReadFrom(body); err != nil {
		t.Fatal(err)
	}
	return r
}

func (b *fetchBed) send(who *Session, q *kmsg.FetchRequest, quota Quota) *sentFetch {
	b.t.Helper()
	ctx, cancel := context.WithCancel(b.t.Context())
	f := &sentFetch{cancel: cancel, done: make(chan struct{})}
	call := &Call{Header: protocol.Header{Key: 1, Version: q.Version}, Session: who, Received: time.Now(), Quota: quota}
	r, err := fetchRecords(b.s, call, q)
	b.must(err)
	finish := func() {
		defer close(f.done)
		defer cancel()
		r, err := awaitResponse(ctx, r, nil)
		if err == nil {
			defer r.(Streamed).Release()
			err = r.(Streamed).Stream(0, f)
		}
		if err != nil {
			b.t.Error(err)
		}
	}
	if _, waits := r.(*Pending); waits {
		go finish()
	} else {
		finish()
	}
	return f
}
