package tier

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/internal/testkit/testseed"
	"weir/wal"
)

// backup returns a broker with the same log, hints and metadata, which has not used the bucket yet.
func (b *bed) backup() *bed {
	next := newBed(b.t, nil)
	next.bucket, next.cluster, next.image = b.bucket, b.cluster, b.image
	next.beginAt(b.log.Start())
	for next.log.End() < b.log.End() {
		next.epoch = partition.EpochAt(b.epochs, next.log.End())
		next.write(1)
	}
	next.epochs = slices.Clone(b.epochs)
	next.hints = b.part(b.id).known
	return next
}

func (b *bed) beginAt(offset int64) {
	if offset > 0 {
		if err := b.log.BeginAt(offset); err != nil {
			b.t.Fatal(err)
		}
	}
}

// recoverAs continues a backup in a term and leader epoch. With another cluster id it is a copy.
func (b *bed) recoverAs(cluster string, epoch int32) {
	if cluster != b.cluster {
		img := *b.image
		img.ClusterID = b.cluster
		b.merge(CopyRecords(&img, func(controller.PartitionID) int64 { return b.log.End() })...)
		b.cluster = cluster
	}
	b.beginTerm(epoch, true)
	b.setEpoch(epoch)
	b.Store.Close()
	b.open(map[string]string{"remote.restore.take.over": "true"})
	b.part(b.id).Expect(b.hints.start, b.hints.end, b.hints.newestMs)
}

// wantOwnObjects fails the test if the broker would serve an object of another history.
func (b *bed) wantOwnObjects(epochs []partition.EpochStart) {
	b.t.Helper()
	p := b.part(b.id)
	if err := p.Load(b.t.Context()); err != nil {
		b.t.Fatal(err)
	}
	for _, o := range p.view.Load().objects {
		if o.Epoch != partition.EpochAt(epochs, o.End-1) {
			b.t.Fatalf("%s is served in a log with the epochs %v", p.key(o), epochs)
		}
	}
}

func (b *bed) deleteTo(offset int64) {
	if err := b.part(b.id).DeleteTo(offset); err != nil {
		b.t.Fatal(err)
	}
	b.runOnce()
}

func (b *bed) setTiered(value string) {
	b.merge(&controller.ConfigRecord{
		ResourceType: controller.TopicConfig, ResourceName: "orders", Name: "remote.storage.enable", Value: &value,
	})
}

func TestAbandonedObjectsAreSetAside(t *testing.T) {
	old := newBed(t, nil)
	old.run(60)
	b := old.backup()
	old.log.SetPolicy(wal.Policy{SegmentBytes: 64 << 10, SegmentMs: 1 << 60})
	oldEnd := old.run(100)
	before := old.bucket.keys("-0-0-")

	b.recoverAs(b.cluster, 1000)
	b.now = b.now.Add(2 * keepForeign)
	if end := b.run(0); b.restore("other", false).log.End() != end {
		t.Errorf("a restore from the bucket does not end at %d", end)
	}
	end := b.run(60)
	b.restart()
	b.runOnce()
	b.wantRecords(0, end)
	b.wantOwnObjects(b.epochs)
	b.wantKeys("-0-0-", before)

	again := b.backup()
	again.recoverAs(b.cluster, 2000)
	again.runOnce()
	// An empty log has nothing to compare the objects with.
	for _, leader := range []*bed{b, again} {
		for start := int64(610); start < oldEnd; start += 370 {
			follower := newBed(t, nil)
			follower.bucket, follower.image, follower.leads, follower.epochs = b.bucket, leader.image, false, nil
			follower.beginAt(start)
			follower.restart()
			follower.wantOwnObjects(b.epochs)
		}
	}

	back := old.backup()
	back.recoverAs(b.cluster, 3000)
	back.wantRecords(0, back.run(60))
	back.wantOwnObjects(back.epochs)
}

func TestAbandonedCutDeletesNoRestoredOrNewRecords(t *testing.T) {
	for _, tc := range []struct {
		cut         int64
		isRecovered bool
	}{{550, true}, {1200, true}, {1200, false}} {
		old := newBed(t, nil)
		start := old.run(60)
		b := old.backup()
		old.run(100)
		old.deleteTo(tc.cut)
		if tc.isRecovered {
			b.recoverAs(b.cluster, 1000)
		} else {
			b.setEpoch(1)
			b.restart()
		}
		end := b.run(150)
		b.restart()
		b.wantRecords(start, end)
		b.wantOwnObjects(b.epochs)

		b.runOnce()
		b.deleteTo(1310)
		b.setEpoch(b.epoch + 1)
		b.restart()
		b.runOnce()
		if got := b.part(b.id).Start(); got != 1310 {
			t.Errorf("%+v: the partition starts at %d after a new deletion", tc, got)
		}
	}
}

func TestObjectsOfTopicTieredAfterBackupAreKept(t *testing.T) {
	old := newBed(t, nil)
	b := old.backup()
	old.run(60)
	before := b.bucket.keys("/0/")
	b.setTiered("false")
	b.recoverAs(b.cluster, 1000)
	b.runOnce()
	b.wantKeys("/0/", before)
}

func TestCopyLeavesItsOriginalAlone(t *testing.T) {
	for name, destroy := range map[string]func(*bed){
		"retention": func(b *bed) { b.cfg.RetentionMs = 1 },
		"deletion":  func(b *bed) { b.merge(&controller.RemoveTopicRecord{TopicID: b.id.Topic}) },
		"disabling": func(b *bed) { b.setTiered("false") },
	} {
		t.Run(name, func(t *testing.T) {
			lost := newBed(t, nil)
			lost.run(30)
			original := lost.restore("cluster2", false)
			uploaded := original.run(60)
			first := original.backup()
			original.run(100)
			before := lost.bucket.keys("weir/cluster")

			first.recoverAs("first", 1000)
			if state, err := first.part(first.id).StateAt(t.Context(), uploaded); state == nil {
				t.Errorf("a new replica gets no producers: %v", err)
			}
			first.wantRecords(0, first.run(0))
			early := first.restore("early", false)
			early.wantRecords(0, early.run(30))
			first.run(60)
			second := first.backup()
			first.run(60)
			second.recoverAs("second", 2000)
			second.wantRecords(0, second.run(100))
			second.wantOwnObjects(append(lost.epochs, second.epochs...))
			heir := second.restore("heir", true)
			heir.wantRecords(0, heir.run(30))

			for _, b := range []*bed{heir, second, first} {
				destroy(b)
				b.now = b.now.Add(time.Hour)
				b.runOnce()
				b.wantKeys(b.partitionPrefix(b.id)+"0", nil)
			}
			lost.wantKeys("weir/cluster", before)
		})
	}
}

func TestCopyReportsWhatItsOriginalHasDeleted(t *testing.T) {
	original := newBed(t, nil)
	original.run(110)
	original.deleteTo(20)
	b := original.backup()
	b.hints.start = 20
	original.deleteTo(600)
	b.recoverAs("copy", 1000)
	end := b.run(30)
	for range 2 {
		if _, err := b.read(20, end); !errors.As(err, new(*missingError)) || b.part(b.id).Start() != 20 {
			t.Errorf("the partition starts at %d, and a read returns %v", b.part(b.id).Start(), err)
		}
		b.wantRecords(550, end)
		b.restart()
		b.part(b.id).Expect(20, end, math.MaxInt64)
	}
}

// branch recovers a backup of b with the metadata img. As in a partition, only local records have epochs.
func (b *bed) branch(img *controller.Image, epoch int32) *bed {
	next := b.backup()
	next.image = img
	next.recoverAs(b.cluster, epoch)
	next.forgetsEpochs = true
	return next
}

// wantHistory uploads the local records, and checks that the remote log is complete and has no other history.
func (b *bed) wantHistory() {
	b.t.Helper()
	b.wantOwnObjects(b.epochs)
	end := b.run(60)
	b.restart()
	b.wantOwnObjects(b.epochs)
	b.wantRecords(0, end)
}

// The third history uploads the first one's records again, and an object ends where the second one's log starts.
func TestAdjacentObjectOfAnotherHistoryIsNotServed(t *testing.T) {
	first := newBed(t, nil)
	first.run(30)
	second := first.branch(first.image, 1000)
	first.write(60)
	second.run(30)
	third := first.branch(second.image, 2000)
	third.run(0)
	second.branch(third.image, 3000).wantHistory()
}

func TestFenceKeepsRecordsOfLeaderThatWroteNoFence(t *testing.T) {
	first := newBed(t, nil)
	first.run(30)
	second := first.branch(first.image, 1000)
	first.run(60)
	second.run(0)
	third := first.branch(second.image, 2000)
	third.write(60)
	third.setEpoch(2001)
	third.wantHistory()
}

func TestBorrowedLogKeepsFencesUndone(t *testing.T) {
	first := newBed(t, nil)
	first.run(30)
	second := first.branch(first.image, 1000)
	first.run(60)
	second.run(0)
	third := first.branch(second.image, 2000)
	third.run(60)
	third.branch(second.image, 3000).wantHistory()
}

// Each recovery combines any earlier log with any earlier metadata. All histories have the same segment boundaries.
func TestRandomRecoveriesKeepTheLogsHistory(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.Get(t), 0))
	b := newBed(t, nil)
	var backups []*bed
	for epoch := int32(1000); epoch <= 6000; epoch += 1000 {
		for range 2 {
			b.run(r.IntN(3) * 15)
			b.write(1 + r.IntN(3)*15)
			saved := b.backup()
			saved.part(b.id).known = saved.hints
			backups = append(backups, saved)
		}
		b.wantHistory()
		log, metadata := r.IntN(len(backups)), r.IntN(len(backups))
		t.Logf("epoch %d has the log of backup %d and the metadata of backup %d", epoch, log, metadata)
		b = backups[log].branch(backups[metadata].image, epoch)
		if r.IntN(3) == 0 {
			b.write(r.IntN(2) * 30)
			b.setEpoch(epoch + 1)
		}
	}
	b.wantHistory()
}
