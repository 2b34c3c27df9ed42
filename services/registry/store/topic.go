package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"weir/internal/report/tagged"
	"weir/protocol"
)

const (
	cleanupPolicy = "cleanup.policy"
	wantReplicas  = 3
)

// prepareTopic creates the topic if it does not exist, and returns the id of the cluster. The topic
// must be compacted: with another policy, the cluster would delete schemas after some days.
func prepareTopic(ctx context.Context, c *Config) (clusterID string, err error) {
	client, err := kgo.NewClient(c.Client...)
	if err != nil {
		return "", err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	metadata, err := admin.Metadata(ctx, c.Topic)
	if err != nil {
		return "", fmt.Errorf("read the metadata of topic %s: %w", c.Topic, err)
	}
	topic := metadata.Topics[c.Topic]
	switch {
	case errors.Is(topic.Err, kerr.UnknownTopicOrPartition):
		return metadata.Cluster, createTopic(ctx, admin, c.Topic,
			int16(min(len(metadata.Brokers), cmp.Or(c.Replicas, wantReplicas))))
	case topic.Err != nil:
		return "", fmt.Errorf("topic %s: %w", c.Topic, topic.Err)
	case len(topic.Partitions) != 1:
		return "", fmt.Errorf("topic %s has %d partitions, but a schema registry needs a topic with one: "+
			"specify another topic, or delete this one if it is empty",
			c.Topic, len(topic.Partitions))
	}
	return metadata.Cluster, checkPolicy(ctx, admin, c)
}

// findLostIDs returns the cluster's last recovery, and the highest id that its resets have removed. They are zero if the
// cluster is not Weir, or has had none.
func findLostIDs(ctx context.Context, client *kgo.Client) (last protocol.LastRecovery, removed int32, err error) {
	q := kmsg.NewPtrDescribeClusterRequest()
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(versions.ErrorCode)
	}
	if err != nil || !kversion.FromApiVersionsResponse(versions).HasKey(q.Key()) {
		return last, 0, err
	}
	q.UnknownTags.Set(protocol.RecoveryTag, nil)
	q.UnknownTags.Set(protocol.RegistryTag, nil)
	resp, err := q.RequestWith(ctx, client)
	if err != nil {
		return last, 0, err
	}
	// A proxy empties the report.
	if report, _ := tagged.JSON[protocol.RegistryReport](&resp.UnknownTags, protocol.RegistryTag); report != nil {
		removed = report.HighestRemovedID
	}
	found, err := tagged.JSON[protocol.LastRecovery](&resp.UnknownTags, protocol.RecoveryTag)
	if found == nil {
		return last, removed, cmp.Or(err, kerr.ErrorForCode(resp.ErrorCode))
	}
	return *found, removed, nil
}

func createTopic(ctx context.Context, admin *kadm.Client, name string, replicas int16) error {
	compact := "compact"
	created, err := admin.CreateTopic(ctx, 1, replicas, map[string]*string{cleanupPolicy: &compact}, name)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil // another registry was faster
	}
	if err != nil && created.ErrMessage != "" {
		err = fmt.Errorf("%w (%s)", err, created.ErrMessage)
	}
	if err != nil {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	return nil
}

// checkPolicy returns an error if the topic is not compacted. A client that may not read settings
// cannot know.
func checkPolicy(ctx context.Context, admin *kadm.Client, c *Config) error {
	name, content := c.Topic, "schemas"
	if c.hasKeys {
		content = "encryption keys"
	}
	configs, err := admin.DescribeTopicConfigs(ctx, name)
	if err != nil {
		return fmt.Errorf("read the configs of topic %s: %w", name, err)
	}
	topic, err := configs.On(name, nil)
	if err != nil || topic.Err != nil {
		return nil
	}
	for _, setting := range topic.Configs {
		if setting.Key == cleanupPolicy && setting.Value != nil &&
			(!strings.Contains(*setting.Value, "compact") || c.hasKeys && strings.Contains(*setting.Value, "delete")) {
			return fmt.Errorf("topic %s has %s=%s, and would lose %s: set it to compact", name,
				cleanupPolicy, *setting.Value, content)
		}
	}
	return nil
}
