package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"weir/broker/internal/remote/kafkadata"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/replica"
	"weir/broker/internal/request/logging"
	"weir/config"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/text/remedy"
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

// awaitsKafkaTakeover reports whether the directories have Kafka's data, and no metadata of Weir yet.
func (st *storage) awaitsKafkaTakeover() bool { return st.kafka != nil && !st.dirs.HasMetadata() }

// askForKafkaData lets nodes that bootstrap together agree on Kafka's data. An empty one may get it from the others.
func (s *startup) askForKafkaData() error {
	s.hasOthers = len(s.seeds()) > 0 || s.storage.kafka.HasOthers()
	if s.discovered.How == raft.Never || s.storage.dirs.HasMetadata() || !s.hasOthers {
		return nil
	}
	return s.cluster.agreeOnKafka(s.limited)
}

// kafkaData is the source of a node that has taken over Kafka's data.
type kafkaData struct {
	stateSource
	data     *kafkadata.Data
	restores bool // remote.restore.cluster asks for other topics
}

const startedOnKafka = "it has started on Apache Kafka's data"

func (k *kafkaData) open(s *startup) (err error) {
	others := []string{"fixtures", "branch", config.Follow}
	if k.restores {
		others = append(others, restoreConfig)
	}
	for _, key := range others {
		if s.settings.String(key) != "" {
			return remedy.With(fmt.Errorf("%s=%s: %s contains Apache Kafka data, which this broker takes over: set "+
				"log.dirs to an empty directory", key, s.settings.String(key), s.settings.LogDirs()[0]),
				remedy.FollowMessage, remedy.DropKafkaData)
		}
	}
	switch {
	case s.storage.dirs.HasMetadata():
	case s.hasOthers:
		err = k.data.JoinCluster(s.clusterID)
	default:
		err = k.data.FoundAlone()
	}
	if err == nil {
		err = k.data.Open()
	}
	if err != nil {
		return err
	}
	s.restartTimeout()
	// Also with metadata: an interrupted start can have left it without these records.
	if s.firstRecords, err = k.data.Records(); err != nil || s.firstRecords != nil {
		return err
	}
	return k.stateSource.open(s)
}

// complete takes over Kafka's groups and transactions.
func (k *kafkaData) complete(ctx context.Context, cl *cluster) error {
	img := cl.raft.Image()
	// If another node is the active controller, its last decisions may not be here yet.
	for !k.data.Leads(img) {
		if err := cl.raft.WaitImage(ctx, img.Offset+1); err != nil {
			return fmt.Errorf("the partitions of Kafka's coordinators have no leader: %w", err)
		}
		img = cl.raft.Image()
	}
	if err := k.data.Complete(ctx, img, cl.storage.replicas); err != nil {
		return err
	}
	if err := k.data.ForgetMoved(img); err != nil {
		return err
	}
	if text := k.data.Describe(); text != "" {
		cl.log.Info(text)
	}
	cl.tasks.start(func() { k.data.LoadLogs(cl.ctx, cl.storage.replicas) })
	return nil
}

func (k *kafkaData) close() error { return k.data.Close() }

func (*kafkaData) traits() sourceTraits {
	return sourceTraits{isKafka: true, whyNoAside: startedOnKafka,
		whyNoResets: "this broker has taken over Apache Kafka's data and is not a test broker"}
}

func (k *kafkaData) apply(old, img *controller.Image, d *controller.Delta) { k.data.Apply(old, img, d) }

func (k *kafkaData) remoteLog(_ string, id partition.ID) remotelog.Part { return k.data.Part(id) }

func (k *kafkaData) counter(image func() *controller.Image) recordCounter {
	return func(topic string) (name string, all, here int64) {
		t := image().Topic(topic)
		if t == nil {
			return "", 0, 0
		}
		if all, here = k.data.CountRecords(t.ID); all > 0 {
			name = protocol.KafkaFilesSource
		}
		return name, all, here
	}
}
