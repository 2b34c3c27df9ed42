package kafkadata

import (
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"weir/broker/kafkadata/directory"
	"weir/controller"
)

// Describe says in one line what was found, and where new data goes. It returns "" if nothing was
// found.
func (d *Data) Describe() string {
	if len(d.note.Dirs) == 0 {
		return "" // this node has only helped to found the cluster
	}
	var from []string
	for _, dir := range d.note.Dirs {
		from = append(from, dir.Path)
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
	return fmt.Sprintf("this broker continues the data of Apache Kafka in %s: %s, %s, %s; "+
		"Kafka's files stay unchanged, and new data goes to %s", strings.Join(from, ", "),
		plural(int64(len(d.note.Topics)), "topic"), plural(int64(partitions), "partition"),
		plural(offsets, "offset"), filepath.Join(d.cfg.MetadataDir))
}

// plural returns a number with a noun.
func plural(n int64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// warnOfSettings lists the topics whose settings were in ZooKeeper.
func (d *Data) warnOfSettings() {
	if len(d.unsettled) == 0 {
		return
	}
	slices.Sort(d.unsettled)
	d.cfg.Log.Warn("ZooKeeper has the settings of Kafka's topics, so these topics keep all records "+
		"(retention.ms=-1) until you set retention.ms", "topics", strings.Join(d.unsettled, ","))
}

// warnOfMissing lists the partitions of a single broker that have no files. A cluster knows only
// after its nodes have exchanged what they have.
func (n *note) warnOfMissing(image *controller.Image, c *Config) {
	var missing []string
	for i := range n.Topics {
		t := &n.Topics[i]
		noted := t.Partitions
		for index := range int32(len(image.Topic(t.Name).Partitions)) {
			if len(noted) > 0 && noted[0].Index == index {
				noted = noted[1:]
				continue
			}
			missing = append(missing, directory.Partition{Topic: t.Name, Index: index}.Folder())
		}
	}
	if len(missing) > 0 && !c.HasOthers {
		c.Log.Warn("Kafka has no files of some partitions, so they begin without records",
			"partitions", firstOf(missing))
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
