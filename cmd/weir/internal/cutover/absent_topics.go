package cutover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/internal/sys/steady"
	"weir/internal/text/quantity"
	"weir/protocol"
)

type metadata = kmsg.MetadataResponseTopic

// checkVisible returns an error if the present cluster looks empty to a user who may not describe its topics. A
// cluster denies a name whether or not it has such a topic.
func checkVisible(ctx context.Context, present *client.Client, following map[string]string) error {
	topics, err := present.Topics(ctx)
	if err != nil || len(withoutInternal(topics)) > 0 {
		return err
	}
	probe := "weir-switch-probe"
	if len(following) > 0 { // ACLs may cover only a prefix
		probe = slices.Min(slices.Collect(maps.Keys(following)))
	}
	_, err = present.DescribeTopics(ctx, []string{probe}, 1)
	switch {
	case client.IsDenied(err):
		return errors.New("cannot check that the standby has the records, because the proxy's user may not describe the " +
			"topics of the current cluster: grant it Describe on the topics of both clusters, or set switch-sasl to a user " +
			"who has that. To switch without the check, use --now")
	case client.Is(err, protocol.UnknownTopicOrPartition):
		return nil
	}
	return err
}

// checkTopics returns an error if a topic has records in the present cluster, and none of them in the standby. That
// needs no common offsets, so it also applies to a standby that has never followed. It skips the topics in except. If
// the standby follows, it tries again until the time limit, because a new topic takes a moment.
func checkTopics(
	ctx context.Context, present, standby *client.Client, except map[string]string, follows bool, limit time.Duration,
) error {
	for began := time.Now(); ; {
		absent, err := absentTopics(ctx, present, standby, except, follows)
		if err != nil || len(absent) == 0 {
			return err
		}
		if !follows || time.Since(began) >= limit {
			return fmt.Errorf("the standby has no records of %s (%s): let it follow the cluster (branch.follow) or mirror the "+
				"topics, and try again. If it follows already, check weir branch status and branch.topics. To switch without the "+
				"records, use --now",
				quantity.Of(len(absent), "topic"), strings.Join(absent[:min(len(absent), 10)], ", "))
		}
		if err := steady.Sleep(ctx, pollPause); err != nil {
			return err
		}
	}
}

// absentTopics returns the sorted names of the topics that only the present cluster has records of. It returns an
// error for a topic that waiting cannot bring.
func absentTopics(ctx context.Context, present, standby *client.Client, except map[string]string, follows bool) ([]string, error) {
	inPresent, err := readContents(ctx, present, "the current cluster", func(all []metadata) []metadata {
		return slices.DeleteFunc(withoutInternal(all), func(t metadata) bool { return except[*t.Topic] != "" })
	})
	if err != nil || len(inPresent) == 0 {
		return nil, err
	}
	inStandby, err := readContents(ctx, standby, "the standby", func(all []metadata) []metadata {
		return slices.DeleteFunc(all, func(t metadata) bool { return !inPresent[*t.Topic].mayHaveRecords() })
	})
	if err != nil {
		return nil, err
	}
	var absent []string
	for _, name := range slices.Sorted(maps.Keys(inPresent)) {
		here := inPresent[name]
		there, exists := inStandby[name]
		isCopy := there.hasFollowed || there.id == here.id && here.id != [16]byte{}
		switch {
		case !here.mayHaveRecords():
		case follows && exists && !isCopy:
			return nil, fmt.Errorf("the standby does not copy topic %s, because it has its own topic with that name: delete "+
				"that one, check weir branch status and branch.topics, and try again. To switch without the records, use --now", name)
		case there.hasRecords:
		case there.unknown != nil:
			return nil, there.unknown
		case !here.hasRecords:
			return nil, here.unknown
		case isCopy && here.unknown == nil && there.ends >= here.ends: // retention has run in the standby first
		default:
			absent = append(absent, name)
		}
	}
	return absent, nil
}

// withoutInternal also removes the topics of vendors, and those of MirrorMaker's DefaultReplicationPolicy.
func withoutInternal(topics []metadata) []metadata {
	isMirrorMakers := func(t metadata) bool {
		return strings.HasPrefix(*t.Topic, "mm2") && strings.HasSuffix(*t.Topic, ".internal") ||
			strings.HasSuffix(*t.Topic, ".checkpoints.internal")
	}
	hasMirrorMaker := slices.ContainsFunc(topics, isMirrorMakers) // otherwise, heartbeats are an application's
	return slices.DeleteFunc(topics, func(t metadata) bool {
		isHeartbeats := strings.HasSuffix("."+*t.Topic, ".heartbeats")
		return t.IsInternal || strings.HasPrefix(*t.Topic, "__") || isMirrorMakers(t) || hasMirrorMaker && isHeartbeats
	})
}

// content describes a topic in one cluster.
type content struct {
	id          [16]byte
	hasFollowed bool // now or earlier
	hasRecords  bool
	ends        int64 // the sum of the end offsets
	unknown     error // why a partition's offsets are missing
}

func (c content) mayHaveRecords() bool { return c.hasRecords || c.unknown != nil }

// readContents describes the selected topics.
func readContents(
	ctx context.Context, c *client.Client, cluster string, selected func([]metadata) []metadata,
) (map[string]content, error) {
	topics, err := c.Topics(ctx)
	if err != nil {
		return nil, err
	}
	found := map[string]content{}
	var partitions []client.TopicPartition
	for _, t := range selected(topics) {
		for _, p := range t.Partitions {
			partitions = append(partitions, client.TopicPartition{Topic: *t.Topic, Partition: p.Partition})
			hasFollowed := found[*t.Topic].hasFollowed || protocol.FirstEpochWith(p.LeaderEpoch) > 0
			found[*t.Topic] = content{id: t.TopicID, hasFollowed: hasFollowed}
		}
	}
	if len(partitions) == 0 {
		return nil, nil
	}
	starts, err := c.ListOffsets(ctx, partitions, -2)
	if err != nil {
		return nil, err
	}
	ends, err := c.ListOffsets(ctx, partitions, -1)
	if err != nil {
		return nil, err
	}
	for _, p := range partitions {
		t := found[p.Topic]
		switch err := cmp.Or(ends[p].Err, starts[p].Err); {
		case err == nil:
			t.hasRecords = t.hasRecords || ends[p].Offset > starts[p].Offset
			t.ends += ends[p].Offset
		case client.Is(err, protocol.UnknownTopicOrPartition): // deleted meanwhile
		case t.unknown == nil:
			t.unknown = unknownEnd(p, cluster, err)
		}
		found[p.Topic] = t
	}
	return found, nil
}
