package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"weir/broker/bootstrap"
	"weir/broker/datadir"
	"weir/broker/kafkadata"
	"weir/broker/logging"
	"weir/broker/partition"
	"weir/broker/replica"
	"weir/config"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/remedy"
	"weir/protocol"
	"weir/wal"
)

// findKafka looks for data of Kafka that this broker continues. If the user wants to begin again
// with that data, findKafka removes what this broker has written since.
func (st *storage) findKafka() error {
	if err := st.dirs.LockKafka(); err != nil {
		return err
	}
	if !st.dirs.HasMetadata() {
		if err := st.dirs.RequireKafkaDirs(); err != nil {
			return err
		}
	}
	data, startOver, err := kafkadata.Find(st.kafkaConfig())
	if err == nil && startOver {
		if err = st.dirs.RequireKafkaDirs(); err == nil {
			err = st.dirs.RemoveOwn()
		}
		if err == nil {
			err = st.inspectDirs()
		}
		if err == nil {
			err = st.dirs.LockKafka()
		}
		if err == nil {
			data, _, err = kafkadata.Find(st.kafkaConfig())
		}
	}
	st.kafka = data
	return err
}

// continueKafka replaces what findKafka has found with what the founders of a cluster have agreed on.
func (st *storage) continueKafka(data *kafkadata.Data) { st.kafka = data }

func (st *storage) kafkaConfig() kafkadata.Config {
	return kafkadata.Config{
		Settings:    st.dirs.Settings(),
		Dirs:        st.dirs.Kafka(),
		SharedDirs:  st.dirs.Shared(),
		MetadataDir: st.dirs.MetadataDir(),
		HasMetadata: st.dirs.HasMetadata(),
		HasOthers:   len(st.seeds()) > 0,
		KeepsOwn:    st.endpoints == nil, // weir export and weir kafka-data remove do not listen
		OwnRecords:  st.listOwnRecords,
		NodeID:      st.dirs.Settings().NodeID(),
		FS:          st.cfg.FS,
		NewID:       st.cfg.newUUID,
		Now:         st.cfg.Now,
		Log:         st.log,
	}
}

// listOwnRecords calls fn for the log of each partition that is not internal. No log directory is
// open yet.
func (st *storage) listOwnRecords(fn func(id partition.ID, start, end int64)) error {
	o := wal.Options{FS: st.cfg.FS, Now: st.cfg.Now, Logger: st.loggers.Logger(logging.WAL)}
	for _, dir := range st.dirs.Logs() {
		if _, err := st.cfg.FS.Stat(dir.Path); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := replica.ListRanges(dir, o, fn); err != nil {
			return err
		}
	}
	return nil
}

// openKafka prepares to continue the data of Kafka, if there is some. The data directories are
// open.
func (cl *cluster) openKafka(ctx context.Context, founding *bootstrap.Founding) error {
	hasOthers := len(cl.seeds()) > 0 || cl.storage.kafka.HasOthers()
	if founding.How != raft.Never && !cl.storage.dirs.HasMetadata() && hasOthers {
		if err := cl.agreeOnKafka(ctx); err != nil {
			return err
		}
	}
	if cl.storage.kafka == nil {
		return nil
	}
	for _, key := range []string{"fixtures", "branch", config.Follow} {
		if cl.settings.String(key) != "" {
			return remedy.With(fmt.Errorf("%s=%s: %s contains Apache Kafka data, which this broker takes over: set "+
				"log.dirs to an empty directory", key, cl.settings.String(key), cl.settings.LogDirs()[0]),
				remedy.FollowMessage, remedy.DropKafkaData)
		}
	}
	switch {
	case cl.storage.dirs.HasMetadata():
	case !hasOthers:
		if err := cl.storage.kafka.FoundAlone(); err != nil {
			return err
		}
	default:
		if err := cl.storage.kafka.JoinCluster(cl.clusterID); err != nil {
			return err
		}
	}
	return cl.storage.kafka.Open()
}

// foundingRecords returns the first records of a new cluster: those of Kafka, or those that
// kafka-storage has written. They are nil if there are neither.
func foundingRecords(
	founding *bootstrap.Founding, dirs *datadir.Dirs, kafka *kafkadata.Data,
) ([]controller.Record, error) {
	// An interrupted start can have left metadata without these records.
	records, err := kafka.Records()
	if err != nil || records != nil || founding.How == raft.Never || dirs.HasMetadata() {
		return records, err
	}
	return readFormatRecords(dirs)
}

// completeKafka takes over the groups and transactions of Kafka, before any client is served.
func (cl *cluster) completeKafka(ctx context.Context) error {
	if cl.storage.kafka == nil {
		return nil
	}
	img := cl.raft.Image()
	// If another node is the active controller, its last decisions may not be here yet.
	for !cl.storage.kafka.Leads(img) {
		if err := cl.raft.WaitImage(ctx, img.Offset+1); err != nil {
			return fmt.Errorf("the partitions of Kafka's coordinators have no leader: %w", err)
		}
		img = cl.raft.Image()
	}
	if err := cl.storage.kafka.Complete(ctx, img, cl.storage.replicas); err != nil {
		return err
	}
	if err := cl.storage.kafka.ForgetMoved(img); err != nil {
		return err
	}
	if text := cl.storage.kafka.Describe(); text != "" {
		cl.log.Info(text)
	}
	cl.tasks.start(func() { cl.storage.kafka.LoadLogs(cl.ctx, cl.storage.replicas) })
	return nil
}

// countKafkaRecords counts the records of a topic that were in Kafka's files, and those that this
// broker has copied.
func (cl *cluster) countKafkaRecords(topic string) (source string, all, here int64) {
	t := cl.raft.Image().Topic(topic)
	if t == nil {
		return "", 0, 0
	}
	if all, here = cl.storage.kafka.CountRecords(t.ID); all > 0 {
		source = protocol.KafkaFilesSource
	}
	return source, all, here
}
