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
	tieredTopic = "tiered"
)

var tieredFigures = []figure{
	{work: tieredWork, name: "MB/s", ratio: 1.5, higherIsBetter: true},
	{work: tieredWork, name: "CPU s/GiB", ratio: 1},
}

// tieredPhase measures a consumer of records that lie only in tiered storage. Each broker keeps
// them in a folder: Kafka with LocalTieredStorage, the store of its own tests.
type tieredPhase struct{ *suite }

func (s tieredPhase) run() error {
	bytes := s.bytes(2 * gib)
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
		b, err := s.startBroker(name, settings...)
		if err != nil {
			return err
		}
		defer s.discard(b)
		if err := s.fillStore(b, bytes); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		brokers = append(brokers, b)
	}
	return s.takeTurns(brokers, tieredWork, func(b *broker, _ int) (result, error) {
		return s.consume(b, tieredTopic, bytes, 1024)
	})
}

// tieredSettings returns the settings of a broker that moves records to a folder without delay.
func tieredSettings(name, folder string) ([]string, error) {
	settings := []string{
		"remote.log.storage.system.enable=true",
		"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
		"rsm.config.dir=" + folder,
		"remote.log.manager.task.interval.ms=500",
		"log.retention.check.interval.ms=500",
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

// fillStore writes records to six partitions, and waits until the logs no longer have them.
func (s tieredPhase) fillStore(b *broker, bytes int64) error {
	err := createTopic(b, tieredTopic, 6, "remote.storage.enable=true", "local.retention.ms=1000",
		fmt.Sprint("segment.bytes=", 64*mib))
	if err != nil {
		return err
	}
	if err := awaitReady(b, tieredTopic, 6); err != nil {
		return err
	}
	if _, err := s.produce(b, tieredTopic, bytes, 1024); err != nil {
		return err
	}
	return awaitEmptyLogs(b, bytes/1024)
}

// awaitEmptyLogs waits until local retention has deleted all records of the topic.
func awaitEmptyLogs(b system, records int64) error {
	client, err := kgo.NewClient(b.options()...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	for {
		starts, err := kadm.NewClient(client).ListLocalLogStartOffsets(ctx, tieredTopic)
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
