package broker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"weir/broker/branch"
	"weir/broker/kafkadata"
	"weir/broker/kafkadata/export"
	"weir/broker/kafkadata/metadata"
	"weir/broker/partition"
	"weir/broker/replica"
	"weir/broker/tier"
	"weir/controller"
	"weir/controller/raft"
	"weir/protocol"
)

// Export says where Config.Export writes the data of a broker.
type Export struct {
	Directory string // a new or an empty directory
	// MoreDirectories keep the layout of a broker with several directories. Together with Directory
	// there is one for each of log.dirs, and then one for a separate metadata.log.dir. Without them,
	// Directory gets everything.
	MoreDirectories []string
	// Metadata is the directory __cluster_metadata-0 in the export of another node. The controllers
	// of a cluster must begin with the same metadata. It is "" for the first node.
	Metadata string
	// Progress is called now and then, from any goroutine, with the bytes that were copied and
	// those in the logs of this broker. It may be nil.
	Progress func(done, total int64)
}

// Exported describes a finished export.
type Exported struct {
	ClusterID          string
	NodeID             int32
	Topics, Partitions int
	Bytes              int64
	Nodes              int      // in the cluster
	LeftOut            []string // what Apache Kafka does not get, such as unknown configs, a line each
	// Configs are those with which Kafka starts on the export, as name=value.
	Configs []string
	// MetadataDir is the directory __cluster_metadata-0 in the export.
	MetadataDir string
	// NeedsVoters is set if Kafka starts only with controller.quorum.voters, which the settings of
	// the broker lack.
	NeedsVoters bool
}

// Export writes the data of a broker that does not run as Apache Kafka 4.4 stores it. Kafka starts
// on the directory with the same node id. After an error, nothing is left there.
func (c Config) Export(ctx context.Context, to Export) (_ *Exported, err error) {
	c.setDefaults()
	b := newBroker(c)
	defer func() { err = errors.Join(err, b.stop()) }()
	img, err := b.openStored(ctx, (*kafkadata.Data).Open, true)
	if err != nil {
		return nil, err
	}
	stored, err := b.replicas.Stored(img)
	if err != nil {
		return nil, err
	}
	if err := stored.CheckDirs(); err != nil {
		return nil, err
	}
	x := &exporter{broker: b, own: img, image: img, stored: stored, to: to}
	if to.Metadata != "" {
		if x.image, err = export.ReadGiven(b.cfg.FS, to.Metadata, b.clusterID, img); err != nil {
			return nil, err
		}
	}
	servers, err := raft.ReadServers(b.dirs.MetadataPath())
	if err != nil {
		return nil, fmt.Errorf("metadata in %s: %w", b.dirs.MetadataDir(), err)
	}
	voters := map[int32]string{}
	for _, s := range servers {
		if s.Voter {
			voters[s.ID] = s.Address
		}
	}
	x.nodes = len(img.Brokers())
	for _, s := range servers {
		if img.Broker(s.ID) == nil { // only a controller
			x.nodes++
		}
	}
	if export.HasDynamicQuorum(b.settings) {
		if x.voters, err = export.VotersOf(b.settings, b.clusterID, voters); err != nil {
			return nil, err
		}
	}
	if err := x.createDirectories(); err != nil {
		return nil, err
	}
	out, err := x.export(ctx)
	if err != nil {
		return nil, errors.Join(err, x.directories.Discard())
	}
	return out, nil
}

// openStored opens the directories of a broker that does not run, and returns its metadata.
// openKafka is called if the broker continues Kafka's data. needsAllDirs rejects a directory that
// the broker has never used.
func (b *Broker) openStored(
	ctx context.Context, openKafka func(*kafkadata.Data) error, needsAllDirs bool,
) (*controller.Image, error) {
	if err := b.readDirs(); err != nil {
		return nil, err
	}
	dir := b.dirs.MetadataDir()
	if !b.dirs.HasMetadata() && b.kafka != nil {
		return nil, fmt.Errorf("%s contains only Apache Kafka data: start the broker on it first",
			b.settings.LogDirs()[0])
	}
	if !b.dirs.HasMetadata() {
		return nil, fmt.Errorf("%s contains no broker data: specify the data directory with --set log.dirs=", dir)
	}
	if unfinished, err := b.dirs.ResetUnfinished(); err != nil || unfinished {
		return nil, errors.Join(err, errors.New("a reset was interrupted: start the broker, and stop it again"))
	}
	if needsAllDirs {
		if err := b.dirs.CheckUsed(); err != nil { // opening would format it
			return nil, err
		}
	}
	err := b.openReplicas()
	if errors.Is(err, replica.ErrLocked) {
		return nil, fmt.Errorf("%w: stop the broker first", err)
	}
	if err == nil && b.kafka != nil {
		if err = b.kafka.CheckComplete(); err == nil {
			err = openKafka(b.kafka)
		}
	}
	if err != nil {
		return nil, err
	}
	img, err := raft.ReadImage(b.dirs.MetadataPath())
	if err != nil {
		return nil, fmt.Errorf("metadata in %s: %w", dir, err)
	}
	if b.tiered != nil {
		b.tiered.Apply(nil, img, nil)
	}
	if _, err := branch.LoadPoint(dir); errors.Is(err, fs.ErrNotExist) {
		return img, nil
	}
	if err := b.openBranch(ctx); err != nil {
		return nil, err
	}
	b.branched.image.Store(img)
	return img, nil
}

// exporter copies the partitions of a broker.
type exporter struct {
	broker *Broker
	own    *controller.Image // of this node
	image  *controller.Image // for Kafka: own, or that in the export of another node
	voters []metadata.Voter
	stored *replica.Stored
	to     Export
	nodes  int // in the cluster

	directories export.Directories
	logDirs     int // how many of directories are in Kafka's log.dirs
	metadataDir int // the index in directories

	done, total atomic.Int64 // in bytes
}

// exportWorkers is the number of partitions that are copied at the same time. While a worker waits
// for the disk, the others go on.
const exportWorkers = 4

func (x *exporter) createDirectories() (err error) {
	paths := append([]string{x.to.Directory}, x.to.MoreDirectories...)
	x.logDirs = 1
	if len(paths) > 1 {
		x.logDirs = len(x.broker.dirs.Logs())
		if x.metadataDir = x.dirIndex(x.broker.dirs.MetadataID()); x.metadataDir < 0 {
			x.metadataDir = x.logDirs
		}
		if want := max(x.logDirs, x.metadataDir+1); len(paths) != want {
			return fmt.Errorf("cannot export to %d directories, because the broker has %d: specify one for each "+
				"of log.dirs and then one for a separate metadata.log.dir, or one for everything", len(paths), want)
		}
	}
	x.directories, err = export.CreateAll(x.broker.cfg.FS, paths)
	return err
}

// dirIndex returns the position of a directory in the broker's log.dirs, or -1.
func (x *exporter) dirIndex(id protocol.UUID) int {
	return slices.IndexFunc(x.broker.dirs.Logs(), func(d replica.DirConfig) bool { return d.ID == id })
}

// directoryOf returns the directory for a partition: the counterpart of the one that has it now.
func (x *exporter) directoryOf(id partition.ID) *export.Directory {
	index := 0
	if t := x.own.TopicByID(id.Topic); t != nil && x.logDirs > 1 && t.Partition(id.Partition) != nil {
		p := t.Partition(id.Partition)
		if i := slices.Index(p.Replicas, x.broker.nodeID); i >= 0 && i < len(p.Directories) {
			index = max(x.dirIndex(p.Directories[i]), 0)
		}
	}
	return x.directories[index]
}

func (x *exporter) export(ctx context.Context) (*Exported, error) {
	b := x.broker
	jobs, sizes := x.findJobs()
	for _, d := range x.directories {
		if space, err := b.cfg.FS.Statfs(d.Path()); err == nil && space.Usable < sizes[d] {
			return nil, fmt.Errorf("the export needs %d MB in %s, but only %d MB are free", (sizes[d]+1e6-1)/1e6,
				d.Path(), space.Usable/1e6)
		}
	}
	if err := x.copyAll(ctx, jobs); err != nil {
		return nil, err
	}
	m := export.MetadataOf(x.image, x.to.Metadata != "")
	m.Voters = x.voters
	if x.nodes <= 1 && x.to.Metadata == "" { // no other node needs the same metadata
		m.VaryProducerIDs(x.image, rand.Uint64())
	}
	owner := export.Owner{ClusterID: b.clusterID, NodeID: b.nodeID}
	var paths []string
	for i, d := range x.directories {
		its := m
		if i != x.metadataDir {
			its = nil
		}
		if err := d.Finish(owner, its, b.cfg.Now().UnixMilli()); err != nil {
			return nil, err
		}
		path, err := filepath.Abs(d.Path()) // Kafka has another working directory
		if err != nil {
			return nil, err
		}
		paths = append(paths, filepath.ToSlash(path)) // a backslash is an escape in a properties file
	}
	configs := []string{fmt.Sprint("node.id=", b.nodeID), "log.dirs=" + strings.Join(paths[:x.logDirs], ",")}
	if x.metadataDir > 0 {
		configs = append(configs, "metadata.log.dir="+paths[x.metadataDir])
	}
	return &Exported{
		ClusterID:   b.clusterID,
		NodeID:      b.nodeID,
		Topics:      x.image.NumTopics(),
		Partitions:  len(jobs),
		Bytes:       x.done.Load(),
		Nodes:       x.nodes,
		LeftOut:     append(m.LeftOut, export.MissingTopics(x.image, x.own)...),
		Configs:     configs,
		MetadataDir: filepath.Join(paths[x.metadataDir], metadata.DirName),
		NeedsVoters: len(x.voters) == 0 && len(b.settings.Voters()) == 0,
	}, nil
}

// exportJob is a partition to copy.
type exportJob struct {
	topic *controller.Topic
	id    partition.ID
	to    *export.Directory
}

// findJobs returns the partitions that the broker has, and their size by directory.
func (x *exporter) findJobs() (jobs []exportJob, sizes map[*export.Directory]int64) {
	sizes = map[*export.Directory]int64{}
	for topic := range x.image.Topics() {
		for n := range topic.Partitions {
			if !slices.Contains(topic.Partitions[n].Replicas, x.broker.nodeID) {
				continue
			}
			id := partition.ID{Topic: topic.ID, Partition: int32(n)}
			job := exportJob{topic, id, x.directoryOf(id)}
			size := x.stored.Size(topic.Name, id) + x.broker.kafka.Size(id)
			x.total.Add(size)
			sizes[job.to] += size
			jobs = append(jobs, job)
		}
	}
	return jobs, sizes
}

func (x *exporter) copyAll(ctx context.Context, jobs []exportJob) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	var workers sync.WaitGroup
	for range exportWorkers {
		workers.Go(func() {
			var buf []byte
			for ctx.Err() == nil {
				n := int(next.Add(1)) - 1
				if n >= len(jobs) {
					return
				}
				if err := x.copyPartition(ctx, jobs[n], &buf); err != nil {
					cancel(fmt.Errorf("topic %s, partition %d: %w", jobs[n].topic.Name, jobs[n].id.Partition, err))
				}
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}

func (x *exporter) copyPartition(ctx context.Context, job exportJob, buf *[]byte) error {
	layers := x.image.Layers(x.broker.settings, x.broker.nodeID)
	layers.Topic = x.image.Config(controller.TopicConfig, job.topic.Name)
	to, err := job.to.Partition(job.topic, job.id.Partition, layers.TopicConfig())
	if err != nil {
		return err
	}
	defer to.Abandon()
	start, end, err := x.stored.Copy(ctx, job.topic.Name, job.id, buf, func(batches []byte) (int64, error) {
		err := to.Append(batches)
		done := x.done.Add(int64(len(batches)))
		if x.to.Progress != nil {
			x.to.Progress(done, max(done, x.total.Load()))
		}
		return to.Next(), err
	})
	if err != nil {
		return err
	}
	b := x.broker
	if start > 0 && b.tiered == nil && tier.IsTiered(x.image, job.topic) && b.kafka.Part(job.id) == nil {
		return fmt.Errorf("the records before offset %d may be in tiered storage, which is not configured: pass "+
			"the broker's configuration with --config, or disable remote.storage.enable for the topic", start)
	}
	return to.Close(start, end)
}
