package metrics

import (
	"strconv"
)

// requestLimits are the upper bounds of the buckets of weir_request_seconds, in microseconds. They
// must be upper bounds in a histogram, too.
var requestLimits = []float64{128, 256, 512, 1 << 10, 1 << 11, 1 << 12, 1 << 13, 1 << 14, 1 << 15,
	1 << 16, 1 << 17, 1 << 18, 1 << 19, 1 << 20, 1 << 22, 1 << 24}

// weirFamilies are Weir's metrics. Names end with the unit, as Prometheus recommends.
var weirFamilies = [][]Family{{
	{"weir_info", "gauge", "cluster, node",
		"Always 1. The labels are the ids of the cluster and of the node.",
		func(p *page, s *Snapshot) {
			p.writeValue(labels("cluster", s.Image.ClusterID, "node", strconv.Itoa(int(s.NodeID))), 1)
		}},
	{"weir_ready", "gauge", "",
		"1 if clients can produce to this broker, as /readyz reports.",
		func(p *page, s *Snapshot) { p.writeValue("", boolValue(s.Ready)) }},
	{"weir_request_seconds", "histogram", "request",
		"Request latency, from arrival to the end of the response. For Fetch and Produce it includes " +
			"the wait for records and for followers.",
		writeRequests},
	{"weir_connections", "gauge", "listener",
		"Open connections of clients and of other brokers.",
		func(p *page, s *Snapshot) {
			for _, l := range s.Listeners {
				p.writeValue(labels("listener", l.Name), float64(l.Open))
			}
		}},
	{"weir_certificate_expiry_timestamp_seconds", "gauge", "listener",
		"When the first certificate in the listener's key store expires, in seconds since 1970.",
		func(p *page, s *Snapshot) {
			for _, c := range s.Certificates {
				p.writeValue(labels("listener", c.Listener), float64(c.Expires.Unix()))
			}
		}},
	{"weir_connections_accepted_total", "counter", "listener",
		"Connections that the broker has accepted.",
		func(p *page, s *Snapshot) {
			for _, l := range s.Listeners {
				p.writeValue(labels("listener", l.Name), float64(l.Accepted))
			}
		}},
	{"weir_throttle_seconds_total", "counter", "quota",
		"Time that clients had to wait because of a quota: produce, fetch, request or " +
			"connection.",
		func(p *page, s *Snapshot) {
			for _, t := range s.Throttled {
				p.writeValue(labels("quota", t.Quota), t.Seconds)
			}
		}},
	{"weir_spans_exported_total", "counter", "",
		"Spans of requests that the OpenTelemetry collector accepted.",
		spanCount(func(n *Spans) int64 { return n.Exported })},
	{"weir_spans_dropped_total", "counter", "",
		"Spans of requests that were lost because the OpenTelemetry collector was down or slow, or " +
			"rejected them.",
		spanCount(func(n *Spans) int64 { return n.Dropped })},
	{"weir_log_dir_online", "gauge", "dir",
		"1 if the log directory works, 0 if it is offline.",
		func(p *page, s *Snapshot) {
			for _, d := range s.Dirs {
				p.writeValue(labels("dir", d.Path), boolValue(d.Online))
			}
		}},
	{"weir_log_dir_total_bytes", "gauge", "dir",
		"Size of the file system of the log directory.",
		func(p *page, s *Snapshot) {
			for _, d := range s.Dirs {
				if d.Total >= 0 {
					p.writeValue(labels("dir", d.Path), float64(d.Total))
				}
			}
		}},
	{"weir_log_dir_stray_bytes", "gauge", "dir",
		"Size of the stray logs, which the metadata does not know. They stay " +
			"until you remove them.",
		func(p *page, s *Snapshot) {
			for _, d := range s.Dirs {
				if d.Stray >= 0 {
					p.writeValue(labels("dir", d.Path), float64(d.Stray))
				}
			}
		}},
	{"weir_log_dir_free_bytes", "gauge", "dir",
		"Bytes that can still be written to the log directory.",
		func(p *page, s *Snapshot) {
			for _, d := range s.Dirs {
				if d.Free >= 0 {
					p.writeValue(labels("dir", d.Path), float64(d.Free))
				}
			}
		}},
}, memoryFamilies, budgetFamilies, weirHealth, weirTopics, weirPartitions, weirRepairs, weirCluster, weirLostData,
	weirGroups, weirFindings, weirClients}

func spanCount(count func(n *Spans) int64) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) {
		if s.Spans != nil {
			p.writeValue("", float64(count(s.Spans)))
		}
	}
}

// writeRequests writes the histogram weir_request_seconds.
func writeRequests(p *page, s *Snapshot) {
	for i := range s.sinceStart {
		t := &s.sinceStart[i]
		if t.name == "Fetch" {
			continue // the sum of FetchConsumer and FetchFollower
		}
		l := labels("request", t.name)
		for _, us := range requestLimits {
			limit := `le="` + strconv.FormatFloat(us/1e6, 'g', -1, 64) + `"`
			p.writeLine("_bucket", l, limit, float64(t.countBelow(us)))
		}
		p.writeLine("_bucket", l, `le="+Inf"`, float64(t.count))
		p.writeLine("_sum", l, "", float64(t.micros)/1e6)
		p.writeLine("_count", l, "", float64(t.count))
	}
}

// perTopic writes a counter of each topic.
func perTopic(counter int) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) {
		for i := range s.Topics {
			p.writeValue(labels("topic", s.Topics[i].Name), float64(s.Topics[i].Totals[counter]))
		}
	}
}

var weirTopics = []Family{
	{"weir_topic_records_in_total", "counter", "topic",
		"Records that producers wrote.",
		perTopic(MessagesIn)},
	{"weir_topic_in_bytes_total", "counter", "topic",
		"Bytes of record batches that producers wrote, compressed as they are stored.",
		perTopic(BytesIn)},
	{"weir_topic_out_bytes_total", "counter", "topic",
		"Bytes of record batches that consumers read.",
		perTopic(BytesOut)},
	{"weir_topic_replication_in_bytes_total", "counter", "topic",
		"Bytes that this broker replicated from leaders.",
		perTopic(ReplicationBytesIn)},
	{"weir_topic_replication_out_bytes_total", "counter", "topic",
		"Bytes that followers replicated from this broker.",
		perTopic(ReplicationBytesOut)},
	{"weir_topic_produce_failures_total", "counter", "topic",
		"Partitions in Produce requests that failed.",
		perTopic(FailedProduceRequests)},
	{"weir_topic_fetch_failures_total", "counter", "topic",
		"Partitions in Fetch requests that failed.",
		perTopic(FailedFetchRequests)},
}

// perReplica writes a value of each replica. It leaves out negative values, which stand for unknown
// ones.
func perReplica(value func(r *Replica) int64) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) {
		for i := range s.Replicas {
			if v := value(&s.Replicas[i]); v >= 0 {
				p.writeValue(s.Replicas[i].labels, float64(v))
			}
		}
	}
}

// perLedPartition writes a value of each partition that this broker leads.
func perLedPartition(value func(r *Replica) float64) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) {
		for _, r := range s.led {
			p.writeValue(r.labels, value(r))
		}
	}
}

// singleValue writes a single value.
func singleValue(value func(s *Snapshot) float64) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) { p.writeValue("", value(s)) }
}

var weirPartitions = []Family{
	{"weir_partition_size_bytes", "gauge", "topic, partition",
		"Size of the log on this broker.",
		perReplica(func(r *Replica) int64 { return r.Size })},
	{"weir_partition_start_offset", "gauge", "topic, partition",
		"The log start offset on this broker.",
		perReplica(func(r *Replica) int64 { return r.Start })},
	{"weir_partition_end_offset", "gauge", "topic, partition",
		"The log end offset on this broker.",
		perReplica(func(r *Replica) int64 { return r.End })},
	{"weir_tombstones_held_back", "gauge", "topic, partition",
		"Tombstones and transaction markers that are older than delete.retention.ms, but stay " +
			"because another replica is offline or has not compacted its log that far. " +
			"Partitions without any are omitted.",
		func(p *page, s *Snapshot) {
			for i := range s.Replicas {
				if r := &s.Replicas[i]; r.HeldBack > 0 {
					p.writeValue(r.labels, float64(r.HeldBack))
				}
			}
		}},
	{"weir_partition_replicas", "gauge", "topic, partition",
		"Replicas of a partition. Its leader reports it.",
		perLedPartition(func(r *Replica) float64 { return float64(len(r.Meta.Replicas)) })},
	{"weir_partition_in_sync_replicas", "gauge", "topic, partition",
		"In-sync replicas of a partition. Its leader reports it.",
		perLedPartition(func(r *Replica) float64 { return float64(len(r.Meta.ISR)) })},
	{"weir_partitions", "gauge", "",
		"Partitions with a replica on this broker.",
		singleValue(func(s *Snapshot) float64 { return float64(len(s.Replicas)) })},
	{"weir_partitions_led", "gauge", "",
		"Partitions that this broker leads.",
		singleValue(func(s *Snapshot) float64 { return float64(len(s.led)) })},
	{"weir_partitions_under_replicated", "gauge", "",
		"Under-replicated partitions that this broker leads.",
		singleValue(func(s *Snapshot) float64 { return s.countLed((*Replica).underReplicated) })},
	{"weir_partitions_under_min_isr", "gauge", "",
		"Partitions that this broker leads and that reject producers with acks=all, because too few " +
			"replicas are in sync (min.insync.replicas).",
		singleValue(func(s *Snapshot) float64 {
			return s.countLed(func(r *Replica) bool { return len(r.Meta.ISR) < r.minISR() })
		})},
	{"weir_isr_shrinks_total", "counter", "",
		"ISR shrinks in partitions that this broker leads.",
		singleValue(func(s *Snapshot) float64 { return float64(s.Changes.shrinks.Load()) })},
	{"weir_isr_expands_total", "counter", "",
		"ISR expansions in partitions that this broker leads.",
		singleValue(func(s *Snapshot) float64 { return float64(s.Changes.expands.Load()) })},
}

// onActiveController writes a value that only the active controller reports, so that a sum over all
// nodes is correct.
func onActiveController(value func(s *Snapshot) float64) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) {
		if s.Leader == s.NodeID {
			p.writeValue("", value(s))
		}
	}
}

var weirCluster = []Family{
	{"weir_controller_active", "gauge", "",
		"1 on the node that is the active controller, 0 on others.",
		singleValue(func(s *Snapshot) float64 { return boolValue(s.Leader == s.NodeID) })},
	{"weir_metadata_offset", "gauge", "",
		"The offset of the newest metadata that this node has applied.",
		singleValue(func(s *Snapshot) float64 { return float64(s.Image.Offset) })},
	{"weir_cluster_brokers", "gauge", "",
		"Brokers that serve clients. The active controller reports it.",
		onActiveController(func(s *Snapshot) float64 {
			n, _ := s.countBrokers()
			return n
		})},
	{"weir_cluster_brokers_fenced", "gauge", "",
		"Registered brokers that are offline or starting. The active controller reports it.",
		onActiveController(func(s *Snapshot) float64 {
			_, n := s.countBrokers()
			return n
		})},
	{"weir_cluster_topics", "gauge", "",
		"Topics of the cluster. The active controller reports it.",
		onActiveController(func(s *Snapshot) float64 { return float64(s.Image.NumTopics()) })},
	{"weir_cluster_partitions", "gauge", "",
		"Partitions of the cluster. The active controller reports it.",
		onActiveController(func(s *Snapshot) float64 {
			return float64(s.Image.NumPartitions())
		})},
	{"weir_cluster_partitions_offline", "gauge", "",
		"Partitions without a leader. The active controller reports it.",
		onActiveController((*Snapshot).countLeaderless)},
	{"weir_cluster_repairs_waiting", "gauge", "reason",
		"Partitions whose replicas should be rebuilt or moved, but wait: paused, disk_space, no_broker or no_leader. " +
			"The active controller reports it.",
		func(p *page, s *Snapshot) {
			if w := s.WaitingRepairs; s.Leader == s.NodeID {
				p.writeValue(labels("reason", "paused"), float64(w.Paused))
				p.writeValue(labels("reason", "disk_space"), float64(w.DiskSpace))
				p.writeValue(labels("reason", "no_broker"), float64(w.NoBroker))
				p.writeValue(labels("reason", "no_leader"), float64(w.NoLeader))
			}
		}},
	{"weir_cluster_leader_elections_total", "counter", "",
		"Leader elections. The active controller counts them.",
		singleValue(func(s *Snapshot) float64 { return float64(s.Changes.elections.Load()) })},
	{"weir_cluster_unclean_elections_total", "counter", "",
		"Unclean leader elections, which can lose records. The active controller counts them.",
		singleValue(func(s *Snapshot) float64 {
			return float64(s.Changes.uncleanLeader.Load())
		})},
}

// perGroupOffset writes a value of each committed offset. It leaves out negative values, which
// stand for unknown ones.
func perGroupOffset(label string, value func(offset *Offset) int64) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) {
		for i := range s.Groups {
			p.writeOffsets(labels(label, s.Groups[i].ID), s.Groups[i].Offsets, value)
		}
	}
}

// writeOffsets leaves out negative values, which are unknown.
func (p *page) writeOffsets(group string, offsets []Offset, value func(*Offset) int64) {
	for i := range offsets {
		if v := value(&offsets[i]); v >= 0 {
			partition := strconv.Itoa(int(offsets[i].Partition))
			p.writeLine("", group, `topic="`+offsets[i].Topic+`",partition="`+partition+`"`, float64(v))
		}
	}
}

var weirGroups = []Family{
	{"weir_groups", "gauge", "state",
		"Groups that this broker coordinates.",
		func(p *page, s *Snapshot) {
			names, count := s.countStates()
			for _, name := range names {
				p.writeValue(labels("state", name), float64(count[name]))
			}
		}},
	{"weir_group_members", "gauge", "group, type",
		"Members of a group. The type is classic, consumer, share or streams.",
		func(p *page, s *Snapshot) {
			for _, g := range s.Groups {
				p.writeValue(labels("group", g.ID, "type", g.Type), float64(g.Members))
			}
		}},
	{"weir_group_committed_offset", "gauge", "group, topic, partition",
		"The offset that a group has committed.",
		perGroupOffset("group", func(o *Offset) int64 { return o.Committed })},
	{"weir_group_lag", "gauge", "group, topic, partition",
		"Consumer lag of a group in a partition, in offsets. Absent if the partition has no committed offset, or one beyond its end.",
		perGroupOffset("group", func(o *Offset) int64 { return min(o.lag(), o.End-o.Committed) })},
	{"weir_group_uncommitted_records", "gauge", "group, topic, partition",
		"Offsets in a partition of a group's topics for which it has committed none. Add it to the lag for an upper bound.",
		func(p *page, s *Snapshot) {
			for i := range s.Groups {
				p.writeOffsets(labels("group", s.Groups[i].ID), s.Groups[i].Uncommitted, (*Offset).lag)
			}
		}},
}
