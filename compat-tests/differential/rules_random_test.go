package differential

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// knownForRandom is like known, for TestRandomRequests. Both brokers have the same state after each
// of these differences.
var knownForRandom = []struct {
	key     kmsg.Key
	path    string
	says    string
	applies func(*comparison, difference) bool
}{
	{kmsg.Produce, "*.ErrorCode", "unknown and unauthorized partitions keep their own error", (*comparison).keepsOwnError},
	{kmsg.Fetch, "Fetch.Topics[*].Partitions[*].*", "INCONSISTENT_TOPIC_ID also for the partitions that the new topic lacks", (*comparison).isLostPartition},
	{kmsg.Fetch, "*.AbortedTransactions[*]", "Aborted transactions that begin after the returned batches", (*comparison).beginsAfterBatches},
	{kmsg.Fetch, "*.AbortedTransactions", "the list is empty where Kafka's is null", (*comparison).isNullWithoutBatches},
	{kmsg.ListOffsets, "ListOffsets.Topics[*].Partitions[*].*", "The maximum timestamp is that of an existing record", (*comparison).isDeletedMaximum},
	{kmsg.EndTxn, "EndTxn.ErrorCode", "a commit with the epoch of a transaction that the producer itself has aborted", (*comparison).commitsAborted},
	{kmsg.ShareFetch, "*.CurrentLeader.*", "An error of a partition names a leader only if the leader has changed", exactly("0", "-1")},
	{kmsg.ShareFetch, "ShareFetch.Topics[*]", "lists each partition that the request names", (*comparison).reportsNothing},
	{kmsg.ShareAcknowledge, "*.CurrentLeader.*", "the response names a leader only if the leader has changed", exactly("0", "-1")},
	{kmsg.ShareAcknowledge, "ShareAcknowledge.Topics[*]", "also lists partitions without acknowledgements", (*comparison).reportsNothing},
	{kmsg.ShareAcknowledge, "*.Partitions[0].ErrorCode", "Kafka can instead return INVALID_RECORD_STATE", (*comparison).repeatsFinished},
	{kmsg.DeleteShareGroupOffsets, "*", "A request that changes no offset creates no share group", (*comparison).lacksEmptyShareGroup},
	{kmsg.DescribeShareGroupOffsets, "*.Groups[~s].Topics[~t0].Partitions[0].StartOffset", "The start offset can already be past", (*comparison).skipsNoRecord},
}

func (c *comparison) allows(d difference) bool {
	for _, k := range knownForRandom {
		if k.key == c.key && glob(k.path).MatchString(d.path) && k.applies(c, d) {
			return true
		}
	}
	return false
}

// exactly allows one pair of values.
func exactly(kafka, ours string) func(*comparison, difference) bool {
	return func(_ *comparison, d difference) bool { return d.kafka == kafka && d.ours == ours }
}

// number returns the value of a numeric field, or -1 if the response lacks it.
func (r rendering) number(path string) int64 {
	n, err := strconv.ParseInt(r[path], 10, 64)
	if err != nil {
		return -1
	}
	return n
}

// lastBatch returns the base offset of a partition's last batch in a Fetch response, or -1.
func (r rendering) lastBatch(partition string) int64 {
	last := int64(-1)
	for path := range r {
		if label, ok := strings.CutPrefix(path, partition+".RecordBatches["); ok {
			if offset, err := strconv.ParseInt(strings.TrimSuffix(label, "]"), 10, 64); err == nil {
				last = max(last, offset)
			}
		}
	}
	return last
}

func (c *comparison) beginsAfterBatches(d difference) bool {
	partition, _ := splitPath(d.path)
	return max(c.kafka.number(d.path+".FirstOffset"), c.ours.number(d.path+".FirstOffset")) > c.kafka.lastBatch(partition)
}

func (c *comparison) isNullWithoutBatches(d difference) bool {
	partition, _ := splitPath(d.path)
	return d.kafka == "null" && c.kafka.lastBatch(partition) < 0
}

// reportsNothing allows a topic that only our response has, without errors or records.
func (c *comparison) reportsNothing(d difference) bool {
	for path, value := range c.ours {
		if strings.Contains(path, ".AcquiredRecords") || strings.HasSuffix(path, "ErrorCode") && value != "0" {
			return false
		}
	}
	return d.ours == "present" && c.request["Topics"] != nil
}

// skipsNoRecord allows a later start offset, unless it passes a record that is in flight.
func (c *comparison) skipsNoRecord(d difference) bool {
	kafka, ours := c.kafka.number(d.path), c.ours.number(d.path)
	for offset := range c.episode.inFlight {
		if c.episode.topics[0].starts[0] <= offset && offset < ours {
			return false
		}
	}
	return 0 <= kafka && kafka < ours
}

// repeatsFinished reports whether records were deleted, and all others up to the acknowledged ones are
// done.
func (c *comparison) repeatsFinished(d difference) bool {
	start := c.episode.topics[0].starts[0]
	acks := c.request["Topics"].([]fields)[0]["Partitions"].([]fields)[0]["AcknowledgementBatches"].([]fields)
	if start == 0 || len(acks) == 0 {
		return false
	}
	for offset := range c.episode.inFlight {
		if start <= offset && offset <= acks[len(acks)-1]["LastOffset"].(int64) {
			return false
		}
	}
	return exactly(itoa(kerr.InvalidRecordState.Code), "0")(c, d)
}

// lacksEmptyShareGroup reports whether only Kafka has the group without members, and found no offsets
// to delete in it.
func (c *comparison) lacksEmptyShareGroup(difference) bool {
	kafka := c.responses[atKafka].(*kmsg.DeleteShareGroupOffsetsResponse)
	return c.request["GroupID"] != c.episode.shareGroup() &&
		len(kafka.Topics) == 1 && kafka.Topics[0].ErrorCode == kerr.UnknownTopicOrPartition.Code &&
		c.responses[atOurs].(*kmsg.DeleteShareGroupOffsetsResponse).ErrorCode == kerr.GroupIDNotFound.Code
}

// hasErrors reports whether the struct with a difference has the given error in Kafka's response, and
// one of the others in ours.
func (c *comparison) hasErrors(d difference, kafka *kerr.Error, ours ...*kerr.Error) bool {
	parent, _ := splitPath(d.path)
	path := parent + ".ErrorCode"
	return c.kafka[path] == itoa(kafka.Code) && slices.ContainsFunc(ours, func(e *kerr.Error) bool { return c.ours[path] == itoa(e.Code) })
}

func (c *comparison) keepsOwnError(d difference) bool {
	return c.hasErrors(d, kerr.InvalidProducerIDMapping, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.TopicAuthorizationFailed)
}

func (c *comparison) isLostPartition(d difference) bool {
	_, field := splitPath(d.path)
	return (field == "ErrorCode" || field == "AbortedTransactions") && c.hasErrors(d, kerr.UnknownTopicOrPartition, kerr.InconsistentTopicID)
}

func (c *comparison) commitsAborted(d difference) bool {
	return c.version >= 5 && c.request["Commit"] == true && c.hasErrors(d, kerr.InvalidTxnState, kerr.ProducerFenced)
}

// isDeletedMaximum allows another result where Kafka finds the maximum timestamp before the log
// start offset.
func (c *comparison) isDeletedMaximum(d difference) bool {
	const maxTimestamp = -3
	parent, field := splitPath(d.path)
	offset := c.kafka.number(parent + ".Offset")
	for _, t := range c.request.build(c.key, nil).(*kmsg.ListOffsetsRequest).Topics {
		for _, p := range t.Partitions {
			if parent == fmt.Sprintf("ListOffsets.Topics[~%s].Partitions[%d]", strings.TrimPrefix(t.Topic, c.episode.prefix), p.Partition) {
				start := c.episode.findTopic(t.Topic, [16]byte{}).starts[p.Partition]
				return field != "ErrorCode" && p.Timestamp == maxTimestamp && 0 <= offset && offset < start
			}
		}
	}
	return false
}
