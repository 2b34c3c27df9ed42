package kafkadata

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/broker/datadir"
	"weir/broker/internal/remote/kafkadata/directory"
	"weir/broker/internal/remote/kafkadata/segments"
	"weir/broker/internal/replication/partition"
	"weir/internal/text/quantity"
	"weir/internal/text/remedy"
	"weir/protocol"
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

// isEmpty reports whether Kafka's files have the same records as before.
func (x *changes) isEmpty() bool {
	return x.records == 0 && len(x.topics) == 0 && len(x.lost) == 0 && len(x.cut) == 0
}

// checkKafkaChanges finds out whether Kafka's directories have records at offsets where Weir has
// others, because Kafka has run since the last start, or because a directory was missing. The user
// must then choose.
func (d *Data) checkKafkaChanges() (startOver bool, err error) {
	c := &d.cfg
	if len(c.Dirs) == 0 {
		c.warnOfIgnoredAgain("log.dirs contains no Apache Kafka data")
		return false, nil
	}
	hasRun, added := d.updateDirs()
	if !hasRun && len(added) == 0 {
		c.warnOfIgnoredAgain("Apache Kafka has not run since the last start")
		d.compareEnds()
		return false, nil
	}
	x, err := d.findChanges()
	if err != nil {
		return false, err
	}
	cause := "on " + c.Dirs[0].Directory.Path + ", Apache Kafka ran after Weir"
	for _, k := range added {
		if !slices.ContainsFunc(d.note.Dirs, func(dir notedDir) bool { return dir.ID == k.ID.String() }) {
			d.note.Dirs[d.note.addDir(c.FS, k)].Ignored = true
			cause = k.Directory.Path + " was missing when Weir took over Apache Kafka's data"
		}
	}
	choice := c.Settings.String("kafka.data")
	switch {
	case x.isEmpty():
		c.warnOfIgnoredAgain("Apache Kafka has no new records")
		c.Log.Warn(cause+". Kafka has no new records, and Weir ignores other changes, such as to configs, "+
			"users, ACLs and groups", "hint", c.startOverHint())
		return false, nil
	case choice == choiceKeep:
		c.Log.Warn("continuing with Weir's data and ignoring Apache Kafka's new data",
			"ignored", x.describe())
		return false, nil
	}
	own := d.describeOwn()
	conflict := fmt.Sprintf("%s, and has %s; Weir has received %s since it took over", cause, x.describe(), own)
	switch {
	case d.note.Cluster:
		return false, remedy.With(fmt.Errorf("%s: start all nodes with --kafka-data=keep to continue with Weir's data. To "+
			"take over Kafka's data instead, stop all nodes and remove Weir's data on each (%s on this node)",
			conflict, c.ownDirs()),
			keepOwnData, remedy.Run{When: "To move or remove Weir's data", Command: []string{"sh"}})
	case c.KeepsOwn:
		return false, fmt.Errorf("%s: add --kafka-data=keep to continue with Weir's data, or start the "+
			"broker with --kafka-data=again first", conflict)
	case choice != choiceAgain:
		return false, remedy.With(fmt.Errorf("%s: start with --kafka-data=again to take over Kafka's data and remove "+
			"Weir's, or with --kafka-data=keep to continue with Weir's", conflict),
			keepOwnData, remedy.Set{When: "To take over Kafka's data, which DELETES Weir's records now and after each run of " +
				"Kafka until you remove the variable", Key: "kafka.data", Value: choiceAgain})
	}
	// Weir's data is removed only if Kafka's can replace it.
	trial := &Data{cfg: *c}
	trial.cfg.Log = slog.New(slog.DiscardHandler)
	if err := trial.read(); err != nil {
		return false, err
	}
	c.Log.Warn("taking over Apache Kafka's data again and removing Weir's",
		"reason", x.describe(), "removed", c.MetadataDir, "dropped", own)
	return true, nil
}

// warnOfIgnoredAgain says why kafka.data=again has no effect, if it is set. It never removes Weir's
// data without a conflict, because it may be left over from an earlier start.
func (c *Config) warnOfIgnoredAgain(reason string) {
	if c.KeepsOwn || c.Settings.String("kafka.data") != choiceAgain {
		return
	}
	hint := "remove the option"
	if len(c.Dirs) > 0 {
		hint += "; " + c.startOverHint()
	}
	c.Log.Warn("--kafka-data=again is ignored: "+reason, "hint", hint)
}

func (c *Config) startOverHint() string {
	return "to take over Kafka's data again and discard everything that Weir has received since, stop all " +
		"nodes and remove Weir's data on each, which is " + c.ownDirs() + " here"
}

// ownDirs lists the directories that have Weir's data beside Kafka's.
func (c *Config) ownDirs() string {
	var all []string
	for _, dir := range slices.Concat(c.Settings.LogDirs(), []string{c.Settings.MetadataLogDir()}) {
		if ours := directory.FindOurs(c.FS, dir); ours != "" && !slices.Contains(all, filepath.Dir(ours)) {
			all = append(all, filepath.Dir(ours))
		}
	}
	return strings.Join(all, " and ")
}

// describeOwn says how many records Weir's logs have beyond Kafka's. It counts offsets.
func (d *Data) describeOwn() string {
	ends := map[partition.ID]int64{}
	for _, t := range d.note.Topics {
		id, _ := protocol.ParseUUID(t.ID) // check has parsed it
		for _, p := range t.Partitions {
			ends[partition.ID{Topic: id, Partition: p.Index}] = p.End
		}
	}
	var records, partitions int64
	err := d.cfg.OwnRecords(func(id partition.ID, start, end int64) {
		if n := end - max(start, ends[id]); n > 0 {
			records += n
			partitions++
		}
	})
	if err != nil {
		return fmt.Sprintf("an unknown number of records (%v)", err)
	}
	return quantity.Of(records, "record") + " in " + quantity.Of(partitions, "partition")
}

// compareEnds warns once of records that a manifest of an earlier version hides, because it took
// the end of a partition from a stale checkpoint.
func (d *Data) compareEnds() {
	if d.note.Measured || d.note.Compared {
		return
	}
	places, err := d.findPlaces()
	d.places = nil // a later start has no other use for them
	var x changes
	var names []string
	for _, t := range d.note.Topics {
		for _, p := range t.Partitions {
			name := directory.Partition{Topic: t.Name, Index: p.Index}
			at, ok := places[name]
			if !ok || !at.options.Clean {
				continue
			}
			files, failed := at.open(d.cfg.FS)
			if failed == nil {
				failed = x.countRecords(files, max(p.filesEnd(), files.Start()))
			}
			if err = cmp.Or(err, failed); x.partitions > len(names) {
				names = append(names, name.Folder())
			}
		}
	}
	d.note.Compared = err == nil // a client that needs an unreadable file gets the error
	if x.records > 0 {
		d.cfg.Log.Warn("Apache Kafka's segments contain records that Weir does not serve", "records", x.records,
			"partitions", firstOf(names), "hint", d.cfg.startOverHint())
	}
}

// skipRemovedParts lets partitions begin with Weir's records if Kafka's directory of them is gone
// before it was copied: with all of Kafka's data, or with a directory that has left log.dirs. That
// is not saved, so the records are served again if the files come back.
func (d *Data) skipRemovedParts() {
	var gone, dirs []string
	offsets := int64(0)
	for _, p := range d.parts {
		if p.isCopied() || len(d.cfg.Dirs) > 0 && d.cfg.namesDir(filepath.Dir(p.place.folder)) {
			continue
		}
		if _, err := d.cfg.FS.Stat(p.place.folder); errors.Is(err, fs.ErrNotExist) {
			gone = append(gone, filepath.Base(p.place.folder))
			dirs = append(dirs, filepath.Dir(p.place.folder))
			offsets += p.End() - p.Start()
			p.start.Store(p.End())
		}
	}
	if len(gone) > 0 {
		slices.Sort(gone)
		slices.Sort(dirs)
		d.cfg.Log.Warn("Apache Kafka's segments are gone, so records that Weir had not copied are missing",
			"offsets", offsets, "partitions", firstOf(gone), "directory", firstOf(slices.Compact(dirs)))
	}
}

// updateDirs notes where Kafka's directories are now. It reports whether Kafka may have run in
// them, and returns those that the manifest lacks.
func (d *Data) updateDirs() (hasRun bool, added []*datadir.KafkaDir) {
	for i := range d.cfg.Dirs {
		k := &d.cfg.Dirs[i]
		at := slices.IndexFunc(d.note.Dirs, func(x notedDir) bool { return x.ID == k.ID.String() })
		if at < 0 {
			added = append(added, k)
			continue
		}
		noted := &d.note.Dirs[at]
		mark := markOf(d.cfg.FS, k)
		hasRun = hasRun || mark != noted.Mark
		noted.Path, noted.Mark = k.Directory.Path, mark
	}
	return hasRun, added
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
				if !d.mayBeUnmounted(d.note.Dirs[noted.Dir].Path) {
					noted.Start = noted.End
				}
			} else if err := d.compare(found, topic, noted, at); err != nil {
				return nil, err
			}
		}
	}
	for name, at := range places {
		if isKnown[name] || isHidden(name.Topic) {
			continue
		}
		if ok, err := directory.IsPartition(d.cfg.FS, at.folder); !ok && err == nil {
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

// mayBeUnmounted reports whether a directory is in the settings, but has no meta.properties.
func (d *Data) mayBeUnmounted(dir string) bool {
	_, err := d.cfg.FS.Stat(filepath.Join(dir, ownerFile))
	return err != nil && d.cfg.namesDir(dir)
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
	text := quantity.Of(x.records, "new record") + " in " + quantity.Of(int64(x.partitions), "partition")
	if x.firstMs > 0 {
		text += " since " + time.UnixMilli(x.firstMs).Format("2006-01-02 15:04:05 MST")
	}
	if len(x.topics) > 0 {
		text += ", the new topics " + firstOf(x.topics)
	}
	if len(x.cut) > 0 {
		text += ", and has lost the last records of " + firstOf(x.cut)
	}
	if len(x.lost) > 0 {
		text += ", and has lost the partitions " + firstOf(x.lost)
	}
	return text
}

var keepOwnData = remedy.Set{When: "To continue with Weir's data and ignore Kafka's", Key: "kafka.data", Value: choiceKeep}
