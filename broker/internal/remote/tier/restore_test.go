package tier

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/broker/internal/remote/tier/object"
	"weir/config"
	"weir/controller"
	"weir/protocol"
)

// restore returns a new cluster that shows the topic of a lost one, which is in the same bucket.
func (b *bed) restore(cluster string, takesOver bool) *bed {
	b.t.Helper()
	next := newBed(b.t, nil)
	next.Store.Close()
	next.bucket, next.cluster = b.bucket, cluster
	next.open(map[string]string{"remote.restore.take.over": strconv.FormatBool(takesOver)})
	q, err := next.Restore(b.cluster)
	if err != nil || len(q.Branched) != 1 {
		b.t.Fatalf("%+v, %v", q, err)
	}
	source := q.Sources["orders"]
	next.merge(&controller.ConfigRecord{
		ResourceType: controller.TopicConfig, ResourceName: "orders", Name: config.BranchSource, Value: &source,
	})
	if err := next.SaveRestored(next.image); err != nil {
		b.t.Fatal(err)
	}
	if end := next.part(next.id).End(); end > 0 {
		if err := next.log.BeginAt(end); err != nil {
			b.t.Fatal(err)
		}
	}
	next.epochs = nil
	next.setEpoch(q.Branched[0].Epochs[0])
	return next
}

// run writes records, uploads them, and returns the offset after the last uploaded one.
func (b *bed) run(batches int) (end int64) {
	b.t.Helper()
	b.write(batches)
	b.runOnce()
	b.deleteLocal()
	if err := b.part(b.id).Load(context.Background()); err != nil {
		b.t.Fatal(err)
	}
	return b.part(b.id).End()
}

// A restored cluster of any generation shows every record up to the last upload.
func TestRestoreAgain(t *testing.T) {
	first := newBed(t, nil)
	end := first.run(100)
	second := first.restore("second", false)
	if got := second.run(100); got <= end {
		t.Fatalf("the second cluster ends at %d after %d", got, end)
	}
	second.setEpoch(second.epoch + 2)
	end = second.run(50)
	second.wantRecords(0, end)

	third := second.restore("third", false)
	if got := third.part(third.id).End(); got != end {
		t.Fatalf("the third cluster begins at %d instead of %d", got, end)
	}
	third.wantRecords(0, end) // before it has written anything
	fourth := third.restore("fourth", false)
	fourth.wantRecords(0, end)
	if fourth.epoch <= second.epoch {
		t.Errorf("leader epoch %d follows %d", fourth.epoch, second.epoch)
	}
	end = fourth.run(100)
	fourth.restart()
	fourth.wantRecords(0, end)
	fifth := fourth.restore("fifth", false)
	fifth.wantRecords(0, end)

	twin := second.restore("twin", false)
	twin.wantRecords(0, twin.run(70))
	third.wantRecords(0, third.run(90))
}

// Retention and the deletion of a topic reach the objects of all clusters that the topic comes
// from, but only if they are gone for good.
func TestTakeOverAll(t *testing.T) {
	for _, takesOver := range []bool{false, true} {
		first := newBed(t, nil)
		first.run(100)
		second := first.restore("second", false)
		second.run(100)
		third := second.restore("third", takesOver)
		third.run(100)
		inFirst, inSecond := len(third.bucket.keys("/cluster/")), len(third.bucket.keys("/second/"))
		third.cfg.RetentionBytes = 1500 << 10
		third.runOnce()
		if got := len(third.bucket.keys("/cluster/")); takesOver != (got < inFirst) {
			t.Errorf("the first cluster had %d objects, and now %d", inFirst, got)
		}
		third.merge(&controller.RemoveTopicRecord{TopicID: third.id.Topic})
		third.runOnce()
		if takesOver {
			inFirst, inSecond = 0, 0
		}
		if got := len(third.bucket.keys("/cluster/")); got != inFirst {
			t.Errorf("the first cluster has %d objects, want %d", got, inFirst)
		}
		if got := len(third.bucket.keys("/second/")); got != inSecond {
			t.Errorf("the second cluster has %d objects, want %d", got, inSecond)
		}
	}
}

// A restored topic can be deleted before this cluster has uploaded anything. Its old objects are
// then deleted at once, or when the user says that the lost cluster is gone.
func TestDeleteRestoredTopic(t *testing.T) {
	for _, takesOver := range []bool{false, true} {
		lost := newBed(t, nil)
		lost.run(100)
		b := lost.restore("new", takesOver)
		b.merge(&controller.RemoveTopicRecord{TopicID: b.id.Topic})
		b.runOnce()
		if left := b.bucket.keys("/cluster/"); takesOver != (len(left) == 0) {
			t.Errorf("takes over: %v, left are %v", takesOver, left)
		}
		b.Store.Close()
		b.open(map[string]string{"remote.restore.take.over": "true"})
		b.runOnce()
		if left := b.bucket.keys(""); len(left) != 0 {
			t.Errorf("left are %v", left)
		}
	}
}

// The lost cluster may live, and may delete records that the new one never had.
func TestRestoreFromLivingCluster(t *testing.T) {
	old := newBed(t, nil)
	old.run(100)
	b := old.restore("new", false)
	end := b.run(100)
	old.run(300)
	if err := old.part(old.id).DeleteTo(2500); err != nil {
		t.Fatal(err)
	}
	old.runOnce()
	b.restart()
	b.wantRecords(b.epochs[0].Start, end)
}

// A cluster that is created again with the settings of a lost one can get its id. It must not take
// the topics of the lost cluster for topics that it has deleted.
func TestSameClusterID(t *testing.T) {
	register := func(b *bed, dir byte) {
		b.merge(&controller.RegisterBrokerRecord{
			BrokerID: 1, BrokerEpoch: 5, Incarnation: protocol.UUID{dir}, LogDirs: []protocol.UUID{{dir}},
		})
	}
	lost := newBed(t, nil)
	register(lost, 1)
	end := lost.run(100)

	b := newBed(t, nil)
	b.Store.Close()
	b.bucket = lost.bucket
	b.merge(&controller.RemoveTopicRecord{TopicID: b.id.Topic})
	register(b, 2)
	b.open(nil)
	for range 3 {
		b.runOnce()
		b.now = b.now.Add(time.Hour)
	}
	third := lost.restore("third", false)
	third.wantRecords(0, end)
	b.Store.Close()
	b.open(map[string]string{"remote.restore.take.over": "true"})
	b.runOnce()
	if left := b.bucket.keys("/cluster/"); len(left) != 0 {
		t.Errorf("left are %v", left)
	}
}

// The bucket has the name and the settings of a topic before its first record, whichever partition
// is the first.
func TestDescriptionComesFirst(t *testing.T) {
	b := newBed(t, nil)
	b.run(100)
	if first := b.bucket.puts[0]; !strings.Contains(first, object.TopicPrefix) {
		t.Errorf("the first object is %s", first)
	}
	b.bucket.change(clearObjects)
	b.restart()
	if err := b.describeTopic(b.image, b.topic, 1); err != nil {
		t.Fatal(err)
	}
	if got := len(b.bucket.keys(object.TopicPrefix)); got != 1 {
		t.Errorf("%d descriptions", got)
	}
}

func clearObjects(objects map[string][]byte) { clear(objects) }

// An upload of the last leader can arrive after the new leader has listed the objects.
func TestLateUpload(t *testing.T) {
	b := newBed(t, nil)
	b.run(100)
	key := b.bucket.keys("/0/0")[1]
	b.setEpoch(3)
	b.run(20)
	at := strings.LastIndexByte(key, '/') + 1
	name, _ := object.ParseName(key[at:])
	name.End -= 10
	late := key[:at] + name.String()
	b.bucket.change(func(objects map[string][]byte) { objects[late] = objects[key] })
	b.runOnce()
	b.now = b.now.Add(leaderRelistAfter)
	b.runOnce()
	if slices.Contains(b.bucket.keys("/0/0"), late) {
		t.Error("the object of the last leader remains")
	}
	b.wantRecords(0, b.part(b.id).End())
}

// The bucket may have an object although its upload has failed. The next attempt must not delete
// it.
func TestStartIsSavedAgain(t *testing.T) {
	b := newBed(t, nil)
	b.run(100)
	p := b.part(b.id)
	b.bucket.down = errDown
	if b.saveCut(p, 500) == nil {
		t.Fatal("the bucket is down, but has the start")
	}
	b.bucket.down = nil
	if err := b.saveCut(p, 500); err != nil {
		t.Fatal(err)
	}
	if err := b.deleteSpare(p); err != nil {
		t.Fatal(err)
	}
	if cuts := b.bucket.keys(object.CutName(500)); len(cuts) != 1 {
		t.Errorf("the bucket has the starts %v", cuts)
	}
}

// A new list must not hide what the leader uploads at the same time.
func TestListDuringUpload(t *testing.T) {
	b := newBed(t, nil)
	b.run(100)
	p := b.part(b.id)
	c, _ := b.Copyable(b.id)
	b.bucket.onList = func() {
		b.bucket.onList = nil
		b.write(100)
		b.startTasks().Wait()
	}
	before := p.End()
	if _, err := p.readList(context.Background(), &c, p.changes); err != nil {
		t.Fatal(err)
	}
	if p.End() <= before {
		t.Fatal("nothing was uploaded meanwhile")
	}
	b.deleteLocal()
	b.wantRecords(0, p.End())
}

func TestSources(t *testing.T) {
	s := source{
		{object.LostTopic{Cluster: "a/b;c", ID: "x"}, []int64{5, 0, 7}, false},
		{object.LostTopic{Cluster: "d", ID: "y"}, []int64{3}, false},
	}
	got := parseSource(s.String())
	if got.String() != s.String() || got[0].Cluster != "a/b;c" {
		t.Errorf("%s became %s", s, got)
	}
	if n := len(got.origins("", 0)); n != 2 {
		t.Errorf("partition 0 has %d origins", n)
	}
	if n := len(got.origins("", 1)); n != 1 {
		t.Errorf("partition 1 has %d origins", n)
	}
	if n := len(got.origins("", 3)); n != 0 {
		t.Errorf("partition 3 has %d origins", n)
	}
	// the form of the first version
	old := parseSource("tiered storage/7j125sPvQna8AXMseJjmdQ/AQAAAAAAAAAAAAAAAAAAAA/12,34")
	want := origin{"weir/7j125sPvQna8AXMseJjmdQ/AQAAAAAAAAAAAAAAAAAAAA/1/", 34, false}
	if all := old.origins("", 1); len(all) != 1 || all[0] != want {
		t.Errorf("got %+v", all)
	}
	for _, wrong := range []string{"", "production:9092", "tiered storage/", "tiered storage/a/b", "tiered storage/a/b/x"} {
		if parseSource(wrong) != nil {
			t.Errorf("%q has a source", wrong)
		}
	}
}
