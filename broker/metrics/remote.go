package metrics

import (
	"strconv"
	"sync/atomic"
)

// The values of a Remote.
const (
	RemoteCopyBytes = iota
	RemoteCopyRequests
	RemoteCopyErrors
	RemoteFetchBytes
	RemoteFetchRequests
	RemoteFetchErrors
	RemoteDeleteRequests
	RemoteDeleteErrors
	RemoteStateRequests
	RemoteStateErrors
	RemoteCopyLagBytes
	RemoteCopyLagSegments
	RemoteDeleteLagBytes
	RemoteDeleteLagSegments
	RemoteLogSizeBytes
	RemoteLogMetadataCount
	remoteValues
)

// Remote has the values of a topic, or a partition, in tiered storage.
type Remote [remoteValues]atomic.Int64

// RemoteTotals are the values of a topic in tiered storage.
type RemoteTotals struct {
	Topic string
	Value [remoteValues]int64
}

// TieredPartition is a partition in tiered storage that this broker leads.
type TieredPartition struct {
	Topic string
	ID    int32
	// RetentionPercent is the size of all records as a percentage of retention.bytes, and
	// LocalPercent that of the log as a percentage of local.retention.bytes.
	RetentionPercent, LocalPercent int64
}

// PercentOf returns a size as a percentage of a limit. It is 0 if there is no limit.
func PercentOf(size, limit int64) int64 {
	if limit <= 0 {
		return 0
	}
	return int64(float64(size) / float64(limit) * 100)
}

// RemoteTasks describes the work of a broker with tiered storage.
type RemoteTasks struct {
	WaitingReads int64      // reads that wait because as many as allowed are running
	IdleReaders  float64    // the share of the allowed reads that are not running
	IdleCopiers  float64    // the same for the tasks that upload and delete segments
	Reads        *Histogram // of partitions in Fetch requests
}

// AddTo adds the values of r to sum. As in Kafka, only the leader of a partition reports what is
// still to be uploaded or deleted.
func (r *Remote) AddTo(sum *RemoteTotals, leads bool) {
	for i := range r {
		if i < RemoteCopyLagBytes || leads {
			sum.Value[i] += r[i].Load()
		}
	}
}

// perRemoteTopic writes a value for each topic in tiered storage, and the sum without a label.
func perRemoteTopic(value int) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) {
		if s.Remote == nil {
			return
		}
		sum := int64(0)
		for i := range s.Remote {
			sum += s.Remote[i].Value[value]
		}
		p.writeValue("", float64(sum))
		for i := range s.Remote {
			p.writeValue(labels("topic", s.Remote[i].Topic), float64(s.Remote[i].Value[value]))
		}
	}
}

// perTieredPartition writes a value for each partition in tiered storage that this broker leads.
func perTieredPartition(value func(t *TieredPartition) int64) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) {
		for i := range s.Tiered {
			t := &s.Tiered[i]
			p.writeValue(labels("topic", t.Topic, "partition", strconv.Itoa(int(t.ID))), float64(value(t)))
		}
	}
}

// taskValue writes a value of the tasks for tiered storage.
func taskValue(value func(t *RemoteTasks) float64) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) {
		if s.Tasks != nil {
			p.writeValue("", value(s.Tasks))
		}
	}
}

var kafkaRemote = []Family{
	{"kafka_server_brokertopicmetrics_remotecopybytes_total", "counter", "topic",
		"Bytes that this broker uploaded to tiered storage.",
		perRemoteTopic(RemoteCopyBytes)},
	{"kafka_server_brokertopicmetrics_remotecopyrequests_total", "counter", "topic",
		"Segments that this broker began to upload to tiered storage.",
		perRemoteTopic(RemoteCopyRequests)},
	{"kafka_server_brokertopicmetrics_remotecopyerrors_total", "counter", "topic",
		"Uploads to tiered storage that failed.",
		perRemoteTopic(RemoteCopyErrors)},
	{"kafka_server_brokertopicmetrics_remotefetchbytes_total", "counter", "topic",
		"Bytes that consumers read from tiered storage.",
		perRemoteTopic(RemoteFetchBytes)},
	{"kafka_server_brokertopicmetrics_remotefetchrequests_total", "counter", "topic",
		"Partitions in Fetch requests whose records were in tiered storage.",
		perRemoteTopic(RemoteFetchRequests)},
	{"kafka_server_brokertopicmetrics_remotefetcherrors_total", "counter", "topic",
		"Reads from tiered storage that failed.",
		perRemoteTopic(RemoteFetchErrors)},
	{"kafka_server_brokertopicmetrics_remotedeleterequests_total", "counter", "topic",
		"Segments that this broker began to delete from tiered storage.",
		perRemoteTopic(RemoteDeleteRequests)},
	{"kafka_server_brokertopicmetrics_remotedeleteerrors_total", "counter", "topic",
		"Deletions from tiered storage that failed.",
		perRemoteTopic(RemoteDeleteErrors)},
	{"kafka_server_brokertopicmetrics_buildremotelogauxstaterequests_total", "counter", "topic",
		"Times that this broker, as a follower, began to read the state of producers from tiered " +
			"storage, because it does not replicate remote records.",
		perRemoteTopic(RemoteStateRequests)},
	{"kafka_server_brokertopicmetrics_buildremotelogauxstateerrors_total", "counter", "topic",
		"Reads of the state of producers from tiered storage that failed.",
		perRemoteTopic(RemoteStateErrors)},
	{"kafka_server_brokertopicmetrics_remotecopylagbytes", "gauge", "topic",
		"Bytes of rolled segments that are not in tiered storage yet.",
		perRemoteTopic(RemoteCopyLagBytes)},
	{"kafka_server_brokertopicmetrics_remotecopylagsegments", "gauge", "topic",
		"Rolled segments that are not in tiered storage yet.",
		perRemoteTopic(RemoteCopyLagSegments)},
	{"kafka_server_brokertopicmetrics_remotedeletelagbytes", "gauge", "topic",
		"Bytes in tiered storage that are to be deleted.",
		perRemoteTopic(RemoteDeleteLagBytes)},
	{"kafka_server_brokertopicmetrics_remotedeletelagsegments", "gauge", "topic",
		"Segments in tiered storage that are to be deleted.",
		perRemoteTopic(RemoteDeleteLagSegments)},
	{"kafka_server_brokertopicmetrics_remotelogsizebytes", "gauge", "topic",
		"Bytes in tiered storage, of partitions that this broker leads.",
		perRemoteTopic(RemoteLogSizeBytes)},
	{"kafka_server_brokertopicmetrics_remotelogmetadatacount", "gauge", "topic",
		"Segments in tiered storage, of partitions that this broker leads.",
		perRemoteTopic(RemoteLogMetadataCount)},
	{"kafka_log_remote_remotelogmanager_retentionsizeinpercent", "gauge", "topic, partition",
		"Size of a partition in tiered storage and on this broker as a percentage of retention.bytes. 0 " +
			"without such a limit.",
		perTieredPartition(func(t *TieredPartition) int64 { return t.RetentionPercent })},
	{"kafka_log_remote_remotelogmanager_localretentionsizeinpercent", "gauge", "topic, partition",
		"Size of the log of a partition in tiered storage as a percentage of local.retention.bytes. 0 " +
			"without such a limit.",
		perTieredPartition(func(t *TieredPartition) int64 { return t.LocalPercent })},
	{"kafka_log_remote_remotestoragethreadpool_remotelogreadertaskqueuesize", "gauge", "",
		"Reads from tiered storage that wait until fewer than remote.log.reader.threads run.",
		taskValue(func(t *RemoteTasks) float64 { return float64(t.WaitingReads) })},
	{"kafka_log_remote_remotestoragethreadpool_remotelogreaderavgidle_percent", "gauge", "",
		"Share of remote.log.reader.threads that are idle, from 0 to 1.",
		taskValue(func(t *RemoteTasks) float64 { return t.IdleReaders })},
	{"kafka_log_remote_remotelogmanager_remotelogmanagertasksavgidle_percent", "gauge", "",
		"Share of remote.log.manager.copier.thread.pool.size that is idle, from 0 to 1.",
		taskValue(func(t *RemoteTasks) float64 { return t.IdleCopiers })},
	{"kafka_log_remote_remotelogmanager_remotelogreaderfetchrateandtimems", "summary", "quantile",
		"Latency of reads from tiered storage in milliseconds, over the last minutes. It includes " +
			"the wait for other reads.",
		func(p *page, s *Snapshot) {
			if s.Tasks != nil {
				p.writeSummary("", s.reads.count, &s.recentReads)
			}
		}},
}
