package main

import "slices"

// topic is a section of the report.
type topic struct {
	title   string
	figures []figure
}

// topics lists the figures that are stored: those of the page, and those for memory limits and for
// growth.
var topics = []topic{
	{"Records", []figure{
		{work: "produce 1 KiB", name: "CPU s/GiB", ratio: 0.42},
		{work: "produce 1 KiB", name: "MB/s", ratio: 1.5, higherIsBetter: true},
		{work: "produce 100 B", name: "CPU s/GiB", ratio: 0.35},
		{work: "produce 100 B", name: "records/s", ratio: 1.3, higherIsBetter: true},
		{work: "consume 1 KiB", name: "CPU s/GiB", ratio: 0.4},
		{work: "consume 1 KiB", name: "MB/s", ratio: 1.15, higherIsBetter: true},
		{work: "consume 100 B", name: "CPU s/GiB", ratio: 0.45},
		{work: "TLS, produce 1 KiB", name: "MB/s", higherIsBetter: true},
		{work: "TLS, consume 1 KiB", name: "MB/s", higherIsBetter: true},
		{work: uploadWork, name: "MB/s", quantile: 0.5, ratio: 1, higherIsBetter: true},
		{work: uploadWork, name: "CPU s/GiB", quantile: 0.5, ratio: 1},
	}},
	{"Kafka's perf tools", perfToolFigures},
	{"Latency", []figure{
		{work: "1,000/s of 100 B", name: "end-to-end p50 ms", ratio: 0.6},
		{work: "1,000/s of 100 B", name: "ack p99 ms", ratio: 0.4},
		{work: "1,000/s of 100 B", name: "end-to-end p99 ms", ratio: 0.4},
		{work: "5,000/s of 1 KiB", name: "ack p99 ms", ratio: 0.4},
	}},
	{"Everyday traffic", slices.Concat(steadyFigures, smallBatchFigures, jsonFigures())},
	{"Backlogs", backlogFigures},
	{"Start and memory", []figure{
		{work: "start, empty", name: "ms", ratio: 0.02},
		{work: "start, empty", name: "RSS MiB", limit: 25},
		{work: "10,000 partitions", name: "1,000 created ms", ratio: 0.1},
		{work: "10,000 partitions", name: "start, clean ms", ratio: 0.1},
		{work: "10,000 partitions", name: "start after kill -9 ms", ratio: 0.05},
	}},
	{"Groups and transactions", []figure{
		{work: "1,000 members, classic", name: "all join ms", ratio: 0.7},
		{work: "1,000 members, consumer", name: "all join ms", ratio: 0.7},
		{work: "consume-transform-produce", name: "transactions/s", ratio: 1.5, higherIsBetter: true},
	}},
	{"Clusters", []figure{
		{work: "three replicas, produce 1 KiB", name: "MB/s", ratio: 3, higherIsBetter: true},
		{work: "three replicas, produce 1 KiB", name: "CPU s/GiB", ratio: 0.33},
		{work: "three replicas, 1,000/s of 100 B", name: "ack p50 ms", ratio: 0.6},
		{work: "three replicas, 1,000/s of 100 B", name: "ack p99 ms", limit: 1.5},
		{work: distantWork, name: "MB/s", quantile: 0.5, higherIsBetter: true},
		{work: "kill -9 of a leader", name: ackGap, quantile: 0.5, ratio: 0.02},
		{work: "kill -9 of a leader that is the controller", name: ackGap, quantile: 1, ratio: 0.125},
		{work: "SIGTERM of a leader", name: ackGap, quantile: 0.5, ratio: 0.2},
		{work: "SIGSTOP of a leader", name: "another leader ms", quantile: 0.5, ratio: 0.4},
		{work: "three brokers start, empty", name: "ms", ratio: 0.1},
		{work: bothIdle, name: idleCPU, quantile: 0.5},
		{work: bothIdle, name: "RSS MiB", quantile: 0.5},
	}},
	{"Ten times the usual work", largeFigures},
	{"Limits of memory and descriptors", limitFigures},
}

// figures has the figures of all topics.
var figures = slices.Concat(figuresByTopic()...)

func figuresByTopic() (all [][]figure) {
	for _, t := range topics {
		all = append(all, t.figures)
	}
	return all
}
