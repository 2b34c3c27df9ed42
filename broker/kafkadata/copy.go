package kafkadata

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"weir/broker/partition"
	"weir/broker/remotelog"
	"weir/broker/remotelog/deletions"
	"weir/broker/replica"
	"weir/controller"
	"weir/protocol"
)

// BytesToCopy implements remotelog.Copied. Files that cannot be read are not copied: a client that
// needs them gets the error.
func (p *part) BytesToCopy() int64 {
	if !p.data.cfg.Settings.Bool("kafka.data.copy") {
		return 0
	}
	return p.size()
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
			in.Producers(id)
		}
	}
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
			d.cfg.Log.Warn("could not note that a topic was deleted, so its old records stay in the "+
				"files of Apache Kafka", "topic", t.Name, "error", err)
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

// notCopied returns the folders of the partitions whose records are only in Kafka's files.
func (d *Data) notCopied() []string {
	var folders []string
	for _, p := range d.parts {
		if !p.isCopied() {
			folders = append(folders, filepath.Base(p.place.folder))
		}
	}
	slices.SortFunc(folders, strings.Compare)
	return folders
}

var _ remotelog.Copied = (*part)(nil)
