package kafkadata

import (
	"slices"
	"strconv"
	"strings"

	"weir/broker/internal/remote/kafkadata/directory"
	"weir/broker/internal/replication/partition"
	"weir/controller"
)

// Report is what a node has of a cluster of Kafka. The nodes tell it each other before they found a
// cluster together.
type Report struct {
	Node int32 `json:"node"`
	// Cluster is the id of Kafka's cluster, or "" if the node has no data of it.
	Cluster string `json:"cluster,omitempty"`
	// Member reports whether the node belongs to a cluster of Weir.
	Member bool `json:"member,omitempty"`
	// Lost are the nodes whose data the user gives up.
	Lost []int32 `json:"lost,omitempty"`
	// Founding has the records with which the node was about to found the cluster when it was
	// interrupted.
	Founding []byte `json:"founding,omitempty"`

	// Epoch and Offset say how new the node's copy of Kafka's metadata is. Metadata has it, if
	// another node has asked for it.
	Epoch    int32  `json:"epoch"`
	Offset   int64  `json:"offset"`
	Metadata []byte `json:"metadata,omitempty"`

	Logs []ReportedLog `json:"logs,omitempty"`
}

// ReportedLog is a partition in the files of Kafka.
type ReportedLog struct {
	Topic string `json:"topic"` // its id
	Index int32  `json:"index"`
	Epoch int32  `json:"epoch"` // of the last record, or -1
	End   int64  `json:"end"`
}

// HasData reports whether the node has data of Kafka to continue.
func (r *Report) HasData() bool { return r.Cluster != "" && !r.Member }

// isLonger reports whether a log has records that another one lacks. The records of an older epoch
// are void from the first offset of a newer one on.
func (l *ReportedLog) isLonger(than *ReportedLog) bool {
	return l.Epoch > than.Epoch || l.Epoch == than.Epoch && l.End > than.End
}

// ReportOf returns the report of a node. d is nil if the node has no data of Kafka.
func ReportOf(d *Data, c *Config) *Report {
	r := &Report{Node: c.NodeID, Member: c.HasMetadata, Lost: c.lost()}
	if d == nil || d.note.Complete || d.cfg.HasMetadata && len(d.note.Founding) == 0 {
		return r
	}
	r.Member = false
	r.Founding = d.note.Founding
	if len(d.cfg.Dirs) > 0 {
		r.Cluster = d.cfg.Dirs[0].Owner.ClusterID
	}
	if d.image != nil {
		r.Epoch, r.Offset = d.image.Epoch, d.image.Offset
		r.Logs = d.logs
	}
	return r
}

// EncodedMetadata returns this node's copy of Kafka's metadata, for Report.Metadata.
func (d *Data) EncodedMetadata() []byte {
	if d == nil || d.image == nil {
		return nil
	}
	return controller.AppendBatch(nil, uint64(d.image.Epoch), slices.Collect(d.image.Records()))
}

// measureLogs finds out where the partitions end that the cluster has to agree on: those of the
// note, and those with the state of coordinators.
func (d *Data) measureLogs() error {
	places, err := d.findPlaces()
	if err != nil {
		return err
	}
	for i := range d.note.Topics {
		t := &d.note.Topics[i]
		for n := range t.Partitions {
			d.logs = append(d.logs, logOf(t.ID, &t.Partitions[n]))
		}
	}
	for topic := range d.image.Topics() {
		if !isHidden(topic.Name) || isForeign(topic.Name) {
			continue
		}
		for n := range topic.Partitions {
			at, ok := places[directory.Partition{Topic: topic.Name, Index: int32(n)}]
			if !ok {
				continue
			}
			files, err := at.open(d.cfg.FS)
			if err != nil {
				return err
			}
			p := notedPartition{Index: int32(n), End: files.End(), Epochs: files.Epochs()}
			d.logs = append(d.logs, logOf(topic.ID.String(), &p))
		}
	}
	return nil
}

func logOf(topic string, p *notedPartition) ReportedLog {
	return ReportedLog{
		Topic: topic,
		Index: p.Index,
		Epoch: partition.EpochAt(p.Epochs, p.End-1),
		End:   p.End,
	}
}

// lost returns the nodes whose data the user gives up.
func (c *Config) lost() (ids []int32) {
	for _, text := range c.Settings.List("kafka.data.lost") {
		// The rule of the setting allows nothing else.
		if id, err := strconv.ParseInt(text, 10, 32); err == nil {
			ids = append(ids, int32(id))
		}
	}
	return ids
}

// nodesOf names nodes in an error.
func nodesOf(ids map[int32]bool) string {
	if len(ids) == 1 {
		return "node " + listOf(ids)
	}
	return "the nodes " + listOf(ids)
}

// listOf returns node ids in order, separated by commas.
func listOf(ids map[int32]bool) string {
	var all []int32
	for id := range ids {
		all = append(all, id)
	}
	slices.Sort(all)
	var texts []string
	for _, id := range all {
		texts = append(texts, strconv.Itoa(int(id)))
	}
	return strings.Join(texts, ",")
}
