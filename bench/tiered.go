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
	tieredWork  = "consume 1 KiB from tiered storage"
	uploadWork  = "produce 1 KiB with tiered storage"
	s3Work      = "consume 1 KiB from S3"
	tieredTopic = "tiered"
)

var tieredFigures = []figure{
	{work: tieredWork, name: "MB/s", quantile: 0.5, ratio: 1.5, higherIsBetter: true},
	{work: tieredWork, name: "CPU s/GiB", quantile: 0.5, ratio: 1},
	{work: s3Work, name: "MB/s", quantile: 0.5, higherIsBetter: true, weirOnly: true},
	{work: s3Work, name: "CPU s/GiB", quantile: 0.5, weirOnly: true},
	{work: uploadWork, name: "MB/s", quantile: 0.5, ratio: 1, higherIsBetter: true},
	{work: uploadWork, name: "MB/s", divisor: "MB/s without", quantile: 0.5, higherIsBetter: true},
	{work: uploadWork, name: "CPU s/GiB", quantile: 0.5, ratio: 1},
	{work: uploadWork, name: "CPU s/GiB", divisor: "CPU s/GiB without", quantile: 0.5},
}

// readTieredFolder measures a consumer of records that lie only in tiered storage.
func (s *suite) readTieredFolder() error {
	return s.withFolderStores(func(brokers []*broker) error {
		return s.readStores(brokers, tieredWork, s.bytes(10*gib))
	})
}

// readTieredS3 is readTieredFolder with an S3 server. Kafka has no plug-in for S3 of its own.
func (s *suite) readTieredS3() error {
	if earlierBinary != "" {
		return fmt.Errorf("%w: the logs of an earlier binary may never become empty", errSkipped)
	}
	server, err := startS3Server(s.dir)
	if err != nil {
		return err
	}
	defer s.discard(server)
	var brokers []*broker
	for _, name := range s.names {
		if name == "kafka" {
			continue
		}
		b, err := s.startBroker(name, append(s3Settings(server.addr()), promptUploads...)...)
		if err != nil {
			return err
		}
		defer s.discard(b)
		brokers = append(brokers, b)
	}
	return s.readStores(brokers, s3Work, s.bytes(2*gib))
}

// readStores fills the store of each broker, and measures a consumer of the records.
func (s *suite) readStores(brokers []*broker, work string, bytes int64) error {
	for _, b := range brokers {
		if _, err := s.fillStore(b, tieredTopic, bytes); err != nil {
			return fmt.Errorf("%s: %w", b.name, err)
		}
	}
	few := *s
	few.runs = min(s.runs, 3) // Kafka needs more than a minute for each
	return few.takeTurns(brokers, work, func(b *broker, run int) (result, error) {
		if run == 0 {
			return s.consume(b, tieredTopic, bytes/10, 1024)
		}
		return s.consume(b, tieredTopic, bytes, 1024)
	})
}

// uploadTiered compares a producer whose records are uploaded with a producer to an ordinary topic.
func (s *suite) uploadTiered() error {
	bytes := s.bytes(2 * gib)
	return s.withFolderStores(func(brokers []*broker) error {
		return s.takeTurns(brokers, uploadWork, func(b *broker, run int) (result, error) {
			plain := fmt.Sprint("plain-", run)
			tiered := fmt.Sprint("tiered-", run)
			without, err := s.fillTopic(b, plain, bytes)
			if err != nil {
				return nil, err
			}
			if err := deleteTopic(b, plain); err != nil {
				return nil, err
			}
			r, err := s.fillStore(b, tiered, bytes)
			if err != nil {
				return nil, err
			}
			r["MB/s without"] = without["MB/s"]
			r["CPU s/GiB without"] = without["CPU s/GiB"]
			return r, deleteTopic(b, tiered)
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
