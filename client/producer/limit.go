package producer

import (
	"context"
	"math"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AssumedLimit stands in for a topic's max.message.bytes if that cannot be read. Topics rarely have
// less, and batches of this size are still efficient.
const AssumedLimit = 64 << 10

// limitTimeout is how long records wait for their topic's limit.
const limitTimeout = 3 * time.Second

// ReadLimit returns a topic's max.message.bytes, or else AssumedLimit and false. It asks for the
// permission first, because a producer usually lacks it, and a denial would be in the audit log.
func ReadLimit(ctx context.Context, c kmsg.Requestor, topic string) (limit int, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, limitTimeout)
	defer cancel()
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Topics, metadata.IncludeTopicAuthorizedOperations = []kmsg.MetadataRequestTopic{{Topic: &topic}}, true
	metadata.AllowAutoTopicCreation = false
	found, err := metadata.RequestWith(ctx, c)
	if err != nil || len(found.Topics) != 1 || found.Topics[0].ErrorCode != 0 {
		return AssumedLimit, false
	}
	const unreported = math.MinInt32
	if may := found.Topics[0].AuthorizedOperations; may != unreported && may&(1<<kmsg.ACLOperationDescribeConfigs) == 0 {
		return AssumedLimit, false
	}
	describe := kmsg.NewPtrDescribeConfigsRequest()
	describe.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{"max.message.bytes"}}}
	configs, err := describe.RequestWith(ctx, c)
	if err != nil || len(configs.Resources) != 1 {
		return AssumedLimit, false
	}
	for _, config := range configs.Resources[0].Configs {
		if config.Name == "max.message.bytes" && config.Value != nil {
			if limit, err := strconv.Atoi(*config.Value); err == nil {
				return limit, true
			}
		}
	}
	return AssumedLimit, false
}
