package kafkadata

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"weir/broker/internal/remote/kafkadata/directory"
	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
)

// zeroID is the id of topics from before Kafka 2.8.
var zeroID = protocol.UUID{}.String()

// isHidden reports whether a topic has state of Kafka that clients do not see. The coordinators of
// Weir have topics of their own with the names of Kafka's.
func isHidden(topic string) bool {
	_, internal := controller.InternalTopics[topic]
	return internal || topic == "__remote_log_metadata"
}

// noteTopics notes the topics of the image, and where their partitions begin and end.
func (d *Data) noteTopics() error {
	places, err := d.findPlaces()
	if err != nil {
		return err
	}
	var all []*part
	index := map[string]int{} // in the topics of the note
	for t := range d.image.Topics() {
		if isHidden(t.Name) {
			continue
		}
		for n := range t.Partitions {
			if at, ok := places[directory.Partition{Topic: t.Name, Index: int32(n)}]; ok {
				all = append(all, &part{data: d, topic: t.Name, place: at, noted: &notedPartition{Index: int32(n)}})
			}
		}
		index[t.Name] = len(d.note.Topics)
		d.note.Topics = append(d.note.Topics, notedTopic{Name: t.Name, ID: t.ID.String()})
	}
	if err := measureParts(all); err != nil {
		return d.cfg.Dirs[0].ExplainDenied(d.cfg.FS, err)
	}
	for _, p := range all {
		if p.noted != nil {
			topic := &d.note.Topics[index[p.topic]]
			topic.Partitions = append(topic.Partitions, *p.noted)
		}
	}
	d.warnOfMissing(places)
	d.warnOfUnserved(places, all)
	d.warnOfReassignments()
	warnOfRemote(all, d.image, d.cfg.Log)
	return nil
}

// measureParts notes the first and the last offset of each partition. It reads several partitions
// at the same time, because a cluster can have thousands.
func measureParts(all []*part) error {
	var next atomic.Int64
	var running sync.WaitGroup
	errs := make([]error, 2*runtime.GOMAXPROCS(0))
	for w := range errs {
		running.Go(func() {
			for errs[w] == nil {
				i := int(next.Add(1)) - 1
				if i >= len(all) {
					return
				}
				errs[w] = all[i].measure()
			}
		})
	}
	running.Wait()
	return cmp.Or(errs...)
}

// measure notes the range of offsets and the leader epochs. It sets noted to nil if the folder is
// that of a deleted topic with the same name, which Kafka had not removed yet.
func (p *part) measure() error {
	id, err := directory.TopicID(p.data.cfg.FS, p.place.folder)
	// Kafka writes the id without a sync, so that a power failure can have damaged it.
	if err == nil && id != (protocol.UUID{}) && id != p.data.image.Topic(p.topic).ID {
		p.noted = nil
		return nil
	}
	files, err := p.open()
	if err != nil {
		return err
	}
	p.data.warnOfDropped(p.place, files)
	p.noted.Dir = p.place.dir
	p.noted.Start, p.noted.End = files.Start(), files.End()
	p.noted.Epochs = files.Epochs()
	p.noted.Indexed = files.IndexedTo()
	state, err := files.StateAt(context.Background(), files.End())
	if err != nil || state == nil {
		return err
	}
	producers, err := partition.ProducersOf(state)
	for i := range producers {
		p.noted.Open = p.noted.Open || producers[i].TxnFirst >= 0
	}
	return err
}

// imageOfFolders returns the topics of a cluster with ZooKeeper. Their settings are not known, so
// they keep all records until a user decides.
func (d *Data) imageOfFolders() (*controller.Image, error) {
	records := controller.MissingFeatures(controller.NewImage(), d.cfg.Settings)
	// A producer with the id of an earlier one would lose records: they would look like duplicates.
	records = append(records, controller.SkipProducerIDs())
	places, err := d.findPlaces()
	if err != nil {
		return nil, err
	}
	topics, err := d.countPartitions(places)
	if err != nil {
		return nil, err
	}
	if err := d.findCompacted(places, topics); err != nil {
		return nil, err
	}
	for name, partitions := range topics {
		id, err := d.topicID(places, name, partitions)
		if err != nil {
			return nil, err
		}
		records = append(records, &controller.TopicRecord{Name: name, TopicID: id})
		for n := range partitions {
			records = append(records, &controller.PartitionRecord{
				PartitionID: n,
				TopicID:     id,
				Replicas:    []int32{d.cfg.NodeID},
				ISR:         []int32{d.cfg.NodeID},
				Leader:      -1,
				Directories: make([]protocol.UUID, 1),
			})
		}
		records = append(records, d.guessSettings(name)...)
	}
	img, _, err := controller.Merge(controller.NewImage(), records, 0, 0)
	return img, err
}

// countPartitions returns the number of partitions of each topic in a cluster with ZooKeeper. It
// returns an error if the data shows that the cluster had other brokers.
func (d *Data) countPartitions(places map[directory.Partition]place) (map[string]int32, error) {
	topics := map[string]int32{}
	found := map[string]int32{}
	for p, at := range places {
		ok, err := directory.IsPartition(d.cfg.FS, at.folder)
		if err != nil {
			return nil, d.cfg.Dirs[at.dir].ExplainDenied(d.cfg.FS, err)
		}
		if ok {
			topics[p.Topic] = max(topics[p.Topic], p.Index+1)
			found[p.Topic]++
		}
	}
	var signs []string
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		if found[name] == topics[name] {
			continue
		}
		if name == offsetsTopic { // the number decides in which partition a group is
			topics[name] = max(topics[name], int32(d.cfg.Settings.Int64("offsets.topic.num.partitions")))
		}
		signs = append(signs, fmt.Sprintf("%s has %d of at least %d partitions", name, found[name], topics[name]))
	}
	// Since 0.11, Kafka creates the topic only with that many brokers. Cluster ids came later.
	const replicas = "offsets.topic.replication.factor"
	k, s := &d.cfg.Dirs[0], d.cfg.Settings
	if topics[offsetsTopic] > 0 && k.Owner.ClusterID != "" && s.IsSet(replicas) && s.Int64(replicas) > 1 {
		signs = append(signs, fmt.Sprint(replicas, " is ", s.Int64(replicas)))
	}
	if len(signs) == 0 || len(d.cfg.lost()) > 0 {
		return topics, nil
	}
	return nil, fmt.Errorf("%s contains only part of the data of a ZooKeeper-based cluster (%s): list all of "+
		"the broker's directories in log.dirs. If the cluster has other brokers, migrate it to KRaft first, "+
		"or copy the records from the running Kafka (branch.follow). If their data is lost, start "+
		"with kafka.data.lost=ID", k.Directory.Path, firstOf(signs))
}

// guessSettings returns the settings of a topic whose settings were in ZooKeeper. No default of the
// broker may delete its records, because the topic may have overridden it.
func (d *Data) guessSettings(topic string) []controller.Record {
	if internal, ok := controller.InternalTopics[topic]; ok {
		var records []controller.Record
		for name, value := range internal.Fixed {
			records = append(records, topicSetting(topic, name, value))
		}
		return records
	}
	if slices.Contains(d.compacted, topic) {
		return []controller.Record{topicSetting(topic, "cleanup.policy", "compact")}
	}
	d.unsettled = append(d.unsettled, topic)
	return []controller.Record{
		topicSetting(topic, "cleanup.policy", "delete"),
		topicSetting(topic, "retention.ms", "-1"),
		topicSetting(topic, "retention.bytes", "-1"),
	}
}

func topicSetting(topic, name, value string) controller.Record {
	return &controller.ConfigRecord{
		ResourceType: controller.TopicConfig,
		ResourceName: topic,
		Name:         name,
		Value:        &value,
	}
}

// topicID returns the id that Kafka gave a topic, or a new one if there is none.
func (d *Data) topicID(
	places map[directory.Partition]place, topic string, partitions int32,
) (protocol.UUID, error) {
	for n := range partitions {
		p := directory.Partition{Topic: topic, Index: n}
		at, ok := places[p]
		if !ok {
			continue
		}
		k := &d.cfg.Dirs[at.dir]
		id, err := directory.TopicID(d.cfg.FS, at.folder)
		if err != nil {
			return id, fmt.Errorf("the id of topic %s: %w", topic, k.ExplainDenied(d.cfg.FS, err))
		}
		if id != (protocol.UUID{}) {
			return id, nil
		}
	}
	return d.cfg.NewID(), nil
}
