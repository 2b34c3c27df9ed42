package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The works of this file.
const (
	startOnKafka   = "Kafka's data: 1,000 topics, 10,000 partitions, 20 GiB"
	consumeInPlace = "Kafka's data: consume 1 KiB in place"
	exportWork     = "weir export of 1 GiB"
)

var kafkaDataFigures = []figure{
	{work: startOnKafka, name: "ready ms", limit: 2000},
	{work: consumeInPlace, name: "MB/s", ratio: 0.9, higherIsBetter: true},
	{work: consumeInPlace, name: "CPU s/GiB", ratio: 1},
	{work: exportWork, name: "MB/s", divisor: "cp MB/s", ratio: 0.8, higherIsBetter: true, weirOnly: true},
	{work: exportWork, name: "MB/s", divisor: "cp and sync MB/s", ratio: 0.8, higherIsBetter: true,
		weirOnly: true},
}

const (
	oldPartitions = 10 // of each topic
	oldTopic      = "consumed"
	oldBytes      = 2 * gib // in oldTopic
)

// kafkaData is the phase in which Weir starts on the directory of a stopped Kafka, and exports its
// own. The brokers cannot take turns, because each locks the directory and Kafka needs long to
// start. So Kafka starts only once.
func (s *suite) kafkaData() error {
	if err := s.measureOnKafkasData(); err != nil {
		return err
	}
	return s.measureExports()
}

func (s *suite) measureOnKafkasData() error {
	kafka, err := s.startBroker("kafka")
	if err != nil {
		return err
	}
	defer s.discard(kafka)
	if err := s.fillKafka(kafka); err != nil {
		return err
	}
	if err := kafka.stop(true); err != nil {
		return err
	}
	if slices.Contains(s.names, "weir") {
		weir := &broker{name: "weir", dir: kafka.dir, port: kafka.port}
		if err := errors.Join(s.measureAdoption(weir), weir.stop(false)); err != nil {
			return err
		}
	}
	if !slices.Contains(s.names, "kafka") {
		return nil
	}
	ms, err := timedStart(kafka, oldTopic, oldPartitions)
	if err != nil {
		return err
	}
	s.addResult(startOnKafka, kafka.name, result{"ready ms": ms})
	return s.consumeOld(kafka)
}

// fillKafka creates the topics, and writes records to all partitions.
func (s *suite) fillKafka(b *broker) error {
	topics := numberedNames("old-%03d", s.count(999))
	client, err := producer(b, "", kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	for some := range slices.Chunk(append(topics, oldTopic), 100) { // Kafka limits each request
		created, err := kadm.NewClient(client).CreateTopics(ctx, oldPartitions, 1, nil, some...)
		if err = errors.Join(err, created.Error()); err != nil {
			return fmt.Errorf("create topics: %w", err)
		}
	}
	if err := awaitReady(b, oldTopic, oldPartitions); err != nil {
		return err
	}
	const size = 64 << 10
	each := s.bytes(20*gib-oldBytes) / size / int64(len(topics))
	first := kgo.AbortingFirstErrPromise(client)
	// With the first record of each topic, the client gets the metadata of all topics at once.
	for _, records := range []int64{1, each} {
		for _, topic := range topics {
			for n := range records {
				r := &kgo.Record{Topic: topic, Partition: int32(n % oldPartitions), Value: payload[:size]}
				client.Produce(ctx, r, first.Promise())
			}
		}
	}
	if err := first.Err(); err != nil {
		return fmt.Errorf("produce: %w", err)
	}
	// The consumed records come last, so that they are in the page cache.
	_, err = s.produce(b, oldTopic, s.bytes(oldBytes), 1024)
	return err
}

// measureAdoption measures first starts, and then consumers while the records stay in Kafka's
// files.
func (s *suite) measureAdoption(b *broker) error {
	for range s.runs {
		ms, err := timedStart(b, oldTopic, oldPartitions)
		err = errors.Join(err, b.stop(false), os.RemoveAll(filepath.Join(b.dir, "data", "__cluster_metadata-9")))
		if err != nil {
			return err
		}
		s.addResult(startOnKafka, b.name, result{"ready ms": ms})
	}
	b.settings = []string{"kafka.data.copy=false"}
	if _, err := timedStart(b, oldTopic, oldPartitions); err != nil {
		return err
	}
	return s.consumeOld(b)
}

func (s *suite) consumeOld(b *broker) error {
	return s.takeTurns([]*broker{b}, consumeInPlace, func(b *broker, _ int) (result, error) {
		return s.consume(b, oldTopic, s.bytes(oldBytes), 1024)
	})
}

// measureExports compares weir export with cp. An export is on the disk when the command ends, and
// a copy only after sync.
func (s *suite) measureExports() error {
	if !slices.Contains(s.names, "weir") {
		return nil
	}
	b, err := s.startBroker("weir")
	if err != nil {
		return err
	}
	defer s.discard(b)
	if err := createTopic(b, "exported", 6); err != nil {
		return err
	}
	bytes := s.bytes(gib)
	if _, err := s.produce(b, "exported", bytes, 1024); err != nil {
		return err
	}
	if err := b.stop(true); err != nil {
		return err
	}
	from, to := filepath.Join(b.dir, "data"), filepath.Join(b.dir, "copy")
	megabytes := float64(bytes) / 1e6
	return s.takeTurns([]*broker{b}, exportWork, func(*broker, int) (result, error) {
		copied, err := timeCommands(to, bytes, []string{"cp", "-r", "--reflink=never", from, to},
			[]string{"sync", "--file-system", to})
		if err != nil {
			return nil, err
		}
		exported, err := timeCommands(to, bytes, []string{"bin/weir", "export", to, "--set", "log.dirs=" + from})
		if err != nil {
			return nil, err
		}
		return result{
			"MB/s":             megabytes / exported[0],
			"cp MB/s":          megabytes / copied[0],
			"cp and sync MB/s": megabytes / copied[1],
		}, nil
	})
}

// timeCommands runs commands that write so many bytes into a new directory, which it removes
// afterwards. It returns the seconds from the beginning to the end of each command.
func timeCommands(dir string, bytes int64, commands ...[]string) (seconds []float64, err error) {
	if err := pretouch(filepath.Dir(dir), bytes); err != nil {
		return nil, err
	}
	begin := time.Now()
	for _, args := range commands {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("%s: %w\n%s", args[0], err, out)
		}
		seconds = append(seconds, time.Since(begin).Seconds())
	}
	return seconds, os.RemoveAll(dir)
}
