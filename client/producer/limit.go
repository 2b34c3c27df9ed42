package producer

import (
	"context"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AssumedLimit stands in for a topic's max.message.bytes if that cannot be read. Topics rarely have
// less, and batches of this size are still efficient.
const AssumedLimit = 64 << 10

// limitTimeout is how long records wait for their topic's limit.
const limitTimeout = 3 * time.Second

// Limits has the configs by which brokers reject the records of a topic. The zero Limits are unknown, and
// reject nothing.
type Limits struct {
	IsKnown bool

	batch, decompressed limit // in bytes
	before, after       limit // the distance of a timestamp from the broker's clock, in milliseconds
	minInSync           int64
	needsKey            bool
	compression         string // compression.type
}

// limit is the value of a config. Without a config, there is no limit.
type limit struct {
	config string
	value  int64
}

func (l limit) isExceeded(n int64) bool { return l.config != "" && n > l.value }

// MaxBatch returns the size of the largest batch, or else AssumedLimit and false.
func (l *Limits) MaxBatch() (size int, ok bool) {
	if l.batch.config == "" {
		return AssumedLimit, false
	}
	return int(l.batch.value), true
}

// ReadLimit returns the MaxBatch of a topic.
func ReadLimit(ctx context.Context, c kmsg.Requestor, topic string) (size int, ok bool) {
	limits := ReadLimits(ctx, c, topic)
	return limits.MaxBatch()
}

// ReadLimits returns the limits of a topic, which are unknown if its configs cannot be read.
func ReadLimits(ctx context.Context, c kmsg.Requestor, topic string) Limits {
	configs := readConfigs(ctx, c, topic)
	lowest := func(names ...string) (l limit) {
		for _, name := range names {
			if n, err := strconv.ParseInt(configs[name], 10, 64); err == nil && (l.config == "" || n < l.value) {
				l = limit{name, n}
			}
		}
		return l
	}
	l := Limits{IsKnown: len(configs) > 0,
		batch:        lowest("max.message.bytes", "segment.bytes"),
		decompressed: lowest("max.decompressed.message.bytes"),
		minInSync:    lowest("min.insync.replicas").value,
		needsKey:     strings.Contains(configs["cleanup.policy"], "compact"),
		compression:  configs["compression.type"]}
	if configs["message.timestamp.type"] == "LogAppendTime" {
		return l
	}
	// Before Kafka 4, a third config stands in for each of the others while that has no limit.
	distance := func(name string) limit {
		if own := lowest(name); own.config != "" && own.value != math.MaxInt64 {
			return own
		}
		return lowest("message.timestamp.difference.max.ms")
	}
	l.before, l.after = distance("message.timestamp.before.max.ms"), distance("message.timestamp.after.max.ms")
	return l
}

// readConfigs returns a topic's configs, or nothing. It asks for the permission first, because a producer
// usually lacks it, and a denial would be in the audit log.
func readConfigs(ctx context.Context, c kmsg.Requestor, topic string) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, limitTimeout)
	defer cancel()
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Topics, metadata.IncludeTopicAuthorizedOperations = []kmsg.MetadataRequestTopic{{Topic: &topic}}, true
	metadata.AllowAutoTopicCreation = false
	found, err := metadata.RequestWith(ctx, c)
	if err != nil || len(found.Topics) != 1 || found.Topics[0].ErrorCode != 0 {
		return nil
	}
	const unreported = math.MinInt32
	if may := found.Topics[0].AuthorizedOperations; may != unreported && may&(1<<kmsg.ACLOperationDescribeConfigs) == 0 {
		return nil
	}
	describe := kmsg.NewPtrDescribeConfigsRequest()
	describe.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}}
	described, err := describe.RequestWith(ctx, c)
	if err != nil || len(described.Resources) != 1 {
		return nil
	}
	configs := map[string]string{}
	for _, config := range described.Resources[0].Configs {
		if config.Value != nil {
			configs[config.Name] = *config.Value
		}
	}
	return configs
}
