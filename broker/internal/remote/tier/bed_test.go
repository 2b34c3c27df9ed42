package tier

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/replica"
	"weir/config"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
)

// bed is a Store with one topic of one partition, whose log is in a temporary directory.
type bed struct {
	t       testing.TB
	bucket  *memBucket
	cluster string
	path    string // of dir
	dir     *wal.Dir
	log     *wal.Log
	cfg     config.Topic
	epoch   int32
	epochs  []partition.EpochStart
	leads   bool
	image   *controller.Image
	topic   *controller.Topic
	id      partition.ID
	now     time.Time
	// deletedIDs are the topics whose deletion the metadata log has.
	deletedIDs []protocol.UUID
	hints      known // of a backup
	// forgetsEpochs hides the epochs of deleted segments from the Store.
	forgetsEpochs bool
	*Store
}

func newBed(t testing.TB, settings map[string]string) *bed {
	path := t.TempDir()
	dir, err := wal.OpenDir(path, wal.Options{})
	if err != nil {
		t.Fatal(err)
	}
	log, err := dir.Log("log")
	if err != nil {
		t.Fatal(err)
	}
	log.SetPolicy(wal.Policy{SegmentBytes: 256 << 10, SegmentMs: 1 << 60})
	b := &bed{
		t:       t,
		bucket:  newMemBucket(),
		cluster: "cluster",
		path:    path,
		dir:     dir,
		log:     log,
		leads:   true,
		id:      partition.ID{Topic: protocol.UUID{1}, Partition: 0},
		now:     time.UnixMilli(1_000_000),
	}
	b.cfg = *new(config.Layers).TopicConfig()
	b.cfg.Tiered = true
	b.cfg.RetentionMs = -1
	b.setEpoch(0)
	value := "true"
	b.merge(controller.BootstrapRecords("AAAAAAAAAAAAAAAAAAAAAQ", nil)...)
	b.merge(
		&controller.RegisterBrokerRecord{BrokerID: 1, BrokerEpoch: 1},
		&controller.TopicRecord{Name: "orders", TopicID: b.id.Topic},
		&controller.PartitionRecord{
			TopicID: b.id.Topic, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1,
			Directories: []protocol.UUID{controller.DirUnassigned},
		},
		&controller.ConfigRecord{
			ResourceType: controller.TopicConfig, ResourceName: "orders", Name: "remote.storage.enable", Value: &value,
		},
	)
	b.open(settings)
	t.Cleanup(func() {
		b.Store.Close()
		dir.Close()
	})
	return b
}

func (b *bed) merge(records ...controller.Record) {
	b.t.Helper()
	old := b.image
	if old == nil {
		old = controller.NewImage()
	}
	img, _, err := controller.Merge(old, records, old.Offset+1, max(old.Epoch, 1))
	if err != nil {
		b.t.Fatal(err)
	}
	for _, r := range records {
		if removed, ok := r.(*controller.RemoveTopicRecord); ok {
			b.deletedIDs = append(b.deletedIDs, removed.TopicID)
		}
	}
	b.image = img
	b.topic = img.Topic("orders")
	if b.Store != nil {
		b.Store.Apply(old, img, nil)
	}
}

// open starts a Store, as a broker does.
func (b *bed) open(settings map[string]string) {
	b.t.Helper()
	static, _, err := config.Resolve(config.FromMap("test", settings))
	if err != nil {
		b.t.Fatal(err)
	}
	options, err := ReadOptions(static)
	if err != nil {
		b.t.Fatal(err)
	}
	b.Store = New(Config{
		Settings:   static,
		Options:    options,
		Bucket:     b.bucket,
		ClusterID:  func() string { return b.cluster },
		NodeID:     1,
		Newest:     func(context.Context) (*controller.Image, error) { return b.image, nil },
		WasDeleted: func(id protocol.UUID) bool { return slices.Contains(b.deletedIDs, id) },
		Log:        slog.New(slog.DiscardHandler),
		Now:        func() time.Time { return b.now },
	})
	b.Store.Connect(b)
	b.Store.Apply(nil, b.image, nil)
}

// restart opens a new Store, which knows only the bucket.
func (b *bed) restart() {
	b.Store.Close()
	b.open(nil)
}

// setEpoch begins a leader epoch. As in a partition, an epoch without records is forgotten.
func (b *bed) setEpoch(epoch int32) {
	b.epoch = epoch
	if n := len(b.epochs); n > 0 && b.epochs[n-1].Start == b.log.End() {
		b.epochs = b.epochs[:n-1]
	}
	b.epochs = append(b.epochs, partition.EpochStart{Epoch: epoch, Start: b.log.End()})
}

// Copyable implements Replicas.
func (b *bed) Copyable(partition.ID) (replica.Copyable, protocol.Code) {
	cfg, epochs := b.cfg, b.epochs
	for b.forgetsEpochs && len(epochs) > 1 && epochs[1].Start <= b.log.Start() {
		epochs = epochs[1:]
	}
	return replica.Copyable{
		Config:           &cfg,
		IsLeader:         b.leads,
		LeaderEpoch:      b.epoch,
		Start:            b.log.Start(),
		End:              b.log.End(),
		Stable:           b.log.End(),
		Epochs:           epochs,
		Log:              b.log,
		ProducerExpireMs: 24 * 60 * 60 * 1000,
	}, protocol.None
}

// Copied implements Replicas.
func (b *bed) Copied(partition.ID) {}

// write appends batches of ten records of 1 KiB, whose timestamps are their offsets.
func (b *bed) write(n int) {
	b.t.Helper()
	for range n {
		at := b.log.End()
		x := record.Builder{BaseOffset: at, LeaderEpoch: b.epoch}
		for i := range int64(10) {
			x.Add(at+i, nil, make([]byte, 1024))
		}
		recs := x.Bytes()
		if err := b.log.Append(recs, record.Set{Base: at, Next: at + 10, MaxTimestamp: at + 9, LeaderEpoch: b.epoch}); err != nil {
			b.t.Fatal(err)
		}
	}
}

// deleteLocal deletes the segments of the log that are uploaded.
func (b *bed) deleteLocal() {
	b.t.Helper()
	if _, err := b.log.Retain(wal.Retention{Bytes: 0, Ms: -1, Upto: b.part(b.id).Highest() + 1}); err != nil {
		b.t.Fatal(err)
	}
}

// read reads all records from an offset to limit, and returns the offsets.
func (b *bed) read(from, limit int64) (offsets []int64, err error) {
	for from < limit {
		var r remotelog.Batches
		q := remotelog.Range{From: from, Limit: limit, MaxBytes: 100 << 10, AtLeastOne: true, Committed: true}
		if err := b.part(b.id).Read(context.Background(), &q, &r); err != nil {
			return offsets, err
		}
		if r.Records.Size == 0 {
			return offsets, nil
		}
		for rest := r.Records.Pieces[0].Bytes; len(rest) > 0; {
			batch, more, err := record.Next(rest)
			if err != nil || !batch.CheckCRC() {
				b.t.Fatalf("a damaged batch at %d: %v", from, err)
			}
			if err := record.Records(batch, func(r *record.Record) bool {
				offsets = append(offsets, r.Offset)
				return true
			}); err != nil {
				b.t.Fatal(err)
			}
			from, rest = batch.NextOffset(), more
		}
		r.Records.Release()
	}
	return offsets, nil
}

// wantRecords fails the test unless all records from one offset to another can be read.
func (b *bed) wantRecords(from, to int64) {
	b.t.Helper()
	offsets, err := b.read(from, to)
	if err != nil {
		b.t.Fatal(err)
	}
	if int64(len(offsets)) != to-from || len(offsets) > 0 && offsets[0] != from {
		b.t.Fatalf("read %d records instead of %d to %d", len(offsets), from, to)
	}
}

// runOnce does the periodic work once.
func (b *bed) runOnce() {
	b.startTasks().Wait()
	b.sweep()
}

func (b *bed) Suspect(partition.ID, int64) {}
