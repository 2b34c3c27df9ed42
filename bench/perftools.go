package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
)

const (
	perfProduceWork = "kafka-producer-perf-test"
	perfConsumeWork = "kafka-consumer-perf-test"

	perfRecordSize = 1000
)

var perfToolFigures = []figure{
	{work: perfProduceWork, name: "MB/s", quantile: 0.5, higherIsBetter: true},
	{work: perfProduceWork, name: "CPU s/GiB", quantile: 0.5},
	{work: perfConsumeWork, name: "MB/s", quantile: 0.5, higherIsBetter: true},
	{work: perfConsumeWork, name: "CPU s/GiB", quantile: 0.5},
}

// The summaries of the tools. Each captures the number of records, and the records per second.
var (
	producerSummary = regexp.MustCompile(`(?m)^(\d+) records sent, ([\d.]+) records/sec .* 99\.9th\.$`)
	consumerSummary = regexp.MustCompile(`(?m)^\d(?:[^,\n]+, ){4}(\d+), ([\d.]+),`)
)

// perfTools measures Kafka's Java perf tools with their default configs. As in readBacklog, Weir is
// restarted before the replay.
func (s *suite) perfTools() error {
	records := s.count(700_000)
	return s.withBrokers(func(brokers []*broker) error {
		return s.takeTurns(brokers, perfConsumeWork, func(b *broker, run int) (result, error) {
			l := backlog{topic: fmt.Sprint("perf-", run), partitions: 6}
			if err := createTopic(b, l.topic, l.partitions); err != nil {
				return nil, err
			}
			if err := awaitReady(b, l.topic, l.partitions); err != nil {
				return nil, err
			}
			if err := pretouch(s.dir, int64(records)*perfRecordSize+s.bytes(gib)); err != nil {
				return nil, err
			}
			produced, err := runPerfTool(b, "ProducerPerformance", producerSummary, l.topic, records,
				"--record-size", strconv.Itoa(perfRecordSize), "--throughput", "-1")
			if err != nil {
				return nil, err
			}
			if run > 0 {
				s.addResult(perfProduceWork, b.name, produced)
			}
			if err := l.restartWeir(b); err != nil {
				return nil, err
			}
			consumed, err := runPerfTool(b, "ConsumerPerformance", consumerSummary, l.topic, records)
			if err != nil {
				return nil, err
			}
			return consumed, deleteTopic(b, l.topic)
		})
	})
}

// runPerfTool returns the broker's CPU time and the throughput that the tool reports, which excludes
// the start of its JVM.
func runPerfTool(
	b *broker, class string, summary *regexp.Regexp, topic string, records int, args ...string,
) (result, error) {
	cmd := exec.Command("compat-tests/kafka/kafka.sh", append([]string{"tool", "org.apache.kafka.tools." + class,
		"--bootstrap-server", b.addr(), "--topic", topic, "--num-records", strconv.Itoa(records)}, args...)...)
	// kafka.sh sets up the JVM for short commands. These are the compiler and collector of Kafka's scripts.
	cmd.Env = append(os.Environ(),
		"KAFKA_TOOL_OPTS=-XX:TieredStopAtLevel=4 -XX:-UseSerialGC -XX:+UseG1GC -XX:MaxGCPauseMillis=20")
	cmd.SysProcAttr = diesWithParent
	m, err := beginMeasurement(b)
	if err != nil {
		return nil, err
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", class, err, out)
	}
	// The tools exit with status 0 even if records fail or do not arrive.
	found := summary.FindSubmatch(out)
	if found == nil || string(found[1]) != strconv.Itoa(records) {
		return nil, fmt.Errorf("%s did not report %d records:\n%s", class, records, out)
	}
	rate, err := strconv.ParseFloat(string(found[2]), 64)
	if err != nil {
		return nil, err
	}
	r, err := m.throughput(int64(records), perfRecordSize)
	return result{"MB/s": rate * perfRecordSize / 1e6, "CPU s/GiB": r["CPU s/GiB"]}, err
}
