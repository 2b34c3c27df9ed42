package metrics

import (
	"strconv"
)

// kafkaFamilies has the metrics with Kafka's names: those that Prometheus' JMX exporter gives to
// Kafka's metrics, and those of kafka_exporter. They make dashboards for Kafka work with Weir.
// Kafka's documentation explains them.
var kafkaFamilies = [][]Family{kafkaTopics, kafkaRemote, kafkaRequests, kafkaReplicas, kafkaController,
	kafkaExporter, kafkaProcess}

// perTopicAndTotal writes a counter for each topic, and the sum of all topics without a label.
func perTopicAndTotal(counter int) func(p *page, s *Snapshot) {
	each := perTopic(counter)
	return func(p *page, s *Snapshot) {
		p.writeValue("", float64(s.total[counter]))
		each(p, s)
	}
}

// topicTotal writes only the sum of a counter over all topics, because Kafka has no value for each
// topic.
func topicTotal(counter int) func(p *page, s *Snapshot) {
	return singleValue(func(s *Snapshot) float64 { return float64(s.total[counter]) })
}

// writeSummary writes the number of durations since the start, and the quantiles of recent ones in
// milliseconds.
func (p *page) writeSummary(labels string, sinceStart int64, recent *requestTimes) {
	p.writeLine("_count", labels, "", float64(sinceStart))
	if recent.count == 0 {
		return
	}
	for _, q := range [...]string{"0.50", "0.75", "0.95", "0.98", "0.99", "0.999"} {
		share, _ := strconv.ParseFloat(q, 64)
		p.writeLine("", labels, `quantile="`+q+`"`, recent.quantile(share)/1000)
	}
}

var kafkaTopics = []Family{
	{"kafka_server_brokertopicmetrics_messagesin_total", "counter", "topic",
		"Records that producers wrote.",
		perTopicAndTotal(MessagesIn)},
	{"kafka_server_brokertopicmetrics_bytesin_total", "counter", "topic",
		"Bytes that producers wrote.",
		perTopicAndTotal(BytesIn)},
	{"kafka_server_brokertopicmetrics_bytesout_total", "counter", "topic",
		"Bytes that consumers read.",
		perTopicAndTotal(BytesOut)},
	{"kafka_server_brokertopicmetrics_bytesrejected_total", "counter", "topic",
		"Bytes that producers sent and the broker rejected.",
		perTopicAndTotal(BytesRejected)},
	{"kafka_server_brokertopicmetrics_totalproducerequests_total", "counter", "topic",
		"Partitions in Produce requests.",
		perTopicAndTotal(ProduceRequests)},
	{"kafka_server_brokertopicmetrics_failedproducerequests_total", "counter", "topic",
		"Partitions in Produce requests that failed.",
		perTopicAndTotal(FailedProduceRequests)},
	{"kafka_server_brokertopicmetrics_totalfetchrequests_total", "counter", "topic",
		"Partitions that Fetch requests have read. A fetch session skips idle partitions.",
		perTopicAndTotal(FetchRequests)},
	{"kafka_server_brokertopicmetrics_failedfetchrequests_total", "counter", "topic",
		"Partitions in Fetch requests that failed.",
		perTopicAndTotal(FailedFetchRequests)},
	{"kafka_server_brokertopicmetrics_replicationbytesin_total", "counter", "",
		"Bytes that this broker replicated from leaders.",
		topicTotal(ReplicationBytesIn)},
	{"kafka_server_brokertopicmetrics_replicationbytesout_total", "counter", "",
		"Bytes that followers replicated from this broker.",
		topicTotal(ReplicationBytesOut)},
}

var kafkaRequests = []Family{
	{"kafka_network_requestmetrics_requests_total", "counter", "request",
		"Completed requests.",
		func(p *page, s *Snapshot) {
			for i := range s.sinceStart {
				p.writeValue(labels("request", s.sinceStart[i].name), float64(s.sinceStart[i].count))
			}
		}},
	{"kafka_network_requestmetrics_totaltimems", "summary", "request, quantile",
		"Request latency in milliseconds, over the last minutes.",
		func(p *page, s *Snapshot) {
			for i := range s.lastMinutes {
				t := &s.lastMinutes[i]
				p.writeSummary(labels("request", t.name), s.sinceStart[i].count, t)
			}
		}},
	{"kafka_server_socket_server_metrics_connection_count", "gauge", "listener, networkProcessor",
		"Open connections.",
		func(p *page, s *Snapshot) {
			for _, l := range s.Listeners {
				p.writeValue(labels("listener", l.Name, "networkProcessor", "0"), float64(l.Open))
			}
		}},
	{"kafka_server_fetchsessioncache_numincrementalfetchsessions", "gauge", "",
		"Fetch sessions of consumers and followers.",
		singleValue(func(s *Snapshot) float64 { return float64(s.FetchSessions) })},
	{"kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent", "gauge", "",
		"Share of CPU time that the broker has not used since the last scrape, from 0 to 1. " +
			"Weir has no thread pool.",
		singleValue(func(s *Snapshot) float64 { return s.idle })},
	{"kafka_network_socketserver_networkprocessoravgidle_percent", "gauge", "",
		"The same value as " +
			"kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent.",
		singleValue(func(s *Snapshot) float64 { return s.idle })},
}

var kafkaReplicas = []Family{
	{"kafka_server_replicamanager_partitioncount", "gauge", "",
		"Partitions with a replica on this broker.",
		singleValue(func(s *Snapshot) float64 { return float64(len(s.Replicas)) })},
	{"kafka_server_replicamanager_leadercount", "gauge", "",
		"Partitions that this broker leads.",
		singleValue(func(s *Snapshot) float64 { return float64(len(s.led)) })},
	{"kafka_server_replicamanager_underreplicatedpartitions", "gauge", "",
		"Under-replicated partitions that this broker leads.",
		singleValue(func(s *Snapshot) float64 { return s.countLed((*Replica).underReplicated) })},
	{"kafka_server_replicamanager_underminisrpartitioncount", "gauge", "",
		"Partitions that this broker leads and that have fewer replicas in sync than " +
			"min.insync.replicas.",
		singleValue(func(s *Snapshot) float64 {
			return s.countLed(func(r *Replica) bool { return len(r.Meta.ISR) < r.minISR() })
		})},
	{"kafka_server_replicamanager_atminisrpartitioncount", "gauge", "",
		"Partitions that this broker leads and that have exactly min.insync.replicas " +
			"replicas in sync.",
		singleValue(func(s *Snapshot) float64 {
			return s.countLed(func(r *Replica) bool { return len(r.Meta.ISR) == r.minISR() })
		})},
	{"kafka_server_replicamanager_offlinereplicacount", "gauge", "",
		"Replicas in offline log directories.",
		singleValue(func(s *Snapshot) (n float64) {
			for i := range s.Replicas {
				n += boolValue(s.Replicas[i].Offline)
			}
			return n
		})},
	{"kafka_log_logmanager_offlinelogdirectorycount", "gauge", "",
		"Log directories that are offline.",
		singleValue(func(s *Snapshot) (n float64) {
			for _, d := range s.Dirs {
				n += boolValue(!d.Online)
			}
			return n
		})},
	{"kafka_server_replicamanager_reassigningpartitions", "gauge", "",
		"Partitions that this broker leads and that are being reassigned.",
		singleValue(countReassigning)},
	{"kafka_server_replicamanager_isrshrinks_total", "counter", "",
		"ISR shrinks in partitions that this broker leads.",
		singleValue(func(s *Snapshot) float64 { return float64(s.Changes.shrinks.Load()) })},
	{"kafka_server_replicamanager_isrexpands_total", "counter", "",
		"ISR expansions in partitions that this broker leads.",
		singleValue(func(s *Snapshot) float64 { return float64(s.Changes.expands.Load()) })},
	{"kafka_cluster_partition_replicascount", "gauge", "topic, partition",
		"Replicas of a partition. Its leader reports it.",
		perLedPartition(func(r *Replica) float64 { return float64(len(r.Meta.Replicas)) })},
	{"kafka_cluster_partition_insyncreplicascount", "gauge", "topic, partition",
		"In-sync replicas of a partition. Its leader reports it.",
		perLedPartition(func(r *Replica) float64 { return float64(len(r.Meta.ISR)) })},
	{"kafka_cluster_partition_underreplicated", "gauge", "topic, partition",
		"1 if the partition is under-replicated. Replicas that a reassignment adds do not count.",
		perLedPartition(func(r *Replica) float64 { return boolValue(r.underReplicated()) })},
	{"kafka_cluster_partition_underminisr", "gauge", "topic, partition",
		"1 if there are fewer replicas in sync than min.insync.replicas.",
		perLedPartition(func(r *Replica) float64 {
			return boolValue(len(r.Meta.ISR) < r.minISR())
		})},
	{"kafka_cluster_partition_atminisr", "gauge", "topic, partition",
		"1 if exactly min.insync.replicas replicas are in sync.",
		perLedPartition(func(r *Replica) float64 {
			return boolValue(len(r.Meta.ISR) == r.minISR())
		})},
	{"kafka_log_log_size", "gauge", "topic, partition",
		"Size of the log in bytes.",
		perReplica(func(r *Replica) int64 { return r.Size })},
	{"kafka_log_log_retentionsizeinpercent", "gauge", "topic, partition",
		"Size of the log as a percentage of retention.bytes. 0 without such a limit, and for topics in " +
			"tiered storage.",
		perReplica(func(r *Replica) int64 { return r.RetentionPercent })},
	{"kafka_log_log_logstartoffset", "gauge", "topic, partition",
		"The log start offset.",
		perReplica(func(r *Replica) int64 { return r.Start })},
	{"kafka_log_log_logendoffset", "gauge", "topic, partition",
		"The log end offset.",
		perReplica(func(r *Replica) int64 { return r.End })},
}

// onEveryController writes a value that each controller reports. It is 0 on all controllers but the
// active one.
func onEveryController(value func(s *Snapshot) float64) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) {
		switch {
		case s.Leader == s.NodeID:
			p.writeValue("", value(s))
		case s.Quorum != nil:
			p.writeValue("", 0)
		}
	}
}

// onQuorumNode writes a value that each controller reports.
func onQuorumNode(value func(s *Snapshot) float64) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) {
		if s.Quorum != nil {
			p.writeValue("", value(s))
		}
	}
}

var kafkaController = []Family{
	{"kafka_controller_kafkacontroller_activecontrollercount", "gauge", "",
		"1 on the active controller.",
		onEveryController(func(*Snapshot) float64 { return 1 })},
	{"kafka_controller_kafkacontroller_activebrokercount", "gauge", "",
		"Brokers that serve clients.",
		onEveryController(func(s *Snapshot) float64 { n, _ := s.countBrokers(); return n })},
	{"kafka_controller_kafkacontroller_fencedbrokercount", "gauge", "",
		"Registered brokers that are offline or starting.",
		onEveryController(func(s *Snapshot) float64 {
			_, n := s.countBrokers()
			return n
		})},
	{"kafka_controller_kafkacontroller_globaltopiccount", "gauge", "",
		"Topics of the cluster.",
		onEveryController(func(s *Snapshot) float64 { return float64(s.Image.NumTopics()) })},
	{"kafka_controller_kafkacontroller_globalpartitioncount", "gauge", "",
		"Partitions of the cluster.",
		onEveryController(func(s *Snapshot) float64 { return float64(s.Image.NumPartitions()) })},
	{"kafka_controller_kafkacontroller_offlinepartitionscount", "gauge", "",
		"Partitions without a leader.",
		onEveryController((*Snapshot).countLeaderless)},
	{"kafka_controller_kafkacontroller_preferredreplicaimbalancecount", "gauge", "",
		"Partitions whose leader is not the preferred replica.",
		onEveryController((*Snapshot).countImbalanced)},
	{"kafka_controller_controllerstats_uncleanleaderelections_total", "counter", "",
		"Unclean leader elections.",
		onQuorumNode(func(s *Snapshot) float64 {
			return float64(s.Changes.uncleanLeader.Load())
		})},
	{"kafka_server_raftmetrics_current_leader", "gauge", "",
		"The node id of the active controller, or -1.",
		onQuorumNode(func(s *Snapshot) float64 { return float64(s.Leader) })},
	{"kafka_server_raftmetrics_current_epoch", "gauge", "",
		"The epoch of the active controller.",
		onQuorumNode(func(s *Snapshot) float64 { return float64(s.Quorum.Epoch) })},
	{"kafka_server_raftmetrics_high_watermark", "gauge", "",
		"The end of the committed metadata.",
		onQuorumNode(func(s *Snapshot) float64 { return float64(s.Quorum.High) })},
	{"kafka_server_raftmetrics_log_end_offset", "gauge", "",
		"The end of the metadata log.",
		onQuorumNode(func(s *Snapshot) float64 { return float64(s.Quorum.End) })},
}

// kafkaExporter has the metrics of kafka_exporter, a client that reads them from the cluster. In
// Weir, one broker reports each value: the partition's leader, the group's coordinator, or the
// active controller.
var kafkaExporter = []Family{
	{"kafka_brokers", "gauge", "",
		"Brokers that serve clients.",
		onActiveController(func(s *Snapshot) float64 { n, _ := s.countBrokers(); return n })},
	{"kafka_broker_info", "gauge", "id, address",
		"Always 1.",
		func(p *page, s *Snapshot) {
			if s.Leader != s.NodeID {
				return
			}
			for _, b := range s.Image.Brokers() {
				if len(b.Endpoints) > 0 {
					p.writeValue(labels("id", strconv.Itoa(int(b.ID)), "address",
						b.Endpoints[0].Host+":"+strconv.Itoa(int(b.Endpoints[0].Port))), 1)
				}
			}
		}},
	{"kafka_topic_partitions", "gauge", "topic",
		"Partitions of a topic. The leader of partition 0 reports it.",
		func(p *page, s *Snapshot) {
			for _, r := range s.led {
				if t := s.Image.Topic(r.Topic); t != nil && r.ID == 0 {
					p.writeValue(labels("topic", r.Topic), float64(len(t.Partitions)))
				}
			}
		}},
	{"kafka_topic_partition_current_offset", "gauge", "topic, partition",
		"The log end offset.",
		perLedOffset(func(r *Replica) int64 { return r.High })},
	{"kafka_topic_partition_oldest_offset", "gauge", "topic, partition",
		"The log start offset.",
		perLedOffset(func(r *Replica) int64 { return r.Start })},
	{"kafka_topic_partition_leader", "gauge", "topic, partition",
		"The node id of the leader.",
		perLedPartition(func(r *Replica) float64 { return float64(r.Meta.Leader) })},
	{"kafka_topic_partition_leader_is_preferred", "gauge", "topic, partition",
		"1 if the leader is the preferred replica.",
		perLedPartition(func(r *Replica) float64 {
			return boolValue(r.Meta.Replicas[0] == r.Meta.Leader)
		})},
	{"kafka_topic_partition_replicas", "gauge", "topic, partition",
		"Replicas.",
		perLedPartition(func(r *Replica) float64 { return float64(len(r.Meta.Replicas)) })},
	{"kafka_topic_partition_in_sync_replica", "gauge", "topic, partition",
		"In-sync replicas.",
		perLedPartition(func(r *Replica) float64 { return float64(len(r.Meta.ISR)) })},
	{"kafka_topic_partition_under_replicated_partition", "gauge", "topic, partition",
		"1 if the partition is under-replicated. Replicas that a reassignment adds do not count.",
		perLedPartition(func(r *Replica) float64 { return boolValue(r.underReplicated()) })},
	{"kafka_consumergroup_members", "gauge", "consumergroup",
		"Members of a group.",
		func(p *page, s *Snapshot) {
			for _, g := range s.Groups {
				p.writeValue(labels("consumergroup", g.ID), float64(g.Members))
			}
		}},
	{"kafka_consumergroup_current_offset", "gauge", "consumergroup, topic, partition",
		"The committed offset.",
		perGroupOffset("consumergroup", func(o *Offset) int64 { return o.Committed })},
	{"kafka_consumergroup_lag", "gauge", "consumergroup, topic, partition",
		"Consumer lag, in offsets.",
		perGroupOffset("consumergroup", (*Offset).lag)},
	{"kafka_consumergroup_current_offset_sum", "gauge", "consumergroup, topic",
		"The sum of the committed offsets of a topic.",
		sumPerGroupTopic(func(o *Offset) int64 { return o.Committed })},
	{"kafka_consumergroup_lag_sum", "gauge", "consumergroup, topic",
		"Consumer lag in all partitions of a topic.",
		sumPerGroupTopic((*Offset).lag)},
	{"kafka_coordinator_group_groupmetadatamanager_numgroups", "gauge", "",
		"Groups that this broker coordinates.",
		singleValue(func(s *Snapshot) float64 { return float64(len(s.Groups)) })},
}

// sumPerGroupTopic writes a value of committed offsets, summed over the partitions of a topic. It
// leaves out topics of which no value is known. The offsets of a topic follow each other.
func sumPerGroupTopic(value func(o *Offset) int64) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) {
		for i := range s.Groups {
			group := labels("consumergroup", s.Groups[i].ID)
			for offsets := s.Groups[i].Offsets; len(offsets) > 0; {
				topic := offsets[0].Topic
				sum := int64(0)
				known := false
				for ; len(offsets) > 0 && offsets[0].Topic == topic; offsets = offsets[1:] {
					if v := value(&offsets[0]); v >= 0 {
						sum += v
						known = true
					}
				}
				if known {
					p.writeLine("", group, `topic="`+topic+`"`, float64(sum))
				}
			}
		}
	}
}

// perLedOffset writes an offset of each partition that this broker leads, if the offset is known.
func perLedOffset(value func(r *Replica) int64) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) {
		for _, r := range s.led {
			if v := value(r); v >= 0 {
				p.writeValue(r.labels, float64(v))
			}
		}
	}
}

// kafkaProcess has the metrics of the Java virtual machine and of Linux that dashboards use. The
// values are from the Go runtime and from this process.
var kafkaProcess = []Family{
	{"kafka_server_kafkaserver_linux_disk_read_bytes", "gauge", "",
		"Bytes that the process has read from disks.",
		knownValue(func(s *Snapshot) int64 { return s.System.DiskRead })},
	{"kafka_server_kafkaserver_linux_disk_write_bytes", "gauge", "",
		"Bytes that the process has written to disks.",
		knownValue(func(s *Snapshot) int64 { return s.System.DiskWritten })},
	{"jvm_memory_used_bytes", "gauge", "area",
		"Memory of the Go heap.",
		func(p *page, s *Snapshot) {
			p.writeValue(labels("area", "heap"), float64(s.System.HeapBytes))
		}},
	{"jvm_gc_collection_seconds", "summary", "gc",
		"Pauses of Go's garbage collector.",
		func(p *page, s *Snapshot) {
			p.writeLine("_sum", `gc="Go"`, "", s.System.GCSeconds)
			p.writeLine("_count", `gc="Go"`, "", float64(s.System.GCs))
		}},
	{"jvm_threads_current", "gauge", "",
		"Goroutines.",
		singleValue(func(s *Snapshot) float64 { return float64(s.System.Goroutines) })},
}

func knownValue(value func(s *Snapshot) int64) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) {
		if v := value(s); v >= 0 {
			p.writeValue("", float64(v))
		}
	}
}
