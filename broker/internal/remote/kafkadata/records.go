package kafkadata

import (
	"encoding/binary"
	"errors"
	"slices"

	"weir/broker/internal/remote/kafkadata/directory"
	"weir/controller"
	"weir/protocol"
)

// Records returns the metadata with which the first leader founds the cluster, or nil if the
// cluster does not continue data of Kafka, or if this node has taken over everything.
func (d *Data) Records() ([]controller.Record, error) {
	if d == nil || len(d.note.Founding) == 0 {
		return nil, nil
	}
	_, records, err := controller.DecodeBatch(d.note.Founding)
	return records, err
}

// FoundAlone prepares a cluster of this broker alone.
func (d *Data) FoundAlone() error {
	if d.image == nil {
		return nil // not the first start
	}
	places, err := d.findPlaces()
	if err != nil {
		return err
	}
	if err := d.checkAlone(); err != nil {
		return err
	}
	epochs := d.note.lastEpochs()
	records := d.translate(d.image, func(topic string, rec *controller.PartitionRecord) controller.Record {
		name := directory.Partition{Topic: topic, Index: rec.PartitionID}
		own := d.ownPartition(rec, d.cfg.Dirs[places[name].dir].ID)
		// ZooKeeper had the epoch. Clients ignore a leader whose epoch has gone back.
		own.LeaderEpoch = max(own.LeaderEpoch, epochs[name])
		return own
	})
	d.note.Founding = controller.AppendBatch(nil, 0, records)
	return nil
}

// lastEpochs returns the highest leader epoch in the files of each partition.
func (n *note) lastEpochs() map[directory.Partition]int32 {
	epochs := map[directory.Partition]int32{}
	for i := range n.Topics {
		for _, p := range n.Topics[i].Partitions {
			if last := len(p.Epochs) - 1; last >= 0 {
				epochs[directory.Partition{Topic: n.Topics[i].Name, Index: p.Index}] = p.Epochs[last].Epoch
			}
		}
	}
	return epochs
}

// otherNodes returns the other nodes that have replicas in Kafka, and are not lost.
func (d *Data) otherNodes() map[int32]bool {
	others := map[int32]bool{}
	lost := d.cfg.lost()
	for t := range d.image.Topics() {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				if id != d.cfg.NodeID && !slices.Contains(lost, id) {
					others[id] = true
				}
			}
		}
	}
	return others
}

// checkAlone returns an error if other nodes have replicas. They can have acknowledged records that
// this node lacks.
func (d *Data) checkAlone() error {
	others := d.otherNodes()
	if len(others) == 0 {
		return nil
	}
	return errors.New("the Apache Kafka data belongs to a cluster with replicas on " +
		nodesOf(others) + ": list all controllers in controller.quorum.voters, as for Kafka. If the data of " +
		"the other nodes is lost, start with kafka.data.lost=" + listOf(others))
}

// translate returns the records of Kafka's metadata that Weir takes over. place returns the new
// record of a partition.
func (d *Data) translate(
	image *controller.Image, place func(topic string, p *controller.PartitionRecord) controller.Record,
) []controller.Record {
	var records []controller.Record
	topic := "" // of the last TopicRecord
	for rec := range image.Records() {
		switch rec := rec.(type) {
		case *controller.BootstrapRecord, *controller.RegisterBrokerRecord, *controller.ProducerIDsRecord:
			continue
		case *controller.FeatureLevelRecord:
			if _, known := controller.SupportedFeature(rec.Name); !known {
				d.cfg.Log.Warn("skipping a feature of the Kafka cluster", "feature", rec.Name)
				continue
			}
		case *controller.TopicRecord:
			topic = rec.Name
			if isForeign(topic) {
				continue
			}
		case *controller.PartitionRecord:
			if !isForeign(topic) {
				records = append(records, place(topic, rec))
			}
			continue
		case *controller.ConfigRecord:
			if rec.ResourceType == controller.TopicConfig && isForeign(rec.ResourceName) {
				continue
			}
		}
		records = append(records, rec)
	}
	random := d.cfg.NewID()
	return append(records, controller.ProducerIDsAfterKafka(image, binary.BigEndian.Uint64(random[8:])))
}

// isForeign reports whether a topic has state that only Kafka uses.
func isForeign(topic string) bool {
	_, ours := controller.InternalTopics[topic]
	return isHidden(topic) && !ours
}

// ownPartition returns a partition as this broker has it alone. The partition has no leader until
// the broker has registered, and a new leader has a new epoch.
func (d *Data) ownPartition(p *controller.PartitionRecord, dir protocol.UUID) *controller.PartitionRecord {
	own := []int32{d.cfg.NodeID}
	return &controller.PartitionRecord{
		PartitionID:    p.PartitionID,
		TopicID:        p.TopicID,
		Replicas:       own,
		ISR:            slices.Clone(own),
		Leader:         -1,
		LeaderEpoch:    p.LeaderEpoch,
		PartitionEpoch: p.PartitionEpoch,
		Directories:    []protocol.UUID{dir},
	}
}
