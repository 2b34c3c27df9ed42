package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

func registration(id int32, incarnation byte) *kmsg.BrokerRegistrationRequest {
	q := kmsg.NewPtrBrokerRegistrationRequest()
	q.BrokerID, q.ClusterID, q.IncarnationID = id, uuidA.String(), [16]byte{incarnation, 1}
	q.Listeners = []kmsg.BrokerRegistrationRequestListener{{Name: "P", Host: "h", Port: uint16(9000 + id)}}
	for _, f := range BrokerFeatures() {
		q.Features = append(q.Features, kmsg.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	q.LogDirs = [][16]byte{{byte(id), 1}}
	return q
}

func (w *world) mustRegister(id int32, incarnation byte) *Broker {
	w.t.Helper()
	if r := w.handle(registration(id, incarnation)).(*kmsg.BrokerRegistrationResponse); r.ErrorCode != 0 {
		w.t.Fatalf("registration of broker %d: %v", id, protocol.Code(r.ErrorCode))
	}
	return w.m.Broker(id)
}

func (w *world) beat(id int32, change func(*kmsg.BrokerHeartbeatRequest)) *kmsg.BrokerHeartbeatResponse {
	w.t.Helper()
	q := kmsg.NewPtrBrokerHeartbeatRequest()
	q.BrokerID, q.BrokerEpoch, q.CurrentMetadataOffset = id, w.m.Broker(id).Epoch, w.m.Offset
	if change != nil {
		change(q)
	}
	return w.handle(q).(*kmsg.BrokerHeartbeatResponse)
}

// three returns a cluster of three unfenced brokers, with one topic that has replicas on all of
// them.
func three(t *testing.T) *world {
	w := newWorld(t, 3, false)
	for id := range int32(3) {
		w.mustRegister(id, 1)
		if r := w.beat(id, nil); r.IsFenced || !r.IsCaughtUp {
			t.Fatalf("heartbeat: %+v, want an unfenced broker that has caught up", r)
		}
	}
	w.handle(&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{assigned("t", []int32{0, 1, 2}, []int32{1, 2, 0})}})
	return w
}

// Sessions last as long as they should when the system clock is set.
func TestSystemClockIsSet(t *testing.T) {
	w := three(t)
	w.ahead = time.Hour.Milliseconds()
	w.beat(0, nil)
	w.upkeepNow()
	for id := range int32(3) {
		if w.m.Broker(id).Fenced {
			t.Errorf("broker %d was fenced", id)
		}
	}
}

func TestRegistrationRefused(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*kmsg.BrokerRegistrationRequest)
		code   protocol.Code
	}{
		"other cluster":    {func(q *kmsg.BrokerRegistrationRequest) { q.ClusterID = "x" }, protocol.InconsistentClusterID},
		"other process":    {func(q *kmsg.BrokerRegistrationRequest) { q.BrokerID = 1; q.LogDirs = [][16]byte{{1, 1}} }, protocol.DuplicateBrokerRegistration},
		"old metadata":     {func(q *kmsg.BrokerRegistrationRequest) { q.Features[3].MaxSupportedVersion = 20 }, protocol.UnsupportedVersion},
		"feature missing":  {func(q *kmsg.BrokerRegistrationRequest) { q.Features = q.Features[:1] }, protocol.UnsupportedVersion},
		"no directory":     {func(q *kmsg.BrokerRegistrationRequest) { q.LogDirs = nil }, protocol.InvalidRegistration},
		"directory twice":  {func(q *kmsg.BrokerRegistrationRequest) { q.LogDirs = append(q.LogDirs, q.LogDirs[0]) }, protocol.InvalidRegistration},
		"reserved":         {func(q *kmsg.BrokerRegistrationRequest) { q.LogDirs = [][16]byte{{15: 99}} }, protocol.InvalidRegistration},
		"others directory": {func(q *kmsg.BrokerRegistrationRequest) { q.LogDirs = [][16]byte{{2, 1}} }, protocol.InvalidRegistration},
		"zookeeper":        {func(q *kmsg.BrokerRegistrationRequest) { q.IsMigratingZkBroker = true }, protocol.BrokerIDNotRegistered},
		"fine":             {func(q *kmsg.BrokerRegistrationRequest) {}, 0},
	} {
		w := three(t)
		q := registration(9, 2)
		c.change(q)
		if r := w.handle(q).(*kmsg.BrokerRegistrationResponse); protocol.Code(r.ErrorCode) != c.code {
			t.Errorf("registration with %s: %v", name, protocol.Code(r.ErrorCode))
		}
	}
}

func TestRegistrationAgain(t *testing.T) {
	w := three(t)
	old := *w.m.Broker(1)
	if b := w.mustRegister(1, 1); b.Epoch != old.Epoch || b.Fenced {
		t.Errorf("registration of the same incarnation again: %+v, want the old epoch and an unfenced broker", b)
	}
	// A new incarnation has to wait for the old session to expire. The address proves nothing:
	// another host may claim the same one.
	if r := w.handle(registration(1, 2)).(*kmsg.BrokerRegistrationResponse); protocol.Code(r.ErrorCode) != protocol.DuplicateBrokerRegistration {
		t.Errorf("registration of a new incarnation during the session: %v, want DUPLICATE_BROKER_REGISTRATION", protocol.Code(r.ErrorCode))
	}
	// It does not wait if the old process is known to have ended. The old leaderships end before
	// the new incarnation is registered.
	if records := w.c.BrokerGone(w.input(nil), 1, old.Epoch-1, false); records != nil {
		t.Errorf("BrokerGone with another epoch returns records: %v", records)
	}
	if r := w.handle(registration(1, 2)).(*kmsg.BrokerRegistrationResponse); protocol.Code(r.ErrorCode) != protocol.DuplicateBrokerRegistration {
		t.Errorf("registration after BrokerGone with another epoch: %v, want DUPLICATE_BROKER_REGISTRATION", protocol.Code(r.ErrorCode))
	}
	if records := w.c.BrokerGone(w.input(nil), 1, old.Epoch, false); records != nil {
		t.Errorf("BrokerGone without fence returns records: %v", records)
	}
	b := w.mustRegister(1, 2)
	if b.Epoch <= old.Epoch || !b.Fenced {
		t.Errorf("new incarnation: %+v, want a new epoch and a fenced broker", b)
	}
	if p := w.m.Topic("t").Partitions[1]; p.Leader != 2 || !slices.Equal(p.ISR, []int32{2, 0}) {
		t.Errorf("partition after the leader's restart: %+v, want leader 2 and ISR 2, 0", p)
	}
	// On another address it has to wait for the old session to expire.
	w.beat(1, nil)
	q := registration(1, 3)
	q.Listeners[0].Port = 1
	if r := w.handle(q).(*kmsg.BrokerRegistrationResponse); protocol.Code(r.ErrorCode) != protocol.DuplicateBrokerRegistration {
		t.Errorf("registration at another address during the session: %v, want DUPLICATE_BROKER_REGISTRATION", protocol.Code(r.ErrorCode))
	}
	w.now += 9001
	if r := w.handle(q).(*kmsg.BrokerRegistrationResponse); r.ErrorCode != 0 {
		t.Errorf("registration: %v", protocol.Code(r.ErrorCode))
	}
}

// A report that a broker's process has ended fences the broker. A later heartbeat proves the report
// wrong.
func TestGone(t *testing.T) {
	w := three(t)
	epoch := w.m.Broker(1).Epoch
	w.c.BrokerGone(w.input(nil), 1, epoch, false)
	w.beat(1, nil)
	if records := w.c.Tick(w.input(nil)); records != nil {
		t.Errorf("Tick fences a broker that has just sent a heartbeat: %v", records)
	}
	w.commit(w.c.BrokerGone(w.input(nil), 1, epoch, true))
	if p := w.m.Topic("t").Partitions[1]; !w.m.Broker(1).Fenced || p.Leader != 2 {
		t.Errorf("broker and partition after BrokerGone: %+v, %+v, want a fenced broker and leader 2", w.m.Broker(1), p)
	}
	if records := w.c.BrokerGone(w.input(nil), 1, epoch, true); records != nil {
		t.Errorf("BrokerGone returns records for a fenced broker: %v", records)
	}
	if records := w.c.BrokerGone(w.input(nil), 9, 1, true); records != nil {
		t.Errorf("BrokerGone returns records for an unknown broker: %v", records)
	}
}

// A controller that slept fences no broker, because their heartbeats could not arrive. Their
// sessions begin again.
func TestSessionsOutliveSleep(t *testing.T) {
	w := three(t)
	w.now += 3_600_000
	if records := w.c.Tick(w.input(nil)); records != nil {
		t.Fatalf("a broker is fenced after the controller slept: %v", records)
	}
	w.now += 9001
	if w.commit(w.c.Tick(w.input(nil))); !w.m.Broker(0).Fenced {
		t.Error("a broker without heartbeats is not fenced")
	}
}

func TestSessionsRunOut(t *testing.T) {
	w := three(t)
	w.now += 5000
	w.beat(0, nil)
	w.beat(2, nil)
	if next := w.c.NextDeadlineMs(w.m); next != w.now-5000+9001 {
		t.Errorf("next deadline %d at time %d, want the end of the oldest session", next, w.now)
	}
	w.now += 4000
	if records := w.c.Tick(w.input(nil)); records != nil {
		t.Fatalf("a broker is fenced before its session expires: %v", records)
	}
	w.now++
	w.commit(w.c.Tick(w.input(nil)))
	if !w.m.Broker(1).Fenced {
		t.Fatal("the broker is not fenced after its session expired")
	}
	if p := w.m.Topic("t").Partitions[1]; p.Leader != 2 || !slices.Equal(p.ISR, []int32{2, 0}) || p.LeaderEpoch != 1 {
		t.Errorf("partition of the fenced leader: %+v, want leader 2, ISR 2, 0 and a new leader epoch", p)
	}
	if p := w.m.Topic("t").Partitions[0]; p.Leader != 0 || p.LeaderEpoch != 0 || p.PartitionEpoch != 1 {
		t.Errorf("partition of the fenced follower: %+v, want only a new partition epoch", p)
	}
	// The leaders return the broker to the ISR; it cannot do so itself.
	if r := w.beat(1, nil); r.IsFenced {
		t.Errorf("heartbeat after the session expired: %+v, want an unfenced broker", r)
	}
	if p := w.m.Topic("t").Partitions[1]; p.Leader != 2 || slices.Contains(p.ISR, 1) {
		t.Errorf("partition after the broker returned: %+v, want leader 2 and broker 1 out of the ISR", p)
	}
}

func TestLastInSyncStays(t *testing.T) {
	w := three(t)
	for id := range int32(3) {
		w.beat(id, func(q *kmsg.BrokerHeartbeatRequest) { q.WantFence = true })
	}
	p := w.m.Topic("t").Partitions[0]
	if p.Leader != -1 || len(p.ISR) != 1 || p.ISR[0] != 2 {
		t.Fatalf("partition without live replicas: %+v, want no leader and ISR 2", p)
	}
	w.beat(0, nil)
	if p := w.m.Topic("t").Partitions[0]; p.Leader != -1 {
		t.Fatalf("a replica outside the ISR leads: %+v", p)
	}
	w.beat(2, nil)
	if p := w.m.Topic("t").Partitions[0]; p.Leader != 2 || p.Recovering {
		t.Fatalf("partition after its last ISR member returned: %+v, want leader 2", p)
	}
}

func TestUncleanElection(t *testing.T) {
	w := three(t)
	w.commit([]Record{&ConfigRecord{TopicConfig, "t", "unclean.leader.election.enable", ptr("true")}})
	for id := range int32(3) {
		w.beat(id, func(q *kmsg.BrokerHeartbeatRequest) { q.WantFence = true })
	}
	w.enter(0, 1)
	if p := w.m.Topic("t").Partitions[0]; p.Leader != 0 || !p.Recovering || !slices.Equal(p.ISR, []int32{0}) {
		t.Fatalf("partition after an unclean election: %+v, want leader 0, recovering", p)
	}
}

func TestControlledShutdown(t *testing.T) {
	w := three(t)
	shut := func(q *kmsg.BrokerHeartbeatRequest) { q.WantShutdown = true }
	r := w.beat(0, shut)
	if r.IsFenced || r.ShouldShutdown || !w.m.Broker(0).ShuttingDown {
		t.Fatalf("heartbeat of a broker that shuts down: %+v, want it to wait", r)
	}
	if p := w.m.Topic("t").Partitions[0]; p.Leader != 1 || slices.Contains(p.ISR, 0) {
		t.Fatalf("partition during the shutdown: %+v, want leader 1 and broker 0 out of the ISR", p)
	}
	create := func(name string) protocol.Code {
		q := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic(name, 1, 3)}}
		return protocol.Code(w.handle(q).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
	}
	if code := create("u"); code != protocol.InvalidReplicationFactor {
		t.Errorf("topic with three replicas during the shutdown: %v, want INVALID_REPLICATION_FACTOR", code)
	}
	// The shutdown waits until the other brokers know the new leaders.
	if r := w.beat(0, shut); r.ShouldShutdown {
		t.Fatal("the broker may stop before the others know the new leaders")
	}
	w.beat(1, nil)
	w.beat(2, nil)
	if r := w.beat(0, shut); !r.ShouldShutdown || !r.IsFenced || !w.m.Broker(0).Fenced {
		t.Fatalf("last heartbeat of the shutdown: %+v, want a fenced broker that may stop", r)
	}
	if r := w.beat(0, nil); !r.IsFenced {
		t.Fatal("the stopped broker is unfenced without a new incarnation")
	}
	if code := create("u"); code != protocol.None {
		t.Fatalf("topic with three replicas while one broker is down: %v", code)
	}
	if p := w.m.Topic("u").Partitions[0]; len(p.Replicas) != 3 || len(p.ISR) != 2 || slices.Contains(p.ISR, 0) {
		t.Errorf("new partition: %+v, want three replicas and an ISR without broker 0", p)
	}
}

// A large batch enters the log in parts, and the controller may fail between them. The next one
// completes the work.
func TestControlledShutdownCutShort(t *testing.T) {
	for cut := 1; ; cut++ {
		w := three(t)
		w.handle(&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{assigned("u", []int32{0, 1}, []int32{0, 2})}})
		shut := func(q *kmsg.BrokerHeartbeatRequest) { q.WantShutdown = true }
		q := kmsg.NewPtrBrokerHeartbeatRequest()
		q.BrokerID, q.BrokerEpoch, q.CurrentMetadataOffset = 0, w.m.Broker(0).Epoch, w.m.Offset
		shut(q)
		_, records := w.c.Handle(w.input(q))
		if cut == len(records) {
			return
		}
		w.commit(records[:cut])
		w.c = New(w.c.cfg)
		let := false
		for range 3 {
			let = let || w.beat(0, shut).ShouldShutdown
			w.beat(1, nil)
			w.beat(2, nil)
		}
		if !let || w.m.leadsAny(0) {
			t.Errorf("batch cut after %d of %d records: may stop %v, still leads %v", cut, len(records), let, w.m.leadsAny(0))
		}
	}
}

func TestHeartbeatEpoch(t *testing.T) {
	w := three(t)
	if r := w.beat(1, func(q *kmsg.BrokerHeartbeatRequest) { q.BrokerEpoch-- }); protocol.Code(r.ErrorCode) != protocol.StaleBrokerEpoch {
		t.Errorf("heartbeat with an old epoch: %v, want STALE_BROKER_EPOCH", protocol.Code(r.ErrorCode))
	}
	before := len(w.all)
	w.beat(1, nil)
	if len(w.all) != before {
		t.Error("a heartbeat without a change causes records")
	}
}

func TestOfflineDirectory(t *testing.T) {
	w := newWorld(t, 3, false)
	q := registration(0, 1)
	q.LogDirs = [][16]byte{{1}, {2}}
	w.handle(q)
	w.mustRegister(1, 1)
	w.beat(0, nil)
	w.beat(1, nil)
	w.handle(&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{assigned("t", []int32{0, 1}, []int32{0, 1}), assigned("u", []int32{0})}})
	if d := w.m.Topic("t").Partitions[0].Directories; d[0] != DirUnassigned || d[1] != (protocol.UUID{1, 1}) {
		t.Fatalf("directories of the new partition: %v", d)
	}
	place := kmsg.NewPtrAssignReplicasToDirsRequest()
	place.BrokerEpoch = w.m.Broker(0).Epoch
	put := func(dir byte, topic string, id int32) {
		place.Directories = append(place.Directories, kmsg.AssignReplicasToDirsRequestDirectory{ID: [16]byte{dir}, Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{
			{TopicID: w.m.Topic(topic).ID, Partitions: []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{{Partition: id}}}}})
	}
	put(1, "t", 0)
	put(2, "t", 1)
	put(1, "u", 0)
	w.handle(place)
	w.beat(0, func(q *kmsg.BrokerHeartbeatRequest) { q.OfflineLogDirs = [][16]byte{{1}} })
	for _, c := range []struct {
		p      *Partition
		leader int32
	}{{w.m.Topic("t").Partitions[0], 1}, {w.m.Topic("t").Partitions[1], 0}, {w.m.Topic("u").Partitions[0], -1}} {
		if c.p.Leader != c.leader {
			t.Errorf("leader after a lost directory: want %d, partition %+v", c.leader, c.p)
		}
	}
	if b := w.m.Broker(0); len(b.LogDirs) != 1 || b.Fenced {
		t.Errorf("broker after a lost directory: %+v, want one directory and an unfenced broker", b)
	}
}

func TestAlterPartition(t *testing.T) {
	isr := func(ids ...int32) (l []kmsg.AlterPartitionRequestTopicPartitionNewEpochISR) {
		for _, id := range ids {
			l = append(l, kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: id, BrokerEpoch: -1})
		}
		return l
	}
	type request = kmsg.AlterPartitionRequest
	type partition = kmsg.AlterPartitionRequestTopicPartition
	for name, c := range map[string]struct {
		change func(w *world, q *request, p *partition)
		code   protocol.Code
	}{
		"shrink":             {func(w *world, q *request, p *partition) {}, 0},
		"no change":          {func(w *world, q *request, p *partition) { p.NewEpochISR = isr(0, 1, 2) }, 0},
		"unknown partition":  {func(w *world, q *request, p *partition) { p.Partition = 7 }, protocol.UnknownTopicOrPartition},
		"unknown topic":      {func(w *world, q *request, p *partition) { q.Topics[0].TopicID = uuidB }, protocol.UnknownTopicID},
		"later leader epoch": {func(w *world, q *request, p *partition) { p.LeaderEpoch++ }, protocol.NotController},
		"later epoch":        {func(w *world, q *request, p *partition) { p.PartitionEpoch++ }, protocol.NotController},
		"fenced leader":      {func(w *world, q *request, p *partition) { p.LeaderEpoch-- }, protocol.FencedLeaderEpoch},
		"old epoch":          {func(w *world, q *request, p *partition) { p.PartitionEpoch-- }, protocol.InvalidUpdateVersion},
		"not the leader": {func(w *world, q *request, p *partition) {
			q.BrokerID, q.BrokerEpoch = 1, w.m.Broker(1).Epoch
		}, protocol.InvalidRequest},
		"without the leader": {func(w *world, q *request, p *partition) { p.NewEpochISR = isr(1, 2) }, protocol.InvalidRequest},
		"no replica":         {func(w *world, q *request, p *partition) { p.NewEpochISR = isr(0, 9) }, protocol.InvalidRequest},
		"a replica twice":    {func(w *world, q *request, p *partition) { p.NewEpochISR = isr(0, 0) }, protocol.InvalidRequest},
		"recovering":         {func(w *world, q *request, p *partition) { p.LeaderRecoveryState = 1 }, protocol.InvalidRequest},
		"other incarnation":  {func(w *world, q *request, p *partition) { p.NewEpochISR[1].BrokerEpoch = 1 }, protocol.IneligibleReplica},
		"fenced replica": {func(w *world, q *request, p *partition) {
			w.beat(2, func(q *kmsg.BrokerHeartbeatRequest) { q.WantFence = true })
			p.PartitionEpoch, p.NewEpochISR = w.m.Topic("t").Partitions[0].PartitionEpoch, isr(0, 2)
		}, protocol.IneligibleReplica},
		"replica in controlled shutdown": {func(w *world, q *request, p *partition) {
			w.beat(1, func(q *kmsg.BrokerHeartbeatRequest) { q.WantShutdown = true })
			if b := w.m.Broker(1); b.Fenced || !b.ShuttingDown {
				t.Fatalf("broker 1 is not in controlled shutdown: %+v", b)
			}
			p.PartitionEpoch = w.m.Topic("t").Partitions[0].PartitionEpoch
		}, protocol.IneligibleReplica},
	} {
		w := three(t)
		// Start with epochs that can decrease.
		w.commit([]Record{&PartitionChangeRecord{TopicID: w.m.Topic("t").ID, Leader: 0, LeaderRecoveryState: -1}})
		at := w.m.Topic("t").Partitions[0]
		q := &request{BrokerID: 0, BrokerEpoch: w.m.Broker(0).Epoch, Topics: []kmsg.AlterPartitionRequestTopic{{TopicID: w.m.Topic("t").ID,
			Partitions: []partition{{LeaderEpoch: at.LeaderEpoch, PartitionEpoch: at.PartitionEpoch, NewEpochISR: isr(0, 1)}}}}}
		c.change(w, q, &q.Topics[0].Partitions[0])
		before := w.m
		a := w.handle(q).(*kmsg.AlterPartitionResponse).Topics[0].Partitions[0]
		if protocol.Code(a.ErrorCode) != c.code {
			t.Errorf("%s: error %v", name, protocol.Code(a.ErrorCode))
		}
		if changed := w.m != before; changed != (name == "shrink") {
			t.Errorf("%s: image changed is %v", name, changed)
		}
		if name == "shrink" && (!slices.Equal(a.ISR, []int32{0, 1}) || a.PartitionEpoch != at.PartitionEpoch+1 || a.LeaderEpoch != at.LeaderEpoch) {
			t.Errorf("response to the smaller ISR: %+v", a)
		}
	}
	w := three(t)
	if r := w.handle(&request{BrokerID: 0, BrokerEpoch: 77}).(*kmsg.AlterPartitionResponse); protocol.Code(r.ErrorCode) != protocol.StaleBrokerEpoch {
		t.Errorf("AlterPartition with an old broker epoch: %v, want STALE_BROKER_EPOCH", protocol.Code(r.ErrorCode))
	}
}

// The second change of a partition in one request is based on an epoch that the first has ended.
func TestAlterPartitionTwice(t *testing.T) {
	w := three(t)
	before := w.part(0)
	q := &kmsg.AlterPartitionRequest{BrokerID: 0, BrokerEpoch: w.m.Broker(0).Epoch}
	for _, follower := range []int32{1, 2} {
		q.Topics = append(q.Topics, kmsg.AlterPartitionRequestTopic{
			TopicID: w.m.Topic("t").ID,
			Partitions: []kmsg.AlterPartitionRequestTopicPartition{{
				LeaderEpoch: before.LeaderEpoch, PartitionEpoch: before.PartitionEpoch,
				NewEpochISR: []kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{
					{BrokerID: 0, BrokerEpoch: -1}, {BrokerID: follower, BrokerEpoch: -1},
				},
			}},
		})
	}
	r := w.handle(q).(*kmsg.AlterPartitionResponse)
	for i, want := range []protocol.Code{protocol.None, protocol.InvalidUpdateVersion} {
		if got := protocol.Code(r.Topics[i].Partitions[0].ErrorCode); got != want {
			t.Errorf("change %d: got %v, want %v", i, got, want)
		}
	}
	if p := w.part(0); !slices.Equal(p.ISR, []int32{0, 1}) || p.PartitionEpoch != before.PartitionEpoch+1 {
		t.Errorf("the partition is %+v, want only the first change", p)
	}
}

// A reassignment completes when all replicas that stay are in sync. A leader that does not stay is
// replaced.
func TestReassignmentCompletes(t *testing.T) {
	w := three(t)
	id := w.m.Topic("t").ID
	w.commit([]Record{&PartitionChangeRecord{TopicID: id, ISR: []int32{0}, Replicas: []int32{1, 2, 0}, Removing: []int32{0}, Adding: []int32{2},
		Directories: []protocol.UUID{{1, 1}, {2, 1}, {0, 1}}, Leader: NoLeaderChange, LeaderRecoveryState: -1}})
	alter := func(ids ...int32) protocol.Code {
		p := w.m.Topic("t").Partitions[0]
		q := &kmsg.AlterPartitionRequest{BrokerID: 0, BrokerEpoch: w.m.Broker(0).Epoch, Topics: []kmsg.AlterPartitionRequestTopic{{TopicID: id,
			Partitions: []kmsg.AlterPartitionRequestTopicPartition{{LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}}}}}
		for _, id := range ids {
			q.Topics[0].Partitions[0].NewEpochISR = append(q.Topics[0].Partitions[0].NewEpochISR,
				kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: id, BrokerEpoch: -1})
		}
		return protocol.Code(w.handle(q).(*kmsg.AlterPartitionResponse).Topics[0].Partitions[0].ErrorCode)
	}
	if code := alter(0, 1); code != 0 {
		t.Fatal(code)
	}
	if code := alter(0, 1, 2); code != protocol.NewLeaderElected {
		t.Fatal(code)
	}
	if p := w.m.Topic("t").Partitions[0]; p.Leader != 1 || !slices.Equal(p.Replicas, []int32{1, 2}) || !slices.Equal(p.ISR, []int32{1, 2}) ||
		len(p.Adding)+len(p.Removing) > 0 || len(p.Directories) != 2 {
		t.Fatalf("partition after the reassignment: %+v, want leader 1 and replicas 1, 2", p)
	}
}

// KIP-966: replicas that leave an ISR smaller than min.insync.replicas stay eligible, and can lead
// without data loss.
func TestEligibleLeaders(t *testing.T) {
	w := three(t)
	w.commit([]Record{&FeatureLevelRecord{ELRVersion, 1}, &ConfigRecord{TopicConfig, "t", "min.insync.replicas", ptr("2")}})
	fence := func(id int32) {
		w.beat(id, func(q *kmsg.BrokerHeartbeatRequest) { q.WantFence = true })
	}
	at := func() *Partition { return w.m.Topic("t").Partitions[0] }
	fence(2)
	if p := at(); len(p.ELR) != 0 || !slices.Equal(p.ISR, []int32{0, 1}) {
		t.Fatalf("partition with a full ISR: %+v, want no eligible replicas", p)
	}
	fence(1)
	if p := at(); !slices.Equal(p.ELR, []int32{1}) || !slices.Equal(p.ISR, []int32{0}) {
		t.Fatalf("partition below min.insync.replicas: %+v, want broker 1 eligible", p)
	}
	fence(0)
	if p := at(); p.Leader != -1 || len(p.ISR) != 0 || !slices.Equal(p.LastELR, []int32{0}) || len(p.ELR) != 2 {
		t.Fatalf("partition without leader: %+v, want an empty ISR, two eligible replicas and last leader 0", p)
	}
	w.beat(1, nil)
	if p := at(); p.Leader != 1 || !slices.Equal(p.ISR, []int32{1}) || !slices.Equal(p.ELR, []int32{0}) || p.Recovering || len(p.LastELR) != 0 {
		t.Fatalf("partition after an eligible replica returned: %+v, want leader 1 without recovery", p)
	}
	// Broker 0 restarts after an unclean shutdown, so it may have lost records and is no longer
	// eligible.
	w.mustRegister(0, 9)
	if p := at(); len(p.ELR) != 0 {
		t.Fatalf("partition after an unclean restart: %+v, want no eligible replicas", p)
	}
}

// As in Kafka, a reassignment also completes while a replica that stays is out of sync, unless the
// partition loses more replicas than it gets.
func TestReassignmentWithoutAllReplicas(t *testing.T) {
	for _, c := range []struct {
		adding, removing, isr, want []int32 // want has the replicas afterwards
	}{
		{[]int32{2}, nil, []int32{0, 2}, []int32{0, 1, 2}},
		{[]int32{2}, nil, []int32{0, 1}, nil},
		{nil, []int32{2}, []int32{0, 2}, nil},
		{nil, []int32{2}, []int32{0, 1}, []int32{0, 1}},
	} {
		w := three(t)
		id := w.m.Topic("t").ID
		w.commit([]Record{&PartitionChangeRecord{TopicID: id, ISR: []int32{0}, Replicas: []int32{0, 1, 2}, Removing: notNull(c.removing), Adding: notNull(c.adding),
			Directories: []protocol.UUID{{0, 1}, {1, 1}, {2, 1}}, Leader: NoLeaderChange, LeaderRecoveryState: -1}})
		p := w.m.Topic("t").Partitions[0]
		q := &kmsg.AlterPartitionRequest{BrokerID: p.Leader, BrokerEpoch: w.m.Broker(p.Leader).Epoch, Topics: []kmsg.AlterPartitionRequestTopic{{TopicID: id,
			Partitions: []kmsg.AlterPartitionRequestTopicPartition{{LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}}}}}
		for _, id := range c.isr {
			q.Topics[0].Partitions[0].NewEpochISR = append(q.Topics[0].Partitions[0].NewEpochISR,
				kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: id, BrokerEpoch: -1})
		}
		w.handle(q)
		p = w.m.Topic("t").Partitions[0]
		if ended := len(p.Adding)+len(p.Removing) == 0; ended != (c.want != nil) || ended && !slices.Equal(p.Replicas, c.want) {
			t.Errorf("%+v: replicas %v, adding %v, removing %v", c, p.Replicas, p.Adding, p.Removing)
		}
	}
}

func TestTooOldBrokerIsRejected(t *testing.T) {
	w := newWorld(t, 3, true)
	q := registration(7, 1)
	q.Features = slices.DeleteFunc(q.Features, func(f kmsg.BrokerRegistrationRequestFeature) bool { return f.Name == RecoveryVersion })
	if r := w.handle(q).(*kmsg.BrokerRegistrationResponse); r.ErrorCode != int16(protocol.UnsupportedVersion) {
		t.Errorf("the registration returns %v", protocol.Code(r.ErrorCode))
	}
	w.mustRegister(7, 1)
}

// Nodes of release 994f6ac withhold functions from a cluster in which a broker lacks one of these.
func TestBrokersAnnounceWhatTheLastReleaseChecks(t *testing.T) {
	b := Broker{Features: BrokerFeatures()}
	for _, name := range []string{"security.version", "follow.version", "balance.version", "healing.version", "findings.version",
		"relay.version", "recovery.version", "log.reports", "leaderless.reports", "reach.reports"} {
		if f, _ := b.feature("weir." + name); f.Max < 1 {
			t.Errorf("weir.%s is missing", name)
		}
	}
}
