package tier

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/broker/internal/remote/tier/object"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/partition/memlog"
	"weir/broker/internal/replication/remotelog"
	"weir/config"
	"weir/controller"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
)

func TestUploadAndRead(t *testing.T) {
	b := newBed(t, map[string]string{"rsm.config.chunk.size": "100000"})
	b.write(200) // about 2 MB
	b.runOnce()
	p := b.part(b.id)
	if len(b.bucket.keys("/0/")) < 5 || p.Start() != 0 || p.End() < 1000 || p.End() > b.log.End() {
		t.Fatalf("%d objects with offsets %d to %d", len(b.bucket.keys("/0/")), p.Start(), p.End())
	}
	b.deleteLocal()
	b.wantRecords(0, p.End())
	for _, ms := range []int64{0, 5, 999, p.End() - 1} {
		found, err := p.FindTime(context.Background(), ms, 0)
		if err != nil || found.Offset != ms || found.TimestampMs != ms {
			t.Errorf("time %d: %+v, %v", ms, found, err)
		}
	}
	if found, err := p.FindMaxTime(context.Background()); err != nil || found.Offset != p.End()-1 {
		t.Errorf("newest: %+v, %v", found, err)
	}
	end := p.End()
	b.restart()
	if p = b.part(b.id); p.Start() != -1 {
		t.Errorf("starts at %d before the objects are listed", p.Start())
	}
	b.wantRecords(0, end)
	b.write(100)
	b.runOnce()
	if p.End() <= end || len(p.spare) > 0 {
		t.Errorf("ended at %d, now at %d, spare %v", end, p.End(), p.spare)
	}
	b.wantRecords(0, p.End())
}

// The first read of each Fetch does not wait, and must find all that is in memory.
func TestReadFromMemory(t *testing.T) {
	b := newBed(t, nil)
	b.write(100)
	b.runOnce()
	b.wantRecords(0, 100)
	for range 100 {
		var r remotelog.Batches
		q := remotelog.Range{From: 0, Limit: 100, MaxBytes: 1000, AtLeastOne: true}
		if err := b.part(b.id).Read(remotelog.Ended, &q, &r); err != nil || r.Records.Size == 0 {
			t.Fatalf("%d bytes, %v", r.Records.Size, err)
		}
		r.Records.Release()
	}
}

// A new leader has other segments, and may have a newer epoch.
func TestNewLeader(t *testing.T) {
	b := newBed(t, nil)
	b.write(90)
	b.runOnce()
	b.deleteLocal()
	for range 4 {
		b.setEpoch(b.epoch + 3)
		b.log.SetPolicy(wal.Policy{SegmentBytes: int64(100+b.epoch*10) << 10, SegmentMs: 1 << 60})
		b.restart()
		b.write(70)
		b.runOnce()
		b.deleteLocal()
	}
	b.restart()
	p := b.part(b.id)
	if err := p.Load(context.Background()); err != nil {
		t.Fatal(err)
	}
	if len(p.Epochs()) != 5 {
		t.Errorf("epochs %v", p.Epochs())
	}
	b.wantRecords(0, p.End())
}

func TestRetention(t *testing.T) {
	b := newBed(t, nil)
	b.write(200)
	b.runOnce()
	p := b.part(b.id)
	b.cfg.RetentionMs = 500
	b.now = time.UnixMilli(1500)
	b.runOnce()
	start := p.Start()
	if start < 700 || start > 1000 {
		t.Errorf("starts at %d", start)
	}
	if _, err := b.read(start-1, start); !errors.Is(err, remotelog.ErrOffsetOutOfRange) {
		t.Errorf("a deleted record: %v", err)
	}
	b.cfg.RetentionMs = -1
	b.cfg.RetentionBytes = 600 << 10
	b.runOnce()
	size := int64(0)
	for _, key := range b.bucket.keys("/0/0") {
		size += int64(len(b.bucket.objects[key]))
	}
	if size < 300<<10 || size > 900<<10 {
		t.Errorf("%d bytes remain", size)
	}
	start = p.Start()
	b.restart()
	if err := b.part(b.id).Load(context.Background()); err != nil {
		t.Fatal(err)
	}
	b.wantRecords(start, b.part(b.id).End())
	if got := b.part(b.id).Start(); got != start {
		t.Errorf("started at %d, now at %d", start, got)
	}
}

// A partition that gets no more records is uploaded as a whole when local retention has passed.
func TestQuietPartition(t *testing.T) {
	for _, x := range []struct {
		bytes, ms int64
		want      bool
	}{{-1, 50, true}, {-1, 5000, false}, {0, -1, true}, {1, -1, false}, {-1, -1, false}} {
		b := newBed(t, nil)
		b.cfg.LocalRetentionBytes, b.cfg.LocalRetentionMs = x.bytes, x.ms
		b.now = time.UnixMilli(1000)
		b.write(1)
		b.runOnce()
		if got := b.part(b.id).End() == b.log.End(); got != x.want {
			t.Errorf("with a local retention of %d bytes and %d ms, the partition was uploaded: %v", x.bytes, x.ms, got)
			continue
		}
		if !x.want {
			continue
		}
		b.deleteLocal()
		if b.log.Size() > 0 {
			t.Errorf("%d bytes stay on the local disk", b.log.Size())
		}
		b.wantRecords(0, 10)
		b.write(1) // a busy partition must not get an object for each record
		b.runOnce()
		if got := b.part(b.id).End(); got != 10 {
			t.Errorf("the next segment ended at %d too early", got)
		}
		b.now = b.now.Add(time.Hour)
		b.runOnce()
		b.wantRecords(0, 20)
	}
}

func TestDeleteRecords(t *testing.T) {
	b := newBed(t, nil)
	b.write(200)
	b.runOnce()
	b.deleteLocal()
	p := b.part(b.id)
	before := len(b.bucket.keys("/0/0"))
	if err := p.DeleteTo(1003); err != nil {
		t.Fatal(err)
	}
	b.runOnce()
	if after := len(b.bucket.keys("/0/0")); after >= before {
		t.Errorf("%d objects, and %d before", after, before)
	}
	b.restart()
	if err := b.part(b.id).Load(context.Background()); err != nil {
		t.Fatal(err)
	}
	if got := b.part(b.id).Start(); got != 1003 {
		t.Errorf("starts at %d", got)
	}
}

// Whatever fails, and whenever the broker crashes, no record is lost, and no object stays for ever.
func TestFaults(t *testing.T) {
	for seed := range testseed.Range(t, testenv.Rounds(3, 12)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 1))
			b := newBed(t, map[string]string{"remote.log.manager.task.retry.backoff.ms": "1"})
			b.cfg.RetentionBytes = 1 << 20
			start := int64(0)
			for range 20 {
				b.bucket.fail = func() bool { return random.IntN(8) == 0 }
				b.write(random.IntN(40))
				b.runOnce()
				b.deleteLocal()
				if random.IntN(4) == 0 {
					b.setEpoch(b.epoch + 1)
				}
				if random.IntN(3) == 0 {
					b.restart()
				}
				b.bucket.fail = nil
				p := b.part(b.id)
				for p.Load(context.Background()) != nil { // until the next attempt may begin
				}
				if p.Start() < start {
					t.Fatalf("the partition started at %d, and now at %d", start, p.Start())
				}
				start = p.Start()
				if p.End() < b.log.Start() {
					t.Fatalf("the objects end at %d, and the log begins at %d", p.End(), b.log.Start())
				}
				b.wantRecords(start, p.End())
			}
			b.runOnce()
			b.runOnce()
			p := b.part(b.id)
			want := len(p.view.Load().objects)
			if got := len(b.bucket.keys("/0/0")); got != want || len(b.bucket.keys("/0/start")) > 1 {
				t.Errorf("%d objects for %d, and %v", got, want, b.bucket.keys("/0/start"))
			}
		})
	}
}

func TestDeletedTopic(t *testing.T) {
	b := newBed(t, nil)
	b.bucket.objects["weir/cluster/other"] = nil
	b.bucket.objects["orders-AAAAAAAAAAAAAAAAAAAAAA/0/00000000000000000000-x.log"] = nil // Kafka's
	b.bucket.objects["weir/another/AQAAAAAAAAAAAAAAAAAAAA/0/x"] = nil
	b.write(100)
	b.runOnce()
	if len(b.bucket.keys("")) < 6 {
		t.Fatal("nothing was uploaded")
	}
	b.bucket.down = errDown
	b.merge(&controller.RemoveTopicRecord{TopicID: b.id.Topic})
	b.runOnce()
	b.restart() // the broker forgets that there was a topic
	b.bucket.down = nil
	b.runOnce()
	if left := b.bucket.keys(""); len(left) != 3 {
		t.Errorf("left are %v", left)
	}
}

// Older metadata does not know a topic, but has not deleted it either.
func TestUnknownTopicIsKept(t *testing.T) {
	b := newBed(t, nil)
	b.write(100)
	b.runOnce()
	prefix := b.topicPrefix(b.id.Topic)
	uploaded := len(b.bucket.keys(prefix))
	b.merge(&controller.RemoveTopicRecord{TopicID: b.id.Topic})
	b.deletedIDs = nil
	b.restart()
	b.runOnce()
	if left := b.bucket.keys(prefix); len(left) != uploaded || uploaded < 2 {
		t.Fatalf("of %d objects, %v are left", uploaded, left)
	}
	// A deletion that a crash has interrupted needs no other proof.
	if err := b.deleteAll(prefix + object.TopicPrefix); err != nil {
		t.Fatal(err)
	}
	b.restart()
	b.runOnce()
	if left := b.bucket.keys(""); len(left) > 0 {
		t.Errorf("left are %v", left)
	}
}

func TestDisabledTopic(t *testing.T) {
	b := newBed(t, nil)
	b.write(100)
	b.runOnce()
	value := "false"
	b.merge(&controller.ConfigRecord{
		ResourceType: controller.TopicConfig, ResourceName: "orders", Name: "remote.storage.enable", Value: &value,
	})
	b.runOnce()
	p := b.part(b.id)
	if left := b.bucket.keys(""); len(left) != 0 || p.Start() != p.End() {
		t.Errorf("left are %v, offsets %d to %d", left, p.Start(), p.End())
	}
}

func TestDamagedObject(t *testing.T) {
	b := newBed(t, nil)
	b.write(100)
	b.runOnce()
	b.deleteLocal() // otherwise the leader would upload the records again
	key := b.bucket.keys("/0/0")[1]
	name, _ := object.ParseName(key[strings.LastIndexByte(key, '/')+1:])
	b.bucket.change(func(objects map[string][]byte) { objects[key][500] ^= 1 })
	if _, err := b.read(name.Start, name.End); !errors.Is(err, protocol.ErrMalformed) {
		t.Errorf("a damaged object: %v", err)
	}
	b.wantRecords(0, name.Start)
	end := b.part(b.id).End()
	b.restart()
	b.wantRecords(name.End, end) // lists the objects, and reads ahead only behind the damaged one
	b.bucket.change(func(objects map[string][]byte) { delete(objects, key) })
	if _, err := b.read(name.Start, name.End); !errors.Is(err, ErrNotFound) {
		t.Errorf("a missing object: %v", err)
	}
	b.restart()
	if _, err := b.read(name.Start, name.End); err == nil || !strings.Contains(err.Error(), "missing") {
		t.Errorf("a missing object after a restart: %v", err)
	}
	b.wantRecords(name.End, b.part(b.id).End())
}

// If the last object is damaged, the leader uploads it again as long as its log has the records.
func TestUploadAgain(t *testing.T) {
	for _, isLocal := range []bool{true, false} {
		b := newBed(t, nil)
		b.write(100)
		b.runOnce()
		if !isLocal {
			b.deleteLocal()
		}
		keys := b.bucket.keys("/0/0")
		key := keys[len(keys)-1]
		b.bucket.change(func(objects map[string][]byte) { objects[key][len(objects[key])-20] ^= 1 })
		b.restart()
		b.runOnce()
		_, err := b.read(0, 100)
		if isLocal && err != nil || !isLocal && !errors.Is(err, protocol.ErrMalformed) {
			t.Errorf("the log has the records: %v, error %v", isLocal, err)
		}
		if isLocal {
			b.deleteLocal()
			b.restart()
			b.wantRecords(0, b.log.Start())
		}
	}
}

func TestListInParallel(t *testing.T) {
	b := newBed(t, nil)
	prefix := b.partitionPrefix(b.id)
	at, folder := int64(0), int64(0)
	for i := range 20_000 {
		end := at + 10
		if i%1000 == 0 {
			end = at + 1_000_000 // offsets are not evenly distributed
		}
		if i == 0 || i%object.FolderSize == 500 { // so the first page ends within a folder
			folder = at
		}
		b.bucket.objects[prefix+object.Object{Name: object.Name{Start: at, End: end}, Folder: folder}.Path()] = nil
		at = end
	}
	b.bucket.objects[prefix+object.CutName(77)] = nil
	b.bucket.objects[prefix+"strange"] = nil
	found, err := b.listObjects(context.Background(), prefix)
	if err != nil {
		t.Fatal(err)
	}
	if len(found.objects) != 20_000 || found.cut != 77 {
		t.Errorf("%d objects, cut %d", len(found.objects), found.cut)
	}
	at = 0
	for _, o := range found.objects {
		if o.Start != at {
			t.Fatalf("%v follows %d", o, at)
		}
		at = o.End
	}
	if b.bucket.lists > 22 {
		t.Errorf("%d requests", b.bucket.lists)
	}
}

// A new cluster shows the topics of a lost one, and goes on after their last uploaded record.
func TestRestore(t *testing.T) {
	for _, takesOver := range []bool{false, true} {
		t.Run(fmt.Sprint("takes over=", takesOver), func(t *testing.T) { testRestore(t, takesOver) })
	}
}

func testRestore(t *testing.T, takesOver bool) {
	lost := newBed(t, nil)
	lost.epochs = nil
	lost.setEpoch(7)
	lost.write(200)
	lost.runOnce()
	if _, err := lost.Restore("unknown"); err == nil || !strings.Contains(err.Error(), "only of cluster") {
		t.Errorf("an unknown cluster: %v", err)
	}
	q, err := lost.Restore("cluster")
	if err != nil || len(q.Branched) != 1 {
		t.Fatalf("%+v, %v", q, err)
	}
	topic := q.Branched[0]
	source := q.Sources["orders"]
	if topic.Name != "orders" || topic.Epochs[0] != 8 || topic.Settings["remote.storage.enable"] != "true" {
		t.Errorf("restored is %+v", topic)
	}
	end := lost.part(lost.id).End()
	lost.write(100)
	lost.runOnce() // the other cluster was not lost

	b := newBed(t, nil)
	b.bucket, b.cluster = lost.bucket, "new"
	b.merge(&controller.ConfigRecord{
		ResourceType: controller.TopicConfig, ResourceName: "orders", Name: config.BranchSource, Value: &source,
	})
	restart := func() {
		b.Store.Close()
		b.open(map[string]string{"remote.restore.take.over": strconv.FormatBool(takesOver)})
	}
	restart()
	if got := b.part(b.id).End(); got != end {
		t.Fatalf("the partition ends at %d instead of %d", got, end)
	}
	if err := b.log.BeginAt(end); err != nil {
		t.Fatal(err)
	}
	b.epochs = nil
	b.setEpoch(topic.Epochs[0])
	b.wantRecords(0, end)
	old := len(b.bucket.keys("/cluster/"))
	b.cfg.RetentionBytes = 1 << 20
	b.write(200)
	b.runOnce()
	b.deleteLocal()
	restart()
	if err := b.part(b.id).Load(context.Background()); err != nil {
		t.Fatal(err)
	}
	b.wantRecords(b.part(b.id).Start(), b.part(b.id).End())
	if b.part(b.id).End() <= end || b.part(b.id).Start() == 0 {
		t.Errorf("offsets %d to %d", b.part(b.id).Start(), b.part(b.id).End())
	}
	got := len(b.bucket.keys("/cluster/"))
	if takesOver != (got < old) {
		t.Errorf("the other cluster had %d objects, and now %d", old, got)
	}
	b.merge(&controller.RemoveTopicRecord{TopicID: b.id.Topic})
	b.runOnce()
	want := got
	if takesOver {
		want = 0
	}
	if got := len(b.bucket.keys("/cluster/")); got != want {
		t.Errorf("the other cluster has %d objects after the topic was deleted, want %d", got, want)
	}
	want = 1 // the list of lost topics, because the user may still let the new cluster take over
	if takesOver {
		want = 0
	}
	if left := b.bucket.keys("/new/"); len(left) != want {
		t.Errorf("left are %v", left)
	}
}

// A follower that begins after some objects gets the producers with their open transactions.
func TestStateForFollowers(t *testing.T) {
	b := newBed(t, nil)
	at := b.log.End()
	x := record.Builder{BaseOffset: at, Transactional: true, HasProducer: true, ProducerID: 42}
	x.Add(0, nil, []byte("open"))
	if err := b.log.Append(x.Bytes(), record.Set{Base: at, Next: at + 1}); err != nil {
		t.Fatal(err)
	}
	b.write(100)
	b.runOnce()
	b.restart()
	end := b.part(b.id)
	if err := end.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	state, err := b.part(b.id).StateAt(t.Context(), end.End())
	if err != nil || len(state) == 0 {
		t.Fatalf("%d bytes, %v", len(state), err)
	}
	log := new(memlog.Log)
	p := partition.New(b.id, 2, log, &b.cfg, &partition.Settings{}, nil)
	if err := p.Load(-1); err != nil {
		t.Fatal(err)
	}
	if err := p.AdoptProducers(state); err != nil {
		t.Fatal(err)
	}
	found := p.DescribeProducers()
	if len(found) != 1 || found[0].ID != 42 || found[0].TxnFirst != 0 {
		t.Errorf("the follower knows %+v", found)
	}
	if state, err := b.part(b.id).StateAt(t.Context(), 7); err != nil || state != nil {
		t.Errorf("there is a state in the middle of an object: %v", err)
	}
}
