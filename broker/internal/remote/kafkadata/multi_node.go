package kafkadata

import (
	"fmt"
	"slices"

	"weir/controller"
	"weir/internal/text/remedy"
	"weir/protocol"
)

// Latest returns the report of the node with the newest metadata of Kafka, or nil if no node has
// some. Kafka's controllers elect their leader by the same rule.
func Latest(all []*Report) *Report {
	var latest *Report
	for _, r := range all {
		if r.HasData() && (latest == nil || r.Epoch > latest.Epoch ||
			r.Epoch == latest.Epoch && r.Offset > latest.Offset) {
			latest = r
		}
	}
	return latest
}

// MissingBrokers is the error of FoundTogether if there are no reports of some nodes with replicas.
type MissingBrokers map[int32]bool

func (m MissingBrokers) Error() string {
	return nodesOf(m) + " with Apache Kafka replicas"
}

// FoundTogether prepares a cluster of several nodes. all has the reports of all nodes that are not
// lost, and metadata is that of Latest. d is nil if this node has no data of Kafka: then it gets a
// Data, because each of the founders can become the first leader.
func FoundTogether(d *Data, c Config, all []*Report, metadata []byte) (*Data, error) {
	if d == nil {
		d = &Data{cfg: c, note: &note{Measured: true, SinceMs: c.Now().UnixMilli()}}
	}
	d.note.Cluster = true
	for _, r := range all {
		if len(r.Founding) > 0 {
			d.note.Founding = r.Founding
			return d, nil
		}
	}
	epoch, records, err := controller.DecodeBatch(metadata)
	if err != nil {
		return nil, fmt.Errorf("cannot read Kafka's metadata from another node: %w", err)
	}
	image, _, err := controller.Merge(controller.NewImage(), records, 0, int32(epoch))
	if err != nil {
		return nil, fmt.Errorf("cannot read Kafka's metadata from another node: %w", err)
	}
	f := newFounders(all)
	founding := d.translate(image, f.place)
	if len(f.unknown) > 0 {
		return nil, MissingBrokers(f.unknown)
	}
	if len(f.missing) > 0 {
		d.cfg.Log.Warn("no node has the segments of some partitions, so they start empty",
			"partitions", firstOf(f.missing))
	}
	if len(f.older) > 0 {
		d.cfg.Log.Warn("no in-sync replica has the segments of some partitions, so their newest records may "+
			"be missing", "partitions", firstOf(f.older))
	}
	d.note.Founding = controller.AppendBatch(nil, 0, founding)
	return d, nil
}

// JoinCluster prepares this node for a cluster of several nodes.
func (d *Data) JoinCluster(clusterID string) error {
	d.note.Cluster = true
	if len(d.cfg.Dirs) == 0 || d.cfg.Dirs[0].Owner.ClusterID == clusterID {
		return nil
	}
	return remedy.With(fmt.Errorf("%s contains data of Apache Kafka cluster %s, but this node is joining cluster %s: set "+
		"log.dirs to an empty directory", d.cfg.Dirs[0].Directory.Path, d.cfg.Dirs[0].Owner.ClusterID,
		clusterID),
		remedy.FollowMessage, remedy.DropKafkaData)
}

// Leads reports whether this broker leads all partitions of coordinators for which it is the only
// in-sync replica.
func (d *Data) Leads(img *controller.Image) bool {
	if d.note.Complete {
		return true
	}
	for topic := range controller.InternalTopics {
		t := img.Topic(topic)
		if t == nil {
			continue
		}
		for n := range t.Partitions {
			p := t.Partitions[n]
			if slices.Equal(inSync(p.ISR, p.ELR, p.LastELR), []int32{d.cfg.NodeID}) && p.Leader != d.cfg.NodeID {
				return false
			}
		}
	}
	return true
}

// inSync returns the replicas that have all acknowledged records. With eligible leader replicas,
// the ISR becomes empty when the last of them stops.
func inSync(isr, elr, lastELR []int32) []int32 {
	if len(isr)+len(elr) == 0 {
		return lastELR
	}
	return slices.Concat(isr, elr)
}

// founders are the nodes that found a cluster together on data of Kafka.
type founders struct {
	nodes map[int32]bool // all that are not lost
	lost  map[int32]bool
	logs  map[logKey]map[int32]ReportedLog // by node

	unknown map[int32]bool // nodes with replicas that are neither here nor lost
	missing []string       // partitions without files
	older   []string       // partitions that only replicas have that were not in sync
}

type logKey struct {
	topic string
	index int32
}

func newFounders(all []*Report) *founders {
	f := &founders{
		nodes:   map[int32]bool{},
		lost:    map[int32]bool{},
		logs:    map[logKey]map[int32]ReportedLog{},
		unknown: map[int32]bool{},
	}
	for _, r := range all {
		f.nodes[r.Node] = true
		for _, id := range r.Lost {
			f.lost[id] = true
		}
		for _, l := range r.Logs {
			key := logKey{l.Topic, l.Index}
			if f.logs[key] == nil {
				f.logs[key] = map[int32]ReportedLog{}
			}
			f.logs[key][r.Node] = l
		}
	}
	return f
}

// place returns a partition whose only in-sync replica is that with the longest log. The others
// join when they have the same records.
func (f *founders) place(topic string, p *controller.PartitionRecord) controller.Record {
	for _, id := range p.Replicas {
		if !f.nodes[id] && !f.lost[id] {
			f.unknown[id] = true
		}
	}
	logs := f.logs[logKey{p.TopicID.String(), p.PartitionID}]
	name := fmt.Sprint(topic, "-", p.PartitionID)
	first := longest(logs, p.Replicas, inSync(p.ISR, p.ELR, p.LastELR))
	if first < 0 {
		if first = longest(logs, p.Replicas, p.Replicas); first >= 0 {
			f.older = append(f.older, name)
		}
	}
	isr := []int32{first}
	if first < 0 {
		f.missing = append(f.missing, name)
		isr = slices.Clone(p.Replicas[:1])
		if i := slices.IndexFunc(p.Replicas, func(id int32) bool { return f.nodes[id] }); i >= 0 {
			isr = []int32{p.Replicas[i]}
		}
	}
	epoch := p.LeaderEpoch // a killed controller can have lost the newest
	for _, l := range logs {
		epoch = max(epoch, l.Epoch)
	}
	return &controller.PartitionRecord{
		PartitionID:    p.PartitionID,
		TopicID:        p.TopicID,
		Replicas:       p.Replicas,
		ISR:            isr,
		Adding:         p.Adding, // a running reassignment continues
		Removing:       p.Removing,
		Leader:         -1,
		LeaderEpoch:    epoch,
		PartitionEpoch: p.PartitionEpoch,
		Directories:    make([]protocol.UUID, len(p.Replicas)),
	}
}

// longest returns the replica among some nodes that has the longest log, or -1. If several have the
// same, it is the preferred one.
func longest(logs map[int32]ReportedLog, replicas, among []int32) int32 {
	best := int32(-1)
	for _, id := range replicas {
		l, ok := logs[id]
		if !ok || !slices.Contains(among, id) {
			continue
		}
		if was, ok := logs[best]; !ok || l.isLonger(&was) {
			best = id
		}
	}
	return best
}
