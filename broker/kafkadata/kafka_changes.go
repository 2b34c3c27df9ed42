package kafkadata

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"weir/broker/kafkadata/directory"
	"weir/broker/kafkadata/segments"
	"weir/broker/partition"
	"weir/protocol/record"
)

// The values of kafka.data.
const (
	choiceAgain = "again" // continue Kafka's new records, and remove Weir's data
	choiceKeep  = "keep"  // go on with Weir's data
)

// changes is what Kafka has written since Weir began with its data.
type changes struct {
	records    int64
	partitions int
	firstMs    int64 // the time of the first new record
	topics     []string
	lost       []string // partitions whose files are gone
	cut        []string // partitions whose last records Kafka has removed
}

// checkKafkaChanges finds out whether Kafka has run since the last start, and has records of its
// own at offsets where Weir has others. The user must then choose.
func (d *Data) checkKafkaChanges() (startOver bool, err error) {
	if len(d.cfg.Dirs) == 0 {
		d.forgetRecords()
		return false, nil
	}
	if hasRun := d.updateDirs(); !hasRun {
		return false, nil
	}
	x, err := d.findChanges()
	if err != nil {
		return false, err
	}
	c := &d.cfg
	choice := c.Settings.String("kafka.data")
	switch {
	case x.records == 0 && len(x.topics) == 0 && len(x.lost) == 0 && len(x.cut) == 0:
		c.Log.Info("Apache Kafka has run in between, and has no new records; what it changed in " +
			"settings, users and groups is not taken over")
	case choice != choiceKeep && d.note.Cluster:
		return false, fmt.Errorf("on %s, Apache Kafka has run after Weir, and has %s, where Weir can have "+
			"other records: start all nodes with --kafka-data=keep to go on with Weir's data. To continue "+
			"Kafka's data instead, stop all nodes, and remove Weir's on each of them, which is %s here",
			c.Dirs[0].Directory.Path, x.describe(), filepath.Dir(c.MetadataDir))
	case choice != choiceKeep && c.KeepsOwn:
		return false, fmt.Errorf("on %s, Apache Kafka has run after Weir, and has %s, where Weir can have "+
			"other records: add --kafka-data=keep to go on with Weir's data, or start the broker with "+
			"--kafka-data=again first", c.Dirs[0].Directory.Path, x.describe())
	case choice == choiceAgain:
		c.Log.Warn("Weir begins again with the data of Apache Kafka, and removes its own",
			"reason", x.describe(), "removed", c.MetadataDir)
		return true, nil
	case choice == choiceKeep:
		c.Log.Warn("Weir goes on with its own data, and ignores what is new in Apache Kafka's",
			"ignored", x.describe())
	default:
		return false, fmt.Errorf("on %s, Apache Kafka has run after Weir, and has %s, where Weir can have "+
			"other records: start with --kafka-data=again to continue Kafka's data and to remove Weir's, or "+
			"with --kafka-data=keep to go on with Weir's", c.Dirs[0].Directory.Path, x.describe())
	}
	return false, nil
}

// forgetRecords lets all partitions begin with Weir's records, because Kafka's files are gone.
func (d *Data) forgetRecords() {
	offsets := int64(0)
	for i := range d.note.Topics {
		for n := range d.note.Topics[i].Partitions {
			p := &d.note.Topics[i].Partitions[n]
			offsets += p.End - p.Start
			p.Start = p.End
		}
	}
	if offsets > 0 {
		d.cfg.Log.Warn("the files of Apache Kafka are gone, so records that Weir had not copied are missing",
			"offsets", offsets, "directory", d.note.Dirs[0].Path)
	}
}

// updateDirs notes where Kafka's directories are now. It reports whether Kafka may have run in
// them.
func (d *Data) updateDirs() (hasRun bool) {
	for i := range d.note.Dirs {
		noted := &d.note.Dirs[i]
		for _, k := range d.cfg.Dirs {
			if k.ID.String() != noted.ID {
				continue
			}
			mark := markOf(d.cfg.FS, &k)
			hasRun = hasRun || mark != noted.Mark
			noted.Path, noted.Mark = k.Directory.Path, mark
		}
	}
	return hasRun
}

// findChanges compares Kafka's partitions with the note.
func (d *Data) findChanges() (*changes, error) {
	found := &changes{}
	places, err := d.findPlaces()
	if err != nil {
		return nil, err
	}
	d.places = nil // a later start has no other use for them
	isKnown := map[directory.Partition]bool{}
	isKnownTopic := map[string]bool{}
	for i := range d.note.Topics {
		topic := &d.note.Topics[i]
		isKnownTopic[topic.Name] = true
		for n := range topic.Partitions {
			noted := &topic.Partitions[n]
			name := directory.Partition{Topic: topic.Name, Index: noted.Index}
			at, ok := places[name]
			isKnown[name] = true
			if !ok {
				if noted.Start < noted.End {
					found.lost = append(found.lost, name.Folder())
				}
				noted.Start = noted.End
			} else if err := d.compare(found, topic, noted, at); err != nil {
				return nil, err
			}
		}
	}
	for name, at := range places {
		if isKnown[name] || isHidden(name.Topic) {
			continue
		}
		files, err := at.open(d.cfg.FS)
		if err == nil {
			err = found.countRecords(files, files.Start())
		}
		if err != nil {
			return nil, err
		}
		if !isKnownTopic[name.Topic] {
			found.topics = append(found.topics, name.Topic)
		}
	}
	slices.Sort(found.topics)
	found.topics = slices.Compact(found.topics)
	return found, nil
}

// compare adds what is new in a partition, and notes which of its records the files still have.
// Kafka may have deleted the first ones. A replica in a cluster may have lost the last ones.
func (d *Data) compare(x *changes, t *notedTopic, noted *notedPartition, at place) error {
	files, err := at.open(d.cfg.FS)
	if err != nil {
		return err
	}
	if id, err := directory.TopicID(d.cfg.FS, at.folder); err == nil && id.String() != t.ID &&
		id.String() != zeroID {
		x.topics = append(x.topics, t.Name) // deleted, and created again
		noted.Start = noted.End
		return x.countRecords(files, files.Start())
	}
	noted.Dir = d.note.addDir(d.cfg.FS, &d.cfg.Dirs[at.dir]) // Kafka may have moved the partition
	noted.Start = min(max(noted.Start, files.Start()), noted.End)
	if end := max(noted.commonEnd(files), noted.Start); end < noted.filesEnd() {
		x.cut = append(x.cut, filepath.Base(at.folder))
		noted.Removed = noted.End - end
	}
	return x.countRecords(files, max(noted.filesEnd(), files.Start()))
}

// commonEnd returns the offset up to which the files have the noted records. Records are the same
// if their offsets and their leader epochs are.
func (p *notedPartition) commonEnd(files *segments.Part) int64 {
	end := min(p.filesEnd(), files.End())
	for _, e := range slices.Concat(p.Epochs, files.Epochs()) {
		at := max(e.Start, p.Start)
		was, is := partition.EpochAt(p.Epochs, at), partition.EpochAt(files.Epochs(), at)
		if was != is && was >= 0 && is >= 0 {
			end = min(end, at)
		}
	}
	return end
}

// countRecords adds the records of a partition from an offset on.
func (x *changes) countRecords(files *segments.Part, from int64) error {
	before := x.records
	err := readFrom(files, from, func(b record.Batch) error {
		if b.Control() || b.NextOffset() <= from {
			return nil
		}
		x.records += int64(b.Count())
		if at := b.FirstTimestamp(); x.firstMs == 0 || at > 0 && at < x.firstMs {
			x.firstMs = at
		}
		return nil
	})
	if x.records > before {
		x.partitions++
	}
	return err
}

// describe says what is new.
func (x *changes) describe() string {
	text := plural(x.records, "new record") + " in " + plural(int64(x.partitions), "partition")
	if x.firstMs > 0 {
		text += " since " + time.UnixMilli(x.firstMs).Format("2006-01-02 15:04:05 MST")
	}
	if len(x.topics) > 0 {
		text += ", the new topics " + firstOf(x.topics)
	}
	if len(x.cut) > 0 {
		text += ", and no longer the last records of " + firstOf(x.cut)
	}
	if len(x.lost) > 0 {
		text += ", and no longer the partitions " + firstOf(x.lost)
	}
	return text
}
