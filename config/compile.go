package config

import (
	"slices"
	"strings"
)

// TopicConfig compiles the effective settings of a topic for its partitions. All values must have
// passed the checks.
func (l *Layers) TopicConfig() *Topic {
	t := new(Topic)
	for _, table := range topicTables {
		for i := range table {
			t.setValue(table[i].Name, strings.TrimSpace(l.topicText(&table[i])))
		}
	}
	t.replaceSegmentBytes()
	return t
}

// With returns t with a topic's overrides applied, or t itself if there are none. The values must
// have passed the checks. The broker compiles all settings with TopicConfig instead.
func (t *Topic) With(overrides map[string]string) *Topic {
	if len(overrides) == 0 {
		return t
	}
	made := *t
	for name, value := range overrides {
		made.setValue(name, strings.TrimSpace(value))
	}
	made.replaceSegmentBytes()
	return &made
}

// replaceSegmentBytes applies internal.segment.bytes, which wins over segment.bytes.
func (t *Topic) replaceSegmentBytes() {
	if t.internalSegmentBytes > 0 {
		t.SegmentBytes = t.internalSegmentBytes
	}
}

// setValue assigns a value to the field of a setting. It ignores settings that partitions do not
// read.
func (t *Topic) setValue(name, value string) {
	switch name {
	case "cleanup.policy":
		policies := SplitList(value)
		t.CleanupDelete = slices.Contains(policies, "delete")
		t.CleanupCompact = slices.Contains(policies, "compact")
	case "compression.type":
		t.CompressionType = value
		if value == "uncompressed" {
			t.CompressionType = "none"
		}
	case "message.timestamp.type":
		t.LogAppendTime = value == "LogAppendTime"
	case "min.cleanable.dirty.ratio":
		t.MinCleanableDirtyRatio = toFloat(name, value)
	case "unclean.leader.election.enable":
		t.UncleanLeaderElection = strings.EqualFold(value, "true")
	case "preallocate":
		t.Preallocate = strings.EqualFold(value, "true")
	case "errors.deadletterqueue.group.enable":
		t.DeadLetters = strings.EqualFold(value, "true")
	case FollowState:
		t.Follows = value != ""
	case "remote.storage.enable":
		t.Tiered = strings.EqualFold(value, "true")
	case "remote.log.copy.disable":
		t.TieredReadOnly = strings.EqualFold(value, "true")
	case "compression.gzip.level":
		t.CompressionGzipLevel = int(toInt64(name, value))
	case "compression.lz4.level":
		t.CompressionLz4Level = int(toInt64(name, value))
	case "compression.zstd.level":
		t.CompressionZstdLevel = int(toInt64(name, value))
	case "internal.segment.bytes":
		if value != "" {
			t.internalSegmentBytes = toInt64(name, value)
		}
	case "index.interval.bytes":
		t.IndexIntervalBytes = int32(toInt64(name, value))
	case "segment.index.bytes":
		t.SegmentIndexBytes = int32(toInt64(name, value))
	case "max.decompressed.message.bytes":
		t.MaxDecompressedMessageBytes = int32(toInt64(name, value))
	case "max.message.bytes":
		t.MaxMessageBytes = int32(toInt64(name, value))
	case "min.insync.replicas":
		t.MinInsyncReplicas = int32(toInt64(name, value))
	default:
		if field := t.longField(name); field != nil {
			*field = toInt64(name, value)
		}
	}
}

// longField returns the field of a 64-bit setting.
func (t *Topic) longField(name string) *int64 {
	switch name {
	case "delete.retention.ms":
		return &t.DeleteRetentionMs
	case "file.delete.delay.ms":
		return &t.FileDeleteDelayMs
	case "flush.messages":
		return &t.FlushMessages
	case "flush.ms":
		return &t.FlushMs
	case "local.retention.bytes":
		return &t.LocalRetentionBytes
	case "local.retention.ms":
		return &t.LocalRetentionMs
	case "remote.copy.lag.bytes":
		return &t.remoteCopyLagBytes
	case "remote.copy.lag.ms":
		return &t.remoteCopyLagMs
	case "max.compaction.lag.ms":
		return &t.MaxCompactionLagMs
	case "message.timestamp.after.max.ms":
		return &t.MessageTimestampAfterMaxMs
	case "message.timestamp.before.max.ms":
		return &t.MessageTimestampBeforeMaxMs
	case "min.compaction.lag.ms":
		return &t.MinCompactionLagMs
	case "retention.bytes":
		return &t.RetentionBytes
	case "retention.ms":
		return &t.RetentionMs
	case "segment.bytes":
		return &t.SegmentBytes
	case "segment.jitter.ms":
		return &t.SegmentJitterMs
	case "segment.ms":
		return &t.SegmentMs
	}
	return nil
}
