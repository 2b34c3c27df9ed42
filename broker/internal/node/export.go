package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"weir/broker/internal/remote/kafkadata"
	"weir/broker/internal/remote/kafkadata/export"
	"weir/broker/internal/remote/kafkadata/metadata"
	"weir/broker/internal/remote/tier"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/replica"
	"weir/broker/internal/request/coordinators"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/sys/workdir"
	"weir/protocol"
)

// Export has the fields of broker.Export.
type Export struct {
	Directory       string
	MoreDirectories []string
	Metadata        string
	Progress        func(done, total int64)
}

// Exported has the fields of broker.Exported.
type Exported struct {
	ClusterID          string
	NodeID             int32
	Topics, Partitions int
	Bytes              int64
	Nodes              int
	LeftOut            []string
	Configs            []string
	MetadataDir        string
	NeedsVoters        bool
}

// Export implements broker.Config.Export. It opens only the storage.
func (c Config) Export(ctx context.Context, to Export) (_ *Exported, err error) {
	st := newStorage(newRun(c))
	defer func() { err = errors.Join(err, st.closeStored()) }()
	img, err := st.openStored(ctx, (*kafkadata.Data).Open, true)
	if err != nil {
		return nil, err
	}
	stored, err := st.replicas.Stored(img)
	if err != nil {
		return nil, err
	}
	if err := stored.CheckDirs(); err != nil {
		return nil, err
	}
	x := &exporter{storage: st, own: img, image: img, stored: stored, to: to}
	if to.Metadata != "" {
		if x.image, err = export.ReadGiven(st.cfg.FS, to.Metadata, st.clusterID, img); err != nil {
			return nil, err
		}
	}
	servers, err := raft.ReadServers(st.dirs.MetadataPath())
	if err != nil {
		return nil, fmt.Errorf("metadata in %s: %w", st.dirs.MetadataDir(), err)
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
	if export.HasDynamicQuorum(st.settings) {
		if x.voters, err = export.VotersOf(st.settings, st.clusterID, voters); err != nil {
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

// exporter copies the partitions of a broker.
type exporter struct {
	storage *storage
	own     *controller.Image // of this node
	image   *controller.Image // for Kafka: own, or that in the export of another node
	voters  []metadata.Voter
	stored  *replica.Stored
	to      Export
	nodes   int // in the cluster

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
		x.logDirs = len(x.storage.dirs.Logs())
		if x.metadataDir = x.dirIndex(x.storage.dirs.MetadataID()); x.metadataDir < 0 {
			x.metadataDir = x.logDirs
		}
		if want := max(x.logDirs, x.metadataDir+1); len(paths) != want {
			return fmt.Errorf("cannot export to %d directories, because the broker has %d: specify one for each "+
				"of log.dirs and then one for a separate metadata.log.dir, or one for everything", len(paths), want)
		}
	}
	x.directories, err = export.CreateAll(x.storage.cfg.FS, paths)
	return err
}

// dirIndex returns the position of a directory in the broker's log.dirs, or -1.
func (x *exporter) dirIndex(id protocol.UUID) int {
	return slices.IndexFunc(x.storage.dirs.Logs(), func(d replica.DirConfig) bool { return d.ID == id })
}

// directoryOf returns the directory for a partition: the counterpart of the one that has it now.
func (x *exporter) directoryOf(id partition.ID) *export.Directory {
	index := 0
	if t := x.own.TopicByID(id.Topic); t != nil && x.logDirs > 1 && t.Partition(id.Partition) != nil {
		p := t.Partition(id.Partition)
		if i := slices.Index(p.Replicas, x.storage.nodeID); i >= 0 && i < len(p.Directories) {
			index = max(x.dirIndex(p.Directories[i]), 0)
		}
	}
	return x.directories[index]
}

func (x *exporter) export(ctx context.Context) (*Exported, error) {
	st := x.storage
	jobs, sizes := x.findJobs()
	for _, d := range x.directories {
		if space, err := st.cfg.FS.Statfs(d.Path()); err == nil && space.Usable < sizes[d] {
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
	owner := export.Owner{ClusterID: st.clusterID, NodeID: st.nodeID}
	var paths []string
	for i, d := range x.directories {
		its := m
		if i != x.metadataDir {
			its = nil
		}
		if err := d.Finish(owner, its, st.cfg.Now().UnixMilli()); err != nil {
			return nil, err
		}
		path, err := workdir.Abs(d.Path()) // Kafka has another working directory
		if err != nil {
			return nil, err
		}
		paths = append(paths, filepath.ToSlash(path)) // a backslash is an escape in a properties file
	}
	configs := []string{fmt.Sprint("node.id=", st.nodeID), "log.dirs=" + strings.Join(paths[:x.logDirs], ",")}
	if x.metadataDir > 0 {
		configs = append(configs, "metadata.log.dir="+paths[x.metadataDir])
	}
	return &Exported{
		ClusterID:   st.clusterID,
		NodeID:      st.nodeID,
		Topics:      x.image.NumTopics(),
		Partitions:  len(jobs),
		Bytes:       x.done.Load(),
		Nodes:       x.nodes,
		LeftOut:     append(m.LeftOut, export.MissingTopics(x.image, x.own)...),
		Configs:     configs,
		MetadataDir: filepath.Join(paths[x.metadataDir], metadata.DirName),
		NeedsVoters: len(x.voters) == 0 && len(st.settings.Voters()) == 0,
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
			if !slices.Contains(topic.Partitions[n].Replicas, x.storage.nodeID) {
				continue
			}
			id := partition.ID{Topic: topic.ID, Partition: int32(n)}
			job := exportJob{topic, id, x.directoryOf(id)}
			size := x.stored.Size(topic.Name, id) + x.storage.kafka.Size(id)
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
	layers := x.image.Layers(x.storage.settings, x.storage.nodeID)
	layers.Topic = x.image.Config(controller.TopicConfig, job.topic.Name)
	to, err := job.to.Partition(job.topic, job.id.Partition, layers.TopicConfig())
	if err != nil {
		return err
	}
	defer to.Abandon()
	limiter := coordinators.NewPositionLimiter(x.own, job.id) // Kafka's metadata, as in x.image, has no recoveries
	start, end, err := x.stored.Copy(ctx, job.topic.Name, job.id, buf, func(batches []byte) (_ int64, err error) {
		done := x.done.Add(int64(len(batches)))
		if limiter != nil {
			if batches, err = limiter.Limit(batches); err != nil {
				return 0, err
			}
		}
		err = to.Append(batches)
		if x.to.Progress != nil {
			x.to.Progress(done, max(done, x.total.Load()))
		}
		return to.Next(), err
	})
	if err != nil {
		return err
	}
	st := x.storage
	if start > 0 && !st.isTiered() && tier.IsTiered(x.image, job.topic) && st.kafka.Part(job.id) == nil {
		return fmt.Errorf("the records before offset %d may be in tiered storage, which is not configured: pass "+
			"the broker's configuration with --config, or disable remote.storage.enable for the topic", start)
	}
	return to.Close(start, end)
}
