package broker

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
	"weir/protocol"
	"weir/wal"
)

// findKafka looks for data of Kafka that this broker continues. If the user wants to begin again
// with that data, findKafka removes what this broker has written since.
func (b *Broker) findKafka() error {
	if err := b.dirs.LockKafka(); err != nil {
		return err
	}
	if !b.dirs.HasMetadata() {
		if err := b.dirs.RequireKafkaDirs(); err != nil {
			return err
		}
	}
	data, startOver, err := kafkadata.Find(b.kafkaConfig())
	if err == nil && startOver {
		if err = b.dirs.RequireKafkaDirs(); err == nil {
			err = b.dirs.RemoveOwn()
		}
		if err == nil {
			err = b.inspectDirs()
		}
		if err == nil {
			err = b.dirs.LockKafka()
		}
		if err == nil {
			data, _, err = kafkadata.Find(b.kafkaConfig())
		}
	}
	b.kafka = data
	return err
}

func (b *Broker) kafkaConfig() kafkadata.Config {
	return kafkadata.Config{
		Settings:    b.dirs.Settings(),
		Dirs:        b.dirs.Kafka(),
		SharedDirs:  b.dirs.Shared(),
		MetadataDir: b.dirs.MetadataDir(),
		HasMetadata: b.dirs.HasMetadata(),
		HasOthers:   len(b.seeds()) > 0,
		KeepsOwn:    b.listeners == nil, // weir export and weir kafka-data remove do not listen
		OwnRecords:  b.listOwnRecords,
		NodeID:      b.dirs.Settings().NodeID(),
		FS:          b.cfg.FS,
		NewID:       b.cfg.newUUID,
		Now:         b.cfg.Now,
		Log:         b.log,
	}
}

// listOwnRecords calls fn for the log of each partition that is not internal. No log directory is
// open yet.
func (b *Broker) listOwnRecords(fn func(id partition.ID, start, end int64)) error {
	o := wal.Options{FS: b.cfg.FS, Now: b.cfg.Now, Logger: b.loggers.Logger(logging.WAL)}
	for _, dir := range b.dirs.Logs() {
		if _, err := b.cfg.FS.Stat(dir.Path); errors.Is(err, fs.ErrNotExist) {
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
func (b *Broker) openKafka(ctx context.Context, founding *bootstrap.Founding) error {
	hasOthers := len(b.seeds()) > 0 || b.kafka.HasOthers()
	if founding.How != raft.Never && !b.dirs.HasMetadata() && hasOthers {
		if err := b.agreeOnKafka(ctx); err != nil {
			return err
		}
	}
	if b.kafka == nil {
		return nil
	}
	for _, key := range []string{"fixtures", "branch", config.Follow} {
		if b.settings.String(key) != "" {
			return fmt.Errorf("%s=%s: %s contains Apache Kafka data, which this broker takes over: set "+
				"log.dirs to an empty directory", key, b.settings.String(key), b.settings.LogDirs()[0])
		}
	}
	switch {
	case b.dirs.HasMetadata():
	case !hasOthers:
		if err := b.kafka.FoundAlone(); err != nil {
			return err
		}
	default:
		if err := b.kafka.JoinCluster(b.clusterID); err != nil {
			return err
		}
	}
	return b.kafka.Open()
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
func (b *Broker) completeKafka(ctx context.Context) error {
	if b.kafka == nil {
		return nil
	}
	img := b.node.Image()
	// If another node is the active controller, its last decisions may not be here yet.
	for !b.kafka.Leads(img) {
		if err := b.node.WaitImage(ctx, img.Offset+1); err != nil {
			return fmt.Errorf("the partitions of Kafka's coordinators have no leader: %w", err)
		}
		img = b.node.Image()
	}
	if err := b.kafka.Complete(ctx, img, b.replicas); err != nil {
		return err
	}
	if err := b.kafka.ForgetMoved(img); err != nil {
		return err
	}
	if text := b.kafka.Describe(); text != "" {
		b.log.Info(text)
	}
	b.tasks.start(func() { b.kafka.LoadLogs(b.ctx, b.replicas) })
	return nil
}

// countKafkaRecords counts the records of a topic that were in Kafka's files, and those that this
// broker has copied.
func (b *Broker) countKafkaRecords(topic string) (source string, all, here int64) {
	t := b.node.Image().Topic(topic)
	if t == nil {
		return "", 0, 0
	}
	if all, here = b.kafka.CountRecords(t.ID); all > 0 {
		source = protocol.KafkaFilesSource
	}
	return source, all, here
}
