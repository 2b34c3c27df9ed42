package config

// Topic holds the effective settings of a topic in the form that partitions read on their hot
// paths. It is immutable: a change of a setting creates a new Topic. Field names include the units;
// -1 means no limit where it does in Kafka.
type Topic struct {
	CleanupDelete, CleanupCompact bool
	CompressionType               string // producer, none, gzip, snappy, lz4 or zstd
	CompressionGzipLevel          int
	CompressionLz4Level           int
	CompressionZstdLevel          int
	DeleteRetentionMs             int64
	FileDeleteDelayMs             int64
	FlushMessages                 int64
	FlushMs                       int64
	MaxCompactionLagMs            int64
	MinCompactionLagMs            int64
	MaxMessageBytes               int32
	LogAppendTime                 bool // message.timestamp.type
	MessageTimestampBeforeMaxMs   int64
	MessageTimestampAfterMaxMs    int64
	MinCleanableDirtyRatio        float64
	MinInsyncReplicas             int32
	RetentionBytes                int64
	RetentionMs                   int64
	SegmentBytes                  int64
	internalSegmentBytes          int64 // replaces SegmentBytes, or 0
	SegmentMs                     int64
	SegmentJitterMs               int64
	UncleanLeaderElection         bool
	MaxDecompressedMessageBytes   int32 // for a record in a compressed batch (KIP-1119)
	IndexIntervalBytes            int32
	SegmentIndexBytes             int32
	Preallocate                   bool
	DeadLetters                   bool  // errors.deadletterqueue.group.enable
	Follows                       bool  // the topic follows one of another cluster (branch.state)
	Tiered                        bool  // remote.storage.enable
	TieredReadOnly                bool  // remote.log.copy.disable
	LocalRetentionBytes           int64 // with tiered storage; -2 means RetentionBytes
	LocalRetentionMs              int64 // with tiered storage; -2 means RetentionMs
	remoteCopyLagBytes            int64
	remoteCopyLagMs               int64
}

// LocalRetention returns how many bytes of a tiered partition stay on local disks, and for how many
// milliseconds. -1 means no limit.
func (t *Topic) LocalRetention() (bytes, ms int64) {
	bytes, ms = t.LocalRetentionBytes, t.LocalRetentionMs
	if bytes == asTotal || t.TieredReadOnly {
		bytes = t.RetentionBytes
	}
	if ms == asTotal || t.TieredReadOnly {
		ms = t.RetentionMs
	}
	return bytes, ms
}

// RemoteCopyLag returns when a finished segment is copied to tiered storage: when its newest record
// is ms old, or when the segments after it have the given number of bytes. -1 means that this is no
// reason to copy the segment, and 0 that it is copied at once.
func (t *Topic) RemoteCopyLag() (ms, bytes int64) {
	ms, bytes = t.remoteCopyLagMs, t.remoteCopyLagBytes
	localBytes, localMs := t.LocalRetention()
	if ms == -1 {
		ms = localMs
	}
	if bytes == -1 {
		bytes = localBytes
	}
	if ms == 0 || bytes == 0 {
		return 0, 0
	}
	return ms, bytes
}

// asTotal is the value of local.retention.bytes and local.retention.ms that stands for
// retention.bytes and retention.ms.
const asTotal = -2
