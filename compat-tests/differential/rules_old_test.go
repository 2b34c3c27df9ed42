package differential

import (
	"fmt"
	"strings"
)

// knownForOld is like known, for the versions that Kafka 4 has removed.
var knownForOld = []struct {
	key  int16
	path string
	says string
	same func(kafka, ours string) bool // condition that must still hold, or nil
}{
	{0, "Produce.Topics[*].Partitions[*].ErrorCode", "without a whole message get INVALID_RECORD", values("0", "87")},
	{1, "Fetch.Topics[*].Partitions[*].RecordBatches*", "the size limits count the batches in the log", moreMessages},
	{1, "Fetch.Topics[~z].Partitions[0].ErrorCode", "only batches that are compressed with zstd", values("76", "0")},
	{1, "Fetch.Topics[~z].Partitions[0].HighWatermark", "only batches that are compressed with zstd", values("-1", "0")},
	{2, "ListOffsets.Topics[*].Partitions[*].OldStyleOffsets*", "Version 0 returns the offset of a time", nil},
	{8, "OffsetCommit.Topics[*].Partitions[*].ErrorCode", "Version 0 also commits to the group coordinator", values("35", "0")},
	{9, "OffsetFetch.Topics[*].Partitions[*].*", "Version 0 also asks the group coordinator", nil},
	{32, "DescribeConfigs.Resources[*].Configs[*].IsDefault", "Kafka 3.9 says that none has", values("false", "true")},
	{19, "CreateTopics.Topics[~message.format.version*].*", "every config of Kafka 4.4", nil},
}

// values allows one pair of values.
func values(kafka, ours string) func(string, string) bool {
	return func(k, o string) bool { return k == kafka && o == ours }
}

// moreMessages allows our response to have more messages than Kafka's, and no records where Kafka
// has null.
func moreMessages(kafka, ours string) bool {
	var k, o int
	fmt.Sscan(kafka, &k)
	fmt.Sscan(ours, &o)
	return kafka == "(absent)" && ours == "present" || kafka == "null" && strings.HasPrefix(ours, "0 ") || k <= o && strings.HasSuffix(ours, " 0 bytes more")
}

// allowedForOld is like allowed, for the versions that Kafka 4 has removed.
func allowedForOld(d difference, key int16) bool {
	for _, k := range knownForOld {
		if k.key == key && glob(k.path).MatchString(d.path) && (k.same == nil || k.same(d.kafka, d.ours)) {
			return true
		}
	}
	return false
}
