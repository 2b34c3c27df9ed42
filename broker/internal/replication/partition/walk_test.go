package partition

import (
	"bytes"
	"fmt"
	"math/rand"
	"testing"

	"weir/broker/internal/replication/partition/memlog"
	"weir/internal/testkit/testseed"
	"weir/protocol"
	"weir/protocol/record"
)

// TestRandomWalk runs three replicas of one partition with min.insync.replicas=2 and acks=all
// through random events: appends, fetches, lag, elections, crashed machines, and responses of the
// controller that are late, repeated or lost. It checks that
//
//   - records below a high watermark are the same on every later leader (B2)
//   - the high watermark of a leader never decreases (B4)
//   - leader epochs increase (B5)
//   - every acknowledged batch is in the log exactly once
//   - the hard state can be rebuilt from the log
func TestRandomWalk(t *testing.T) {
	seed := int64(testseed.Get(t))
	acked := 0
	for i := range 40 {
		w := newWalk(t, seed+int64(i), nil)
		for range 400 {
			w.step()
			w.check()
		}
		w.settle()
		acked += len(w.ack)
	}
	if acked < 100 {
		t.Errorf("only %d batches were acknowledged, want at least 100", acked)
	}
}

type walk struct {
	*script
	t   *testing.T
	r   *rand.Rand
	md  Metadata // what the controller has committed
	up  map[int32]bool
	hw  map[[2]int32]int64 // highest high watermark by broker and epoch
	ack map[int32]int64    // offsets of acknowledged batches by sequence number
	// committed contains the batches below the highest high watermark that any leader had.
	committed [][]byte
	seq       int32
	late      []lateAnswer
	tier      *tier // nil unless old records are in tiered storage
}

type walkAck struct {
	w    *walk
	seq  int32
	base int64
}

func (a *walkAck) Complete(code protocol.Code) {
	if code == protocol.None {
		a.w.ack[a.seq] = a.base
	}
}

type lateAnswer struct {
	to int32
	q  *Proposal
	a  Answer
}

func newWalk(t *testing.T, seed int64, tier *tier) *walk {
	w := &walk{script: newScript(), t: t, r: rand.New(rand.NewSource(seed)), up: map[int32]bool{}, hw: map[[2]int32]int64{},
		ack: map[int32]int64{}, tier: tier}
	w.md = Metadata{Leader: 1, LeaderEpoch: 0, PartitionEpoch: 0, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}}
	for _, id := range w.md.Replicas {
		n := &node{log: &memlog.Log{}, cfg: testTopic(), set: Settings{ReplicaLagMs: 3000, SnapshotBytes: 500}}
		n.cfg.MinInsyncReplicas = 2
		w.nodes[id], w.epochs[id], w.up[id] = n, 1, true
		w.load(id, -1)
	}
	w.publish()
	return w
}

// load creates the partition of a broker from its log.
func (w *walk) load(id int32, hw int64) {
	n := w.nodes[id]
	n.p = New(ID{}, id, n.log, &n.cfg, &n.set, w)
	if w.tier != nil {
		n.p.SetOlder(w.tier)
	}
	w.must(n.p.Load(hw))
}

func (w *walk) must(err error) {
	if err != nil {
		w.t.Helper()
		w.t.Fatal(err)
	}
}

// publish sends the committed metadata to most of the running brokers.
func (w *walk) publish() {
	for _, id := range w.ids() {
		if w.up[id] && w.r.Intn(5) > 0 { // the others get it later
			w.tell(id)
		}
	}
}

func (w *walk) tell(id int32) {
	var e Effects
	md, n := w.md, w.nodes[id]
	if md.Leader == id {
		n.p.BecomeLeader(w.now, &md, &e)
	} else {
		n.p.BecomeFollower(&md, &e)
	}
	w.do(id, &e)
}

func (w *walk) do(id int32, e *Effects) {
	for _, c := range e.Done {
		c.To.Complete(c.Code)
	}
	if e.Alter != nil {
		w.alter(id, e.Alter)
	}
	if e.Snapshot {
		w.must(w.nodes[id].p.SaveSnapshot())
	}
}

// alter decides about a proposal like the controller. The response may arrive late or never.
func (w *walk) alter(from int32, q *Proposal) {
	a := Answer{}
	switch {
	case q.LeaderEpoch != w.md.LeaderEpoch:
		a.Code = protocol.FencedLeaderEpoch
	case q.PartitionEpoch != w.md.PartitionEpoch:
		a.Code = protocol.InvalidUpdateVersion
	default:
		isr := make([]int32, 0, len(q.ISR))
		for _, m := range q.ISR {
			if w.fenced[m.ID] || (m.Epoch != -1 && m.Epoch != w.epochs[m.ID]) {
				a.Code = protocol.IneligibleReplica
			}
			isr = append(isr, m.ID)
		}
		if a.Code == protocol.None {
			w.md.ISR = isr
			w.md.PartitionEpoch++
			a = Answer{LeaderEpoch: w.md.LeaderEpoch, PartitionEpoch: w.md.PartitionEpoch, ISR: isr}
		}
	}
	w.late = append(w.late, lateAnswer{from, q, a})
}

func (w *walk) step() {
	w.now += int64(w.r.Intn(1000))
	id := int32(1 + w.r.Intn(3))
	switch x := w.r.Intn(100); {
	case x < 30:
		w.produce()
	case x < 70:
		w.follow(id)
	case x < 76 && w.up[id]:
		w.tell(id)
	case x < 84 && len(w.late) > 0:
		i := w.r.Intn(len(w.late))
		l := w.late[i]
		w.late = append(w.late[:i], w.late[i+1:]...)
		if w.up[l.to] && w.r.Intn(6) > 0 {
			var e Effects
			w.nodes[l.to].p.AlterAnswered(w.now, l.q, &l.a, &e)
			w.do(l.to, &e)
		}
	case x < 88 && w.up[id]:
		var e Effects
		w.nodes[id].p.ExpireProducers(w.now, w.nodes[id].p.settings.ProducerExpireMs)
		w.nodes[id].p.Tick(w.now, &e)
		w.do(id, &e)
	case x < 91:
		w.must(w.nodes[id].log.Sync())
	case x < 93 && w.up[id]:
		w.crash(id)
	case x < 97 && !w.up[id]:
		w.boot(id)
	default:
		w.elect()
	}
}

// produce sends a batch of an idempotent producer to a random broker that considers itself the
// leader. The batch may be a retry.
func (w *walk) produce() {
	id := int32(1 + w.r.Intn(3))
	n := w.nodes[id]
	if !w.up[id] || !n.p.isLeader {
		return
	}
	b := record.Builder{LeaderEpoch: -1, HasProducer: true, ProducerID: int64(w.seq), BaseSequence: 0}
	seq := w.seq
	if w.r.Intn(5) == 0 && seq > 0 && w.tier == nil {
		// Retry an earlier batch. Each batch has its own producer.
		seq = int32(w.r.Intn(int(seq)))
		b.ProducerID = int64(seq)
	} else {
		w.seq++
	}
	count := int64(1 + seq%3)
	for i := range count {
		b.Add(1000, nil, fmt.Append(nil, seq, i))
	}
	var e Effects
	var r Appended
	n.p.AppendAsLeader(w.now, &Append{Records: b.Bytes(), Set: record.Set{Next: count, MaxTimestamp: 1000}, AppendRequest: &AppendRequest{Acks: -1}}, &r, &e)
	if r.Code == protocol.None {
		a := &walkAck{w, seq, r.Base}
		if r.WaitHW {
			n.p.Await(&r, a)
		} else {
			a.Complete(protocol.None)
		}
	}
	w.do(id, &e)
}

func (w *walk) follow(id int32) {
	f := w.nodes[id]
	leader, epoch := f.p.Leader()
	if !w.up[id] || f.p.isLeader || leader < 0 || !w.up[leader] {
		return
	}
	l := w.nodes[leader]
	var e, fe Effects
	offset, last := f.p.FetchFrom(&fe)
	q := ReadRequest{Offset: offset, LeaderEpoch: epoch, LastFetchedEpoch: last, ReplicaID: id, ReplicaEpoch: w.epochs[id],
		ReplicaLogStart: f.log.Start(), Isolation: ReadToEnd, OnlyLeader: true}
	var r ReadPlan
	l.p.PlanRead(w.now, &q, &r, &e)
	w.do(leader, &e)
	if w.tier != nil && (r.Code == protocol.OffsetMovedToTieredStorage || r.Code == protocol.OffsetOutOfRange) {
		if l.log.End() < offset {
			w.must(f.p.TruncateTo(l.log.End(), &fe))
		} else if l.log.Start() > offset {
			w.must(f.p.TruncateFullyAt(l.log.Start(), &fe))
		}
		w.do(id, &fe)
	}
	if r.Code != protocol.None {
		return
	}
	if r.Diverging.Epoch >= 0 {
		w.must(f.p.Diverged(r.Diverging, &fe))
		w.do(id, &fe)
		return
	}
	var data record.Data
	w.must(l.log.Read(&data, r.From, r.Limit, 1+w.r.Intn(300), true))
	var recs []byte
	for _, p := range data.Pieces {
		recs = append(recs, p.Bytes...)
	}
	set, err := record.Check(recs)
	w.must(err)
	code, err := f.p.AppendAsFollower(&Fetched{Records: recs, Offset: offset, LeaderEpoch: epoch, HighWatermark: r.HighWatermark,
		LogStart: r.LogStart}, set, &fe)
	w.must(err)
	if code != protocol.None {
		w.t.Fatalf("append as follower: %s", code)
	}
	w.do(id, &fe)
}

// crash simulates the failure of a machine, which may lose unsynced records. Only one of the three
// machines fails at a time, so records that two replicas have are safe.
func (w *walk) crash(id int32) {
	for _, other := range w.ids() {
		if !w.up[other] {
			return
		}
	}
	w.up[id], w.fenced[id] = false, true
	n := w.nodes[id]
	if w.r.Intn(2) == 0 && len(w.md.ISR) > 1 {
		n.log.Crash()
	}
	hw := int64(-1)
	if w.r.Intn(2) == 0 {
		hw = n.p.HighWatermark()
	}
	w.load(id, hw)
	if len(w.md.ISR) > 1 {
		var isr []int32
		for _, x := range w.md.ISR {
			if x != id {
				isr = append(isr, x)
			}
		}
		w.md.ISR = isr
	}
	if w.md.Leader == id {
		w.md.Leader = -1
		w.elect()
		return
	}
	w.md.PartitionEpoch++
	w.publish()
}

func (w *walk) boot(id int32) {
	w.up[id], w.fenced[id] = true, false
	w.epochs[id]++
	if w.md.Leader < 0 {
		w.elect()
	}
	w.tell(id)
}

// elect makes a running member of the ISR the leader.
func (w *walk) elect() {
	var can []int32
	for _, id := range w.md.ISR {
		if w.up[id] {
			can = append(can, id)
		}
	}
	w.md.Leader = -1
	if len(can) > 0 {
		w.md.Leader = can[w.r.Intn(len(can))]
	}
	w.md.LeaderEpoch++
	w.md.PartitionEpoch++
	w.publish()
}

// legitimate reports whether the broker is the leader in the newest metadata. A former leader may
// not know yet that it was replaced.
func (w *walk) legitimate(id int32) bool {
	_, epoch := w.nodes[id].p.Leader()
	return w.up[id] && w.nodes[id].p.isLeader && w.md.Leader == id && epoch == w.md.LeaderEpoch
}

func (w *walk) check() {
	for _, id := range w.ids() {
		n := w.nodes[id]
		p := n.p
		if hw := p.HighWatermark(); hw > n.log.End() || hw < n.log.Start() || p.LastStable() > hw || p.LastStable() < p.LogStart() {
			w.t.Fatalf("hw %d lso %d of %v", hw, p.LastStable(), p)
		}
		for i, e := range p.epochs.entries {
			if i > 0 && (p.epochs.entries[i-1].Epoch >= e.Epoch || p.epochs.entries[i-1].Start >= e.Start) {
				w.t.Fatalf("epochs do not increase: %v", p.epochs.entries)
			}
		}
		if _, epoch := p.Leader(); p.isLeader {
			k := [2]int32{id, epoch}
			if p.HighWatermark() < w.hw[k] && w.up[id] {
				w.t.Fatalf("high watermark of broker %d in epoch %d decreased from %d to %d", id, epoch, w.hw[k], p.HighWatermark())
			}
			w.hw[k] = p.HighWatermark()
		}
		if p.isLeader && w.up[id] {
			w.compare(id, n)
		}
		if w.r.Intn(20) == 0 {
			checkReload(w.t, w.now, p, n.log)
		}
	}
	if w.t.Failed() {
		w.t.FailNow()
	}
}

// compare checks that the leader has all committed batches, and records those that are committed
// now.
func (w *walk) compare(id int32, n *node) {
	i := 0
	legit := w.legitimate(id)
	for _, b := range w.allBatches(n) {
		if i < len(w.committed) {
			if (legit || b.NextOffset() <= n.p.HighWatermark()) && !bytes.Equal(w.committed[i], b) {
				w.t.Fatalf("leader %v: batch at %d differs from the one that was committed at %d", n.p, b.BaseOffset(), record.Batch(w.committed[i]).BaseOffset())
			}
		} else if b.NextOffset() <= n.p.HighWatermark() {
			w.committed = append(w.committed, bytes.Clone(b))
		}
		i++
	}
	if legit && i < len(w.committed) {
		w.t.Fatalf("leader %v has only %d of %d committed batches", n.p, i, len(w.committed))
	}
}

// allBatches returns the batches of the log, and those that are only in tiered storage.
func (w *walk) allBatches(n *node) (all []record.Batch) {
	if w.tier != nil {
		all = w.tier.below(n.log.Start())
	}
	var data record.Data
	w.must(n.log.Read(&data, n.log.Start(), n.log.End(), 1<<30, true))
	for _, p := range data.Pieces {
		all = append(all, p.Bytes)
	}
	return all
}

// settle repairs all failures. Then all replicas must become equal, and every acknowledged batch
// must be in the log exactly once, at its acknowledged offset.
func (w *walk) settle() {
	for _, id := range w.ids() {
		if !w.up[id] {
			w.boot(id)
		}
	}
	if w.md.Leader < 0 || !w.up[w.md.Leader] {
		w.elect()
	}
	for range 300 {
		w.now += 10 // a leader pauses after a rejected change of the ISR
		for _, id := range w.ids() {
			w.tell(id)
			w.follow(id)
		}
		for _, l := range w.late {
			var e Effects
			w.nodes[l.to].p.AlterAnswered(w.now, l.q, &l.a, &e)
			w.do(l.to, &e)
		}
		w.late = nil
		w.check()
	}
	l := w.nodes[w.md.Leader]
	if len(w.md.ISR) != 3 || l.p.HighWatermark() != l.log.End() {
		w.t.Fatalf("the replicas did not recover: ISR %v, %v", w.md.ISR, l.p)
	}
	at := map[int64]int64{}
	for _, b := range w.allBatches(l) {
		if was, ok := at[b.ProducerID()]; ok {
			w.t.Fatalf("batch %d is in the log twice, at %d and %d", b.ProducerID(), was, b.BaseOffset())
		}
		at[b.ProducerID()] = b.BaseOffset()
	}
	for seq, base := range w.ack {
		if got, ok := at[int64(seq)]; !ok || got != base {
			w.t.Fatalf("batch %d was acknowledged at %d, but is at %d (found: %v)", seq, base, got, ok)
		}
	}
	if w.tier != nil { // the logs begin at different offsets
		return
	}
	want := hardStateOf(l.p, w.now)
	for _, id := range w.ids() {
		if got := hardStateOf(w.nodes[id].p, w.now); got != want {
			w.t.Fatalf("broker %d has the state\n%s\nbut the leader has\n%s", id, got, want)
		}
	}
}
