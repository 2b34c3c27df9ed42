package main

import (
	"fmt"
	"math"
	"slices"
)

// row is a figure on the page. Its work and name are those of an entry in figures.
type row struct{ label, work, name, unit string }

// section is a table of the page.
type section struct {
	title  string
	phases []string // they measure the rows
	note   string
	rows   []row
}

// publishedPhases returns the phases whose figures are on the page.
func publishedPhases() []string {
	all := append(slices.Clone(headline.phases), testTimePhase, interfacesPhase)
	for _, s := range sections {
		all = append(all, s.phases...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

const ackGap = "longest gap between acks ms"

// headline is the first table of the page, which the README repeats and the chart shows.
var headline = section{"the first table", []string{"start", "throughput", "latency", "replication", "failover"}, "", []row{
	{"Start an empty broker", "start, empty", "ms", "ms"},
	{"Memory of an empty broker", "start, empty", "RSS MiB", "MiB"},
	{"Produce 1 KiB records", "produce 1 KiB", "MB/s", "MB/s"},
	{"CPU time to produce 1 KiB records", "produce 1 KiB", "CPU s/GiB", "s/GiB"},
	{"Produce latency at 1,000 records/s, p99", "1,000/s of 100 B", "ack p99 ms", "ms"},
	{"Produce with three replicas", "three replicas, produce 1 KiB", "MB/s", "MB/s"},
	{"Failover after a leader is killed", "kill -9 of a leader", ackGap, "ms"},
}}

var sections = []section{
	{"Kafka's perf tools", []string{"perftools"},
		"Kafka's Java tools `kafka-producer-perf-test.sh` and `kafka-consumer-perf-test.sh` run with their default " +
			"configs:\n700,000 records of 1,000 B to six partitions, with `--throughput -1`. Weir is restarted before " +
			"the replay, while\nKafka's JVM stays warm. Throughput is what the tools report, in MB of 10⁶ " +
			"bytes; they print MiB.", []row{
			{"Produce with the perf tool", perfProduceWork, "MB/s", "MB/s"},
			{"CPU time to produce with the perf tool", perfProduceWork, "CPU s/GiB", "s/GiB"},
			{"Replay with the perf tool", perfConsumeWork, "MB/s", "MB/s"},
			{"CPU time to serve that replay", perfConsumeWork, "CPU s/GiB", "s/GiB"},
		}},
	{"Throughput and CPU time", []string{"throughput", "tls", "uploads"}, "", []row{
		{"Produce 100 B records", "produce 100 B", "records/s", "records/s"},
		{"CPU time to produce 100 B records", "produce 100 B", "CPU s/GiB", "s/GiB"},
		{"Consume 1 KiB records", "consume 1 KiB", "MB/s", "MB/s"},
		{"CPU time to serve 1 KiB records", "consume 1 KiB", "CPU s/GiB", "s/GiB"},
		{"CPU time to serve 100 B records", "consume 100 B", "CPU s/GiB", "s/GiB"},
		{"Produce 1 KiB records with TLS", "TLS, produce 1 KiB", "MB/s", "MB/s"},
		{"Consume 1 KiB records with TLS", "TLS, consume 1 KiB", "MB/s", "MB/s"},
		{"Produce with tiered storage", uploadWork, "MB/s", "MB/s"},
		{"CPU time with tiered storage", uploadWork, "CPU s/GiB", "s/GiB"},
	}},
	{"Small batches", []string{"manyproducers", "manyconsumers", "flush"},
		"Everyday traffic has keyed records of 300 B and `linger.ms=5`: 5,000 records/s over 1,000 " +
			"partitions, or\n1,000 records/s over 12 partitions to each of 20 consumers. With `flush.messages=1`, four " +
			"producers send one record\nfor each partition in a request.", []row{
			{"CPU time with 1,000 partitions", manyProducersWork, steadyCPU, "µs/record"},
			{"End-to-end latency with 1,000 partitions, p50", manyProducersWork, steadyLatency, "ms"},
			{"CPU time with 20 consumers", manyConsumersWork, steadyCPU, "µs/record"},
			{"Produce with `flush.messages=1` to 200 partitions", flushWork, "records/s", "records/s"},
		}},
	{"Many small producers", []string{"smallproducers"},
		"200 idempotent producers each send 25 keyed records of 300 B a second to 12 partitions, so a request has one " +
			"record.\nThere are no consumers.", []row{
			{"CPU time with 200 producers", smallProducersWork, steadyCPU, "µs/record"},
		}},
	{"Backlogs", []string{"backlog"},
		"A backlog has 8 MiB in each of 48 partitions. The Java producer's default batch size is 16 KB. Weir is " +
			"restarted\nbefore each run, while Kafka's JVM stays warm. Twenty consumers read the backlog from the page " +
			"cache, or one reads it\nfrom the disk. They do not decode the records.", []row{
			{"CPU time for 1 KB batches after a restart", smallRestarted, "CPU s/GiB", "s/GiB"},
			{"CPU time for 16 KB batches after a restart", largeRestarted, "CPU s/GiB", "s/GiB"},
			{"Peak memory for 1 KB batches", smallRestarted, peakRSS, "MiB"},
			{"Read 1 KB batches from a cold cache", smallCold, "MB/s", "MB/s"},
			{"Read 16 KB batches from a cold cache", largeCold, "MB/s", "MB/s"},
			{"First Fetch of 16 KB batches from a cold cache", largeCold, firstFetch, "ms"},
		}},
	{"Compressed JSON", []string{"json"},
		"Batches have 100 records of about 450 B. Both brokers decompress them to validate the records.", jsonRows()},
	{"Latency", []string{"latency"},
		"At 1,000 records/s, records have 100 B and one partition; at 5,000, 1 KiB and six.", []row{
			{"End to end at 1,000 records/s, p50", "1,000/s of 100 B", "end-to-end p50 ms", "ms"},
			{"End to end at 1,000 records/s, p99", "1,000/s of 100 B", "end-to-end p99 ms", "ms"},
			{"Produce at 5,000 records/s, p99", "5,000/s of 1 KiB", "ack p99 ms", "ms"},
		}},
	{"Partitions, groups and transactions", []string{"partitions", "groups", "transactions"},
		"The partitions are empty. Weir creates a partition's files at " +
			"its first record, and opens its log on first use.\nThe transactions run one after another, so their " +
			"rate shows their latency.", []row{
			{"Create 1,000 partitions", "10,000 partitions", "1,000 created ms", "ms"},
			{"Restart with 10,000 partitions", "10,000 partitions", "start, clean ms", "ms"},
			{"The same after kill -9", "10,000 partitions", "start after kill -9 ms", "ms"},
			{"1,000 members join a classic group", "1,000 members, classic", "all join ms", "ms"},
			{"1,000 members join a KIP-848 group", "1,000 members, consumer", "all join ms", "ms"},
			{"Consume, transform, produce", "consume-transform-produce", "transactions/s", "transactions/s"},
		}},
	{"Three brokers", []string{"clusterstart", "idlekafka", "replication", "distant", "failover"},
		"Topics have replication factor 3 and `min.insync.replicas=2`. Failover is the longest " +
			"gap between a producer's\nacknowledgements. Kafka waits for the broker's session to time out, while Weir " +
			"checks a broker\nas soon as its connections close. Idle nodes have 100 partitions. With a round trip of " +
			"20 ms between the nodes, they use\nSASL_SSL, and Kafka has " +
			"[larger buffers and fetch sizes](../../bench/network_linux.go). Throughput is then that of 48 " +
			"producers\nto six partitions.", []row{
			{"Start an empty cluster", "three brokers start, empty", "ms", "ms"},
			{"CPU time of three idle nodes", bothIdle, idleCPU, "ms/s"},
			{"Memory of three idle nodes", bothIdle, "RSS MiB", "MiB"},
			{"CPU time of all three to produce", "three replicas, produce 1 KiB", "CPU s/GiB", "s/GiB"},
			{"Replicated produce latency, p50", "three replicas, 1,000/s of 100 B", "ack p50 ms", "ms"},
			{"Replicated produce latency, p99", "three replicas, 1,000/s of 100 B", "ack p99 ms", "ms"},
			{"Produce with nodes 20 ms apart", distantWork, "MB/s", "MB/s"},
			{"Failover after the controller is killed", "kill -9 of a leader that is the controller", ackGap, "ms"},
			{"Failover at a clean shutdown", "SIGTERM of a leader", ackGap, "ms"},
			{"New leader after a broker freezes", "SIGSTOP of a leader", "another leader ms", "ms"},
		}},
}

// sample summarizes the runs of one broker.
type sample struct{ median, lowest, highest float64 }

// newSample sorts values, which must not be empty.
func newSample(values []float64) sample {
	slices.Sort(values)
	n := len(values)
	return sample{(values[(n-1)/2] + values[n/2]) / 2, values[0], values[n-1]}
}

// measured is a row with the runs of both brokers.
type measured struct {
	row
	kafka, weir    sample
	higherIsBetter bool
}

// advantage returns how many times better Weir's median is than Kafka's.
func (m measured) advantage() float64 {
	if m.higherIsBetter {
		return m.weir.median / m.kafka.median
	}
	return m.kafka.median / m.weir.median
}

// isAhead reports whether each of Weir's runs was better than each of Kafka's.
func (m measured) isAhead() bool {
	if m.higherIsBetter {
		return m.weir.lowest > m.kafka.highest
	}
	return m.weir.highest < m.kafka.lowest
}

// mergePhases returns the phases of a table as one outcome. Figures of different commits or machines
// are not comparable, so it rejects a mixture.
func (s section) mergePhases(all []outcome) (outcome, error) {
	var merged outcome
	for n, phase := range s.phases {
		i := slices.IndexFunc(all, func(o outcome) bool { return o.Phase == phase })
		if i < 0 {
			return outcome{}, fmt.Errorf("the phase %s has no results: run make bench", phase)
		}
		o := all[i]
		if n == 0 {
			merged = o
			merged.Works = works{}
		}
		if o.Commit != merged.Commit || o.Machine != merged.Machine || o.Kafka != merged.Kafka {
			return outcome{}, fmt.Errorf("the phases %s and %s differ in commit, machine or version of "+
				"Kafka: run make bench", merged.Phase, phase)
		}
		for work, runs := range o.Works {
			merged.Works[work] = runs
		}
	}
	return merged, nil
}

// sample looks up one broker's runs of a row. A run that lacks the value is an error.
func (o outcome) sample(r row, broker string) (sample, error) {
	var values []float64
	for _, run := range o.Works[r.work][broker] {
		values = append(values, run.value(r.name))
	}
	if len(values) == 0 || slices.ContainsFunc(values, math.IsNaN) {
		return sample{}, fmt.Errorf("%s has no %q for %q: run make bench", broker, r.name, r.work)
	}
	return newSample(values), nil
}

// measure looks up the runs of rows.
func (o outcome) measure(rows []row) ([]measured, error) {
	var all []measured
	for _, r := range rows {
		m := measured{row: r, higherIsBetter: slices.ContainsFunc(figures, func(f figure) bool {
			return f.work == r.work && f.name == r.name && f.higherIsBetter
		})}
		var err error
		if m.kafka, err = o.sample(r, "kafka"); err != nil {
			return nil, err
		}
		if m.weir, err = o.sample(r, "weir"); err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	return all, nil
}
