package kafkadata

import (
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"weir/broker/internal/remote/kafkadata/directory"
	"weir/broker/internal/remote/kafkadata/segments"
	"weir/controller"
	"weir/internal/text/quantity"
)

// Describe says in one line what was found, and where new data goes. It returns "" if nothing was
// found.
func (d *Data) Describe() string {
	if len(d.note.Dirs) == 0 {
		return "" // this node has only helped to found the cluster
	}
	var from []string
	for _, dir := range d.note.Dirs {
		if !dir.Ignored {
			from = append(from, dir.Path)
		}
	}
	d.mu.Lock() // a follower may be cutting its older part already
	defer d.mu.Unlock()
	partitions, offsets := 0, int64(0)
	for i := range d.note.Topics {
		for _, p := range d.note.Topics[i].Partitions {
			partitions++
			offsets += p.End - p.Start
		}
	}
	return fmt.Sprintf("this broker has taken over the Apache Kafka data in %s: %s, %s, %s; Kafka's files "+
		"stay unchanged, and new data goes to %s", strings.Join(from, ", "),
		quantity.Of(int64(len(d.note.Topics)), "topic"), quantity.Of(int64(partitions), "partition"),
		quantity.Of(offsets, "offset"), filepath.Join(d.cfg.MetadataDir))
}

// warnOfSettings lists the topics whose settings were in ZooKeeper.
func (d *Data) warnOfSettings() {
	warn := func(topics []string, text string) {
		if len(topics) > 0 {
			slices.Sort(topics)
			d.cfg.Log.Warn(text, "topics", strings.Join(topics, ","))
		}
	}
	warn(d.unsettled, "Kafka's topic configs are stored in ZooKeeper, so these topics retain all records "+
		"(retention.ms=-1, retention.bytes=-1, cleanup.policy=delete) until you change their configs")
	warn(d.onceCompacted, "Kafka has compacted these topics in the past, but Weir will not until you "+
		"set cleanup.policy=compact")
	warn(d.compacted, "these topics will be compacted, because they belong to a schema registry or Kafka Connect")
}

// warnOfMissing lists the partitions of a single broker that have no files. A cluster knows only
// after its nodes have exchanged what they have.
func (d *Data) warnOfMissing(places map[directory.Partition]place) {
	if d.cfg.HasOthers {
		return
	}
	noted := d.note.partitions()
	var missing, state []string
	for t := range d.image.Topics() {
		for n := range t.Partitions {
			p := directory.Partition{Topic: t.Name, Index: int32(n)}
			_, hasFiles := places[p]
			switch {
			case !isHidden(t.Name) && noted[p] == nil:
				missing = append(missing, p.Folder())
			case !hasFiles && !isForeign(t.Name):
				state = append(state, p.Folder())
			}
		}
	}
	d.warnOfPartitions(missing, "Kafka has no segments for some partitions, so they start empty")
	d.warnOfPartitions(state, "Kafka has no segments for some internal partitions, so their groups, offsets "+
		"and transactions are missing")
}

// warnOfUnserved lists the directories with records that belong to no partition of the metadata.
func (d *Data) warnOfUnserved(places map[directory.Partition]place, parts []*part) {
	var names []string
	for i := range d.cfg.Dirs {
		if l, err := directory.List(d.cfg.FS, d.cfg.Dirs[i].Directory.Path); err == nil { // it was read before
			names = append(names, l.SetAside...)
		}
	}
	for p, at := range places {
		if d.image.Topic(p.Topic).Partition(p.Index) == nil && directory.HasSegments(d.cfg.FS, at.folder) {
			names = append(names, p.Folder())
		}
	}
	for _, p := range parts {
		if p.noted == nil {
			names = append(names, filepath.Base(p.place.folder))
		}
	}
	d.warnOfPartitions(names, "like Kafka, Weir does not serve stray partitions and unfinished moves between "+
		"log directories; their files stay")
}

// warnOfReassignments lists the partitions that Kafka was moving between brokers.
func (d *Data) warnOfReassignments() {
	var moving []string
	for t := range d.image.Topics() {
		for n, p := range t.Partitions {
			if len(p.Adding)+len(p.Removing) > 0 {
				moving = append(moving, directory.Partition{Topic: t.Name, Index: int32(n)}.Folder())
			}
		}
	}
	outcome := "the reassignment continues, and kafka-reassign-partitions --list shows it"
	if !d.cfg.HasOthers {
		outcome = "the reassignment is cancelled because there is only one broker"
	}
	d.warnOfPartitions(moving, "Kafka was reassigning some partitions: "+outcome)
}

func (d *Data) warnOfPartitions(names []string, text string) {
	if len(names) > 0 {
		slices.Sort(names)
		d.cfg.Log.Warn(text, "partitions", firstOf(names))
	}
}

// warnOfDropped says where a partition was cut because of a damaged batch.
func (d *Data) warnOfDropped(at place, files *segments.Part) {
	if files.Dropped() > 0 {
		d.cfg.Log.Warn("an Apache Kafka partition ends at a corrupt batch, as it would in Kafka; the rest "+
			"stays in its segments and is not served", "partition", at.folder, "offset", files.End(),
			"bytes", files.Dropped())
	}
}

// warnOfRemote lists the records that Kafka has only in its tiered storage, a line for each topic.
func warnOfRemote(all []*part, image *controller.Image, log *slog.Logger) {
	missing := map[string][]string{}
	for _, p := range all {
		start := p.place.options.Start
		if p.noted != nil && start < p.noted.Start &&
			strings.EqualFold(image.Config(controller.TopicConfig, p.topic)["remote.storage.enable"], "true") {
			missing[p.topic] = append(missing[p.topic],
				fmt.Sprintf("%d to %d in partition %d", start, p.noted.Start-1, p.noted.Index))
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(missing)) {
		log.Warn("records that Apache Kafka has only in its tiered storage are missing", "topic", topic,
			"offsets", strings.Join(missing[topic], ", "))
	}
}

// firstOf lists some names.
func firstOf(names []string) string {
	const most = 10
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
