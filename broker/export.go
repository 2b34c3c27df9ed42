package broker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"weir/broker/branch"
	"weir/broker/kafkadata/export"
	"weir/broker/kafkadata/metadata"
	"weir/broker/partition"
	"weir/broker/replica"
	"weir/controller"
	"weir/controller/raft"
)

// Export says where Config.Export writes the data of a broker.
type Export struct {
	Directory string // a new or an empty directory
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
	LeftOut            []string // settings that Apache Kafka does not know, a line each
}

// Export writes the data of a broker that does not run as Apache Kafka 4.4 stores it. Kafka starts
// on the directory with the same node id. After an error, nothing is left there.
func (c Config) Export(ctx context.Context, to Export) (_ *Exported, err error) {
	c.setDefaults()
	b := newBroker(c)
	defer func() { err = errors.Join(err, b.stop()) }()
	img, err := b.openStored(ctx)
	if err != nil {
		return nil, err
	}
	stored, err := b.replicas.Stored(img)
	if err != nil {
		return nil, err
	}
	d, err := export.Create(c.FS, to.Directory)
	if err != nil {
		return nil, err
	}
	nodes := len(img.Brokers())
	if to.Metadata != "" {
		if img, err = b.readExported(to.Metadata, img); err != nil {
			return nil, err
		}
	}
	x := &exporter{broker: b, image: img, stored: stored, directory: d, to: to}
	out, err := x.export(ctx)
	if err != nil {
		return nil, errors.Join(err, d.Discard())
	}
	out.Nodes = nodes
	return out, nil
}

// readExported returns the metadata that another node has exported. They must not be older than
// those of this node.
func (b *Broker) readExported(dir string, own *controller.Image) (*controller.Image, error) {
	img, err := metadata.ReadDir(b.cfg.FS, dir)
	if err == nil && (img.Epoch < own.Epoch || img.Epoch == own.Epoch && img.Offset < own.Offset) {
		err = fmt.Errorf("%s is older than the metadata of this node: export this node first, and give its "+
			"metadata to the others", dir)
	}
	return img, err
}

// openStored opens the directories of a broker that does not run, and returns its metadata.
func (b *Broker) openStored(ctx context.Context) (*controller.Image, error) {
	if err := b.readDirs(); err != nil {
		return nil, err
	}
	dir := b.dirs.MetadataDir()
	if !b.dirs.HasMetadata() && b.kafka != nil {
		return nil, fmt.Errorf("%s has only data of Apache Kafka: start the broker on it first",
			b.settings.LogDirs()[0])
	}
	if !b.dirs.HasMetadata() {
		return nil, fmt.Errorf("%s has no data of a broker: name its directory with --set log.dirs=", dir)
	}
	if unfinished, err := b.dirs.ResetUnfinished(); err != nil || unfinished {
		return nil, errors.Join(err, errors.New("a reset was interrupted: start the broker, and stop it again"))
	}
	err := b.openReplicas()
	if errors.Is(err, replica.ErrLocked) {
		return nil, fmt.Errorf("%w: stop the broker first", err)
	}
	if err == nil && b.kafka != nil {
		if err = b.kafka.CheckComplete(); err == nil {
			err = b.kafka.Open()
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
	broker    *Broker
	image     *controller.Image
	stored    *replica.Stored
	directory *export.Directory
	to        Export

	done, total atomic.Int64 // in bytes
}

// exportWorkers is the number of partitions that are copied at the same time. While a worker waits
// for the disk, the others go on.
const exportWorkers = 4

func (x *exporter) export(ctx context.Context) (*Exported, error) {
	b := x.broker
	out := &Exported{ClusterID: b.clusterID, NodeID: b.nodeID, Topics: x.image.NumTopics()}
	jobs := x.findJobs()
	space, err := b.cfg.FS.Statfs(x.to.Directory)
	if err == nil && space.Usable < x.total.Load() {
		return nil, fmt.Errorf("the export needs %d MB in %s, and %d MB are free", x.total.Load()/1e6,
			x.to.Directory, space.Usable/1e6)
	}
	if err := x.copyAll(ctx, jobs); err != nil {
		return nil, err
	}
	m := export.MetadataOf(x.image)
	err = x.directory.Finish(export.Owner{ClusterID: b.clusterID, NodeID: b.nodeID}, m, b.cfg.Now().UnixMilli())
	if err != nil {
		return nil, err
	}
	out.Partitions = len(jobs)
	out.Bytes = x.done.Load()
	out.LeftOut = m.LeftOut
	return out, nil
}

// exportJob is a partition to copy.
type exportJob struct {
	topic *controller.Topic
	id    partition.ID
}

// findJobs returns the partitions that the broker has, and adds up their size.
func (x *exporter) findJobs() (jobs []exportJob) {
	for topic := range x.image.Topics() {
		for n := range topic.Partitions {
			if !slices.Contains(topic.Partitions[n].Replicas, x.broker.nodeID) {
				continue
			}
			id := partition.ID{Topic: topic.ID, Partition: int32(n)}
			x.total.Add(x.stored.Size(topic.Name, id) + x.broker.kafka.Size(id))
			jobs = append(jobs, exportJob{topic, id})
		}
	}
	return jobs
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
	to, err := x.directory.Partition(job.topic, job.id.Partition, layers.TopicConfig().SegmentBytes)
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
	return to.Close(start, end)
}
