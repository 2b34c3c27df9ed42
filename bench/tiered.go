package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	uploadWork = "produce 1 KiB with tiered storage"
)

// uploadTiered measures a producer whose records are uploaded.
func (s *suite) uploadTiered() error {
	return s.withFolderStores(func(brokers []*broker) error {
		return s.takeTurns(brokers, uploadWork, func(b *broker, run int) (result, error) {
			topic := fmt.Sprint("tiered-", run)
			r, err := s.fillStore(b, topic, s.bytes(2*gib))
			if err != nil {
				return nil, err
			}
			return r, deleteTopic(b, topic)
		})
	})
}

// withFolderStores calls work with brokers that keep their tiered records in a folder each: Kafka
// with LocalTieredStorage, the store of its own tests.
func (s *suite) withFolderStores(work func([]*broker) error) error {
	if earlierBinary != "" {
		return fmt.Errorf("%w: the earlier binary may need S3", errSkipped)
	}
	var brokers []*broker
	for _, name := range s.names {
		store, err := os.MkdirTemp(s.dir, "store-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(store)
		settings, err := tieredSettings(name, store)
		if err != nil {
			return err
		}
		b, err := s.startBroker(name, append(settings, promptUploads...)...)
		if err != nil {
			return err
		}
		defer s.discard(b)
		brokers = append(brokers, b)
	}
	return work(brokers)
}

// smallSegments is the setting of a topic whose uploads begin soon.
const smallSegments = "segment.bytes=67108864"

// promptUploads are the settings of a broker that moves records to tiered storage without delay.
var promptUploads = []string{
	"remote.log.storage.system.enable=true",
	"remote.log.manager.task.interval.ms=500",
	"log.retention.check.interval.ms=500",
}

// tieredSettings returns the settings of a broker that keeps tiered records in a folder.
func tieredSettings(name, folder string) ([]string, error) {
	settings := []string{
		"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
		"rsm.config.dir=" + folder,
	}
	if name != "kafka" {
		return settings, nil
	}
	jar, err := exec.Command("compat-tests/kafka/kafka.sh", "tiered-store").Output()
	if err != nil {
		return nil, fmt.Errorf("kafka.sh tiered-store: %w", err)
	}
	return append(settings,
		"log.initial.task.delay.ms=500",
		"remote.log.storage.manager.class.path="+strings.TrimSpace(string(jar)),
		"remote.log.metadata.manager.listener.name=PLAINTEXT",
		"rlmm.config.remote.log.metadata.topic.num.partitions=1",
		"rlmm.config.remote.log.metadata.topic.replication.factor=1",
		"rlmm.config.remote.log.metadata.topic.min.isr=1"), nil
}

// fillTopic writes records of 1 KiB to the six partitions of a new topic.
func (s *suite) fillTopic(b *broker, topic string, bytes int64, set ...string) (result, error) {
	if err := createTopic(b, topic, 6, append(set, smallSegments)...); err != nil {
		return nil, err
	}
	if err := awaitReady(b, topic, 6); err != nil {
		return nil, err
	}
	return s.produce(b, topic, bytes, 1024)
}

// fillStore writes records to a new topic, and waits until the logs no longer have them. The
// processor time in the result includes that wait.
func (s *suite) fillStore(b *broker, topic string, bytes int64) (result, error) {
	r, err := s.fillTopic(b, topic, bytes, "remote.storage.enable=true", "local.retention.ms=1000")
	if err != nil {
		return nil, err
	}
	m, err := beginMeasurement(b)
	if err != nil {
		return nil, err
	}
	if err := awaitEmptyLogs(b, topic, bytes/1024); err != nil {
		return nil, err
	}
	rest, err := m.throughput(bytes/1024, 1024)
	r["CPU s/GiB"] += rest["CPU s/GiB"]
	return r, err
}

// awaitEmptyLogs waits until local retention has deleted all records of the topic.
func awaitEmptyLogs(b system, topic string, records int64) error {
	client, err := kgo.NewClient(b.options()...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	for {
		starts, err := kadm.NewClient(client).ListLocalLogStartOffsets(ctx, topic)
		if err != nil {
			return fmt.Errorf("wait for the upload: %w", err)
		}
		deleted := int64(0)
		starts.Each(func(o kadm.ListedOffset) { deleted += o.Offset })
		if deleted == records {
			return nil
		}
		time.Sleep(200 * time.Millisecond) // the broker uploads
	}
}
