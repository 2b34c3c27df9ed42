package kafkadata

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"weir/controller"
	"weir/internal/text/remedy"
	"weir/protocol/record"
)

// checkRetention guards a first start without Kafka's server.properties, which can have had a longer
// retention than the default. It returns an error if the default would delete records immediately,
// and warns if it would later.
func (d *Data) checkRetention() error {
	c := &d.cfg
	given := []string{
		"process.roles", // every configuration of Kafka with KRaft has it
		"log.retention.ms", "log.retention.minutes", "log.retention.hours",
	}
	if slices.ContainsFunc(given, c.Settings.IsSet) {
		return nil
	}
	for _, broker := range []string{"", strconv.Itoa(int(c.NodeID))} {
		if d.image.Config(controller.BrokerConfig, broker)["log.retention.ms"] != "" {
			return nil
		}
	}
	layers := d.image.Layers(c.Settings, c.NodeID)
	var expiring, expired []string
	for _, t := range d.note.Topics {
		layers.Topic = d.image.Config(controller.TopicConfig, t.Name)
		topic := layers.TopicConfig()
		if !topic.CleanupDelete || topic.RetentionMs < 0 || layers.Topic["retention.ms"] != "" {
			continue
		}
		expiring = append(expiring, t.Name)
		if slices.ContainsFunc(t.Partitions, func(p notedPartition) bool {
			return d.beginsBefore(d.placeOf(t.Name, &p), d.note.SinceMs-topic.RetentionMs)
		}) {
			expired = append(expired, t.Name)
		}
	}
	slices.Sort(expiring)
	slices.Sort(expired)
	if len(expired) > 0 {
		return remedy.With(fmt.Errorf("the default retention of 7 days would delete records of %s, and Apache Kafka may "+
			"have kept them longer: start with Kafka's server.properties, or set log.retention.hours (168 for "+
			"7 days, -1 for no limit)", firstOf(expired)),
			remedy.Set{When: "To keep all records", Key: "log.retention.hours", Value: "-1"})
	}
	if len(expiring) > 0 {
		c.Log.Warn("Kafka's server.properties was not specified, so topics without retention.ms use the default "+
			"retention of 7 days: start with that file, or set log.retention.hours", "topics", firstOf(expiring))
	}
	return nil
}

// beginsBefore reports whether the first records of a partition are older than ms. Records that
// cannot be read are not copied, so they do not expire.
func (d *Data) beginsBefore(at place, ms int64) bool {
	files, err := at.open(d.cfg.FS)
	if err != nil {
		return false
	}
	isOlder := false
	err = readFrom(files, files.Start(), func(b record.Batch) error {
		if b.Count() == 0 || b.MaxTimestamp() < 0 {
			return nil
		}
		isOlder = b.MaxTimestamp() < ms
		return errStopReading
	})
	return errors.Is(err, errStopReading) && isOlder
}
