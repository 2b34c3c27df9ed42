package cutover

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"weir/client"
	"weir/internal/text/cmdline"
	"weir/protocol"
)

// missing is what a partition lacks.
type missing struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Records   int64  `json:"records"`          // offsets; -1 if the number is not known
	Reason    string `json:"reason,omitempty"` // why the source cannot be read

	code protocol.Code // the error that Reason explains
}

// String describes what is missing in a partition.
func (m missing) String() string {
	if m.Records <= 0 { // the newest records of a source that does not answer are not known
		return fmt.Sprintf("%s-%d: records can be missing, because %s", m.Topic, m.Partition, m.Reason)
	}
	text := fmt.Sprintf("%s-%d: %d records are missing", m.Topic, m.Partition, m.Records)
	if m.Reason != "" {
		text += ", or more, because " + m.Reason
	}
	return text
}

// seeksLeader reports whether a partition is not created yet, has no leader yet, or its leader has not
// begun to follow.
func (m missing) seeksLeader() bool {
	return m.code == protocol.LeaderNotAvailable || m.code == protocol.NotLeaderOrFollower ||
		m.code == protocol.BrokerNotAvailable || m.code == protocol.InvalidPartitions
}

// adviceFor says what to do about a topic that will never get the records of the source, or returns
// "". Waiting does not help, and only the user knows which records are the right ones.
func (d *Detacher) adviceFor(m missing) string {
	var first string // without it, the next copy could stop too
	switch m.code {
	case protocol.InconsistentTopicID, protocol.OffsetOutOfRange:
	case protocol.SourceCompacted:
		first = "make sure that its delete.retention.ms in the source is longer than a copy takes, such as 86400000, then "
	case protocol.SourceConfigsDenied:
		first = "grant DescribeConfigs on it in the source, then "
	default:
		return ""
	}
	here := cmdline.Target{Server: d.Server, Config: d.Config}
	return fmt.Sprintf(". To copy the source's topic, %sdelete the one here: %s. To keep the records here instead: %s",
		first, here.Command("topics", "delete", m.Topic), here.Command("branch", "detach", "--now", "--topics", regexp.QuoteMeta(m.Topic)))
}

// missing returns what each partition lacks. It leaves out partitions that have all records.
func (d *Detacher) missing(ctx context.Context, states map[string]string) ([]missing, error) {
	all, _, err := d.compare(ctx, states)
	return all, err
}

// compare returns what each partition lacks, and the sum of the offsets at which the partitions end
// in the source. The sum changes whenever the source gets records.
func (d *Detacher) compare(
	ctx context.Context, states map[string]string,
) (all []missing, sum int64, err error) {
	topics, err := d.DescribeTopics(ctx, slices.Sorted(maps.Keys(states)), 2000)
	if err != nil {
		return nil, 0, err
	}
	var partitions []client.TopicPartition
	for _, t := range topics {
		for _, p := range t.Partitions {
			partitions = append(partitions, client.TopicPartition{Topic: t.Name, Partition: p.Partition})
		}
	}
	here, err := d.ListOffsets(ctx, partitions, -1)
	if err != nil {
		return nil, 0, err
	}
	there, err := d.Client.SourceEnds(ctx, partitions)
	if err != nil {
		return nil, 0, err
	}
	for _, p := range partitions {
		m := missing{Topic: p.Topic, Partition: p.Partition, Records: -1}
		end, ok := there[p]
		if !ok {
			end = client.SourceEnd{Offset: -1, Code: protocol.LeaderNotAvailable}
		}
		if end.Code == protocol.UnknownTopicOrPartition && here[p].Err == nil {
			continue // the source has deleted the topic, so no more records will come
		}
		sum += end.Offset
		if end.Offset >= 0 && here[p].Err == nil {
			m.Records = max(0, end.Offset-here[p].Offset)
		}
		if end.Code != protocol.None {
			m.Reason = protocol.ExplainSource(end.Code)
			m.code = end.Code
		}
		if m.Records != 0 || m.Reason != "" {
			all = append(all, m)
		}
	}
	return all, sum, nil
}
