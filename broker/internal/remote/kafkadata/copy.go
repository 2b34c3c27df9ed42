package kafkadata

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/remotelog/deletions"
	"weir/broker/internal/replication/replica"
	"weir/controller"
	"weir/internal/text/quantity"
	"weir/protocol"
)

// BytesToCopy implements remotelog.Copied. It is not 0 for files that are empty or cannot be read,
// so that the broker copies the offsets of the former and reports the latter.
func (p *part) BytesToCopy() int64 {
	if !p.data.mayCopy.Load() {
		return 0
	}
	return max(p.size(), 1)
}

// Size returns the size of a partition's files in bytes, or 0 if Weir's log has their records.
func (d *Data) Size(id partition.ID) int64 {
	if d == nil || d.parts[id] == nil || d.parts[id].isCopied() {
		return 0
	}
	return d.parts[id].size()
}

func (p *part) size() int64 {
	files, err := p.open()
	if err != nil {
		return 0
	}
	bytes, err := files.Bytes()
	if err != nil {
		return 0
	}
	return bytes
}

// ForgetMoved leaves out the partitions that this broker no longer has. If they come back, their
// records come from the leader.
func (d *Data) ForgetMoved(img *controller.Image) error {
	for id, p := range d.parts {
		at := img.TopicByID(id.Topic).Partition(id.Partition)
		if at != nil && slices.Contains(at.Replicas, d.cfg.NodeID) {
			continue
		}
		if err := p.DeleteTo(p.End()); err != nil {
			return err
		}
	}
	return nil
}

// isCopied reports whether Weir's log has all records that clients can read.
func (p *part) isCopied() bool { return p.Start() == p.End() }

// LoadLogs loads the logs of all partitions whose records are to be copied. Otherwise, a partition
// that no client uses would have no log, and its records would stay in Kafka's files.
func (d *Data) LoadLogs(ctx context.Context, in *replica.Manager) {
	if !d.cfg.Settings.Bool("kafka.data.copy") {
		return
	}
	for id, p := range d.parts {
		if ctx.Err() != nil {
			return
		}
		if !p.isCopied() {
			if _, code := in.Producers(id); code == protocol.KafkaStorageError {
				d.cfg.Log.Warn("cannot open a partition, so its records are not copied from Apache "+
					"Kafka's segments", "partition", p.place.folder, "error", code)
			}
		}
	}
	d.mayCopy.Store(true)
}

// CountRecords counts the records of a topic that were in Kafka's files, and those of them that
// Weir has copied. It counts offsets.
func (d *Data) CountRecords(topic protocol.UUID) (all, here int64) {
	for _, p := range d.byTopic[topic] {
		all += p.End() - p.noted.Start
		if p.isCopied() {
			here += p.End() - p.noted.Start
		}
	}
	return all, here
}

// Apply forgets the records of deleted topics. It is a raft.Subscriber.
func (d *Data) Apply(_, _ *controller.Image, changes *controller.Delta) {
	for _, t := range changes.Deleted {
		if d.byTopic[t.ID] == nil {
			continue
		}
		err := d.deleted.Add(deletions.Deletion{Topic: t.Name, Partition: deletions.WholeTopic})
		if err != nil {
			d.cfg.Log.Warn("cannot record that a topic was deleted, so its old records stay in Apache "+
				"Kafka's segments", "topic", t.Name, "error", err)
		}
		d.forgetTopic(t.Name)
	}
}

// forgetTopic leaves out the records of a topic.
func (d *Data) forgetTopic(name string) {
	for _, p := range d.parts {
		if p.topic == name {
			p.start.Store(p.End())
		}
	}
}

// checkCopied returns an error if clients can read records that are only in Kafka's files.
func (d *Data) checkCopied() error {
	var names []string
	bytes := int64(0)
	for _, p := range d.parts {
		if !p.isCopied() {
			names = append(names, filepath.Base(p.place.folder))
			bytes += p.size()
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	verb := "have"
	if len(names) == 1 {
		verb = "has"
	}
	return fmt.Errorf("%s %s records that Weir has not copied yet (%s): run the broker with "+
		"kafka.data.copy=true until weir topics shows 100%% for all topics. The copy needs at least %d MB of "+
		"free space, and the broker's log says if it cannot proceed", quantity.Of(int64(len(names)), "partition"),
		verb, firstOf(names), (bytes+replica.CopyReserve)/1e6)
}

var _ remotelog.Copied = (*part)(nil)
