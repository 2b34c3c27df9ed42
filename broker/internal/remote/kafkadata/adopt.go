package kafkadata

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/datadir"
	"weir/broker/internal/remote/kafkadata/directory"
	"weir/broker/internal/remote/kafkadata/metadata"
	"weir/broker/internal/remote/kafkadata/segments"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/remotelog/deletions"
	"weir/config"
	"weir/controller"
	"weir/internal/sys/direntry"
	"weir/internal/text/remedy"
	"weir/protocol"
	"weir/wal/vfs"
)

// Config has the settings and dependencies of Find.
type Config struct {
	Settings *config.Static
	// Dirs are the directories with data of Kafka. They are locked.
	Dirs []datadir.KafkaDir
	// SharedDirs are the directories in the settings that have Weir's data in a subdirectory. They
	// include Dirs.
	SharedDirs []string
	// MetadataDir is where Weir keeps its metadata. HasMetadata reports whether there is some.
	MetadataDir string
	HasMetadata bool
	// HasOthers reports whether the settings name other nodes.
	HasOthers bool
	// KeepsOwn is set for commands that must not remove Weir's data, whatever kafka.data says.
	KeepsOwn bool
	// OwnRecords calls fn with the first and the next offset of each of Weir's logs. It is used only
	// if the user has to choose between Weir's records and Kafka's.
	OwnRecords func(fn func(id partition.ID, start, end int64)) error
	NodeID     int32
	FS         vfs.FS
	NewID      func() protocol.UUID
	Now        func() time.Time
	Log        *slog.Logger
}

// Data is the data of Kafka that a broker continues.
type Data struct {
	cfg   Config
	note  *note
	mu    sync.Mutex        // for saving the note, and for changes of it while the broker runs
	image *controller.Image // Kafka's metadata, during the first start
	logs  []ReportedLog     // for the other nodes, during the first start of a cluster
	parts map[partition.ID]*part
	// places is the result of findPlaces, until the first start is complete.
	places map[directory.Partition]place
	// byTopic has the same parts by the id of their topic.
	byTopic map[protocol.UUID][]*part
	// deleted remembers what clients have deleted here, because Kafka's files stay.
	deleted *deletions.File
	// unsettled are topics whose settings are not known, because ZooKeeper had them.
	unsettled []string
	// compacted are those of them whose keys show that they are compacted, and onceCompacted the
	// others that Kafka has compacted at some time.
	compacted, onceCompacted []string
	// mayCopy is set when the logs of all parts are loaded, so that the broker knows their total size.
	mayCopy atomic.Bool
}

// The files beside the manifest.
const (
	deletionsFile = direntry.KafkaDeletions
	// ignoredFile has the ids of the manifest's Ignored directories. It outlasts the manifest.
	ignoredFile = direntry.KafkaIgnored
)

// Find returns the data of Kafka that the broker continues, or nil if there is none. It changes
// nothing. startOver is true if the user wants to begin again with Kafka's data: the caller then
// removes Weir's, and calls Find again.
func Find(c Config) (d *Data, startOver bool, err error) {
	if _, err := c.FS.Stat(c.MetadataDir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil // the directory is broken, and the broker says so when it opens it
	}
	n, err := loadNote(c.FS, c.MetadataDir)
	if err != nil {
		return nil, false, err
	}
	d = &Data{cfg: c, note: n}
	switch {
	case n != nil && c.HasMetadata:
		startOver, err = d.checkKafkaChanges()
		return d, startOver, err
	case len(c.Dirs) == 0:
		c.warnOfIgnoredAgain("log.dirs contains no Apache Kafka data")
		return nil, false, nil
	case c.HasMetadata:
		return nil, false, refuseUnrelated(&c)
	}
	return d, false, d.read()
}

// refuseUnrelated returns an error if Kafka has partitions beside data of Weir that does not
// continue them. Clients would miss their records.
func refuseUnrelated(c *Config) error {
	ignored, err := vfs.ReadFile(c.FS, filepath.Join(c.MetadataDir, ignoredFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, k := range c.Dirs {
		if len(k.Partitions) == 0 {
			continue
		}
		if c.Settings.String("kafka.data") == choiceKeep ||
			slices.Contains(strings.Fields(string(ignored)), k.ID.String()) {
			c.Log.Warn("continuing with Weir's data and ignoring Apache Kafka's", "ignored", k.Directory.Path)
			continue
		}
		return remedy.With(fmt.Errorf("%s contains Apache Kafka partitions, and %s contains unrelated Weir data: start "+
			"with --kafka-data=keep to continue with Weir's data, or move Weir's data elsewhere to take "+
			"over Kafka's", k.Directory.Path, c.MetadataDir),
			keepOwnData, remedy.Run{When: "To move or remove Weir's data", Command: []string{"sh"}})
	}
	return nil
}

// read reads everything that the first start needs.
func (d *Data) read() error {
	if err := d.readImage(); err != nil {
		return err
	}
	// The settings of a single controller do not name its brokers.
	s := d.cfg.Settings
	hasQuorum := s.IsSet("controller.quorum.voters") || s.IsSet("controller.quorum.bootstrap.servers")
	if !s.HasRole("broker") || hasQuorum && len(d.otherNodes()) > 0 {
		d.cfg.HasOthers = true
	}
	d.note = &note{Measured: true, SinceMs: d.cfg.Now().UnixMilli()}
	for i := range d.cfg.Dirs {
		d.note.addDir(d.cfg.FS, &d.cfg.Dirs[i])
	}
	if err := d.noteTopics(); err != nil {
		return err
	}
	d.warnOfSettings() // a later start that completes this one does not know them
	if err := d.checkRetention(); err != nil || !d.cfg.HasOthers {
		return err
	}
	return d.measureLogs()
}

// HasOthers reports whether the cluster has other nodes. It is false if d is nil.
func (d *Data) HasOthers() bool { return d != nil && d.cfg.HasOthers }

// addDir returns the index of a directory in the note, which gets the directory if it is new.
func (n *note) addDir(fsys vfs.FS, k *datadir.KafkaDir) int {
	id := k.ID.String()
	if i := slices.IndexFunc(n.Dirs, func(x notedDir) bool { return x.ID == id }); i >= 0 {
		return i
	}
	n.Dirs = append(n.Dirs, notedDir{
		ID:     id,
		Path:   k.Directory.Path,
		Mark:   markOf(fsys, k),
		Killed: !k.CleanlyStopped,
	})
	return len(n.Dirs) - 1
}

// save saves the note.
func (d *Data) save() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.note.save(d.cfg.FS, d.cfg.MetadataDir)
}

// Open saves what Find has found, and calls Load.
func (d *Data) Open() error {
	if err := d.save(); err != nil {
		return err
	}
	return d.Load()
}

// Load prepares the parts. It does not save the user's choice. Weir's directories are open.
func (d *Data) Load() (err error) {
	if d.deleted, err = deletions.Open(filepath.Join(d.cfg.MetadataDir, deletionsFile)); err != nil {
		return err
	}
	d.addParts()
	d.skipRemovedParts()
	return nil
}

// readImage reads Kafka's metadata. A cluster with ZooKeeper has them elsewhere, so its topics
// follow from the folders.
func (d *Data) readImage() (err error) {
	for i := range d.cfg.Dirs {
		k := &d.cfg.Dirs[i]
		switch {
		case k.HasMetadata:
			d.image, err = metadata.ReadDir(d.cfg.FS, filepath.Join(k.Directory.Path, metadata.DirName))
			return k.ExplainDenied(d.cfg.FS, err)
		case k.Owner.ZooKeeper:
			if d.cfg.HasOthers {
				return remedy.With(fmt.Errorf("%s contains data of a ZooKeeper-based cluster, and the configuration "+
					"lists other nodes: this version takes over such data only on a single broker. Migrate "+
					"the cluster to KRaft first, or use an empty directory and copy the records from the "+
					"running Kafka (branch.follow)", k.Directory.Path),
					remedy.FollowMessage, remedy.DropKafkaData)
			}
			if d.image, err = d.imageOfFolders(); err != nil {
				return err
			}
			return d.cfg.checkDroppedACLs(k.Directory.Path)
		}
	}
	return fmt.Errorf("%s contains Apache Kafka partitions, but %s is missing: set metadata.log.dir to "+
		"its directory", d.cfg.Dirs[0].Directory.Path, metadata.DirName)
}

// addParts creates the older part of each partition.
func (d *Data) addParts() {
	d.parts = map[partition.ID]*part{}
	d.byTopic = map[protocol.UUID][]*part{}
	byName := map[directory.Partition]*part{}
	for i := range d.note.Topics {
		topic := &d.note.Topics[i]
		id, _ := protocol.ParseUUID(topic.ID) // check has parsed it
		for n := range topic.Partitions {
			part := &part{data: d, topic: topic.Name, noted: &topic.Partitions[n]}
			part.place = d.placeOf(topic.Name, part.noted)
			part.start.Store(part.noted.Start)
			part.end.Store(part.noted.End)
			d.parts[partition.ID{Topic: id, Partition: part.noted.Index}] = part
			d.byTopic[id] = append(d.byTopic[id], part)
			byName[directory.Partition{Topic: topic.Name, Index: part.noted.Index}] = part
		}
	}
	for _, x := range d.deleted.Before {
		if x.Partition == deletions.WholeTopic {
			d.forgetTopic(x.Topic)
			continue
		}
		if part := byName[directory.Partition{Topic: x.Topic, Index: x.Partition}]; part != nil {
			part.start.Store(min(max(part.start.Load(), x.To), part.End()))
		}
	}
}

// placeOf returns where a noted partition lies. Its end is known, so its files need no check.
func (d *Data) placeOf(topic string, p *notedPartition) place {
	folder := directory.Partition{Topic: topic, Index: p.Index}.Folder()
	return place{
		folder: filepath.Join(d.note.Dirs[p.Dir].Path, folder),
		options: segments.Options{
			Start:   p.Start,
			Flushed: p.filesEnd(),
			Clean:   true,
			Replay:  d.note.Dirs[p.Dir].Killed,
			Indexed: p.Indexed,
		},
	}
}

// Part returns the older part of a partition, or nil if Kafka had no such partition.
func (d *Data) Part(id partition.ID) remotelog.Part {
	if d == nil {
		return nil
	}
	if p := d.parts[id]; p != nil {
		return p
	}
	return nil
}

// Close closes the files.
func (d *Data) Close() error {
	if d == nil || d.deleted == nil {
		return nil
	}
	d.deleted.Close()
	return nil
}

// markOf returns a text that changes when Kafka runs in a directory. A copy of the directory can
// have another mark.
func markOf(fsys vfs.FS, k *datadir.KafkaDir) string {
	mark := ""
	for _, name := range []string{
		direntry.CleanShutdown, "recovery-point-offset-checkpoint", "replication-offset-checkpoint",
		metadata.DirName,
	} {
		info, err := fsys.Stat(filepath.Join(k.Directory.Path, name))
		if errors.Is(err, fs.ErrNotExist) {
			mark += "- "
		} else if err == nil {
			mark += fmt.Sprintf("%d:%d ", info.Size(), info.ModTime().UnixNano())
		}
	}
	return mark
}
