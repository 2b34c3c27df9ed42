package console

import (
	"context"
	"io"
	"maps"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/console/registry"
	"weir/internal/httpmemory"
)

// cluster is a cluster with the rights of one user.
type cluster struct {
	connection
	user    string             // has logged in, or ""
	schemas *registry.Registry // nil if there is none
	known   bool               // the schema registry knows the user

	records *recordReader
	state   *monitor
	drains  drainMeters

	findings findingsCache
}

// connection sends requests to the brokers, and finds topics and offsets.
type connection struct {
	*client.Client
	admin *kadm.Client
}

// maxResponse is the size of the largest response that the console reads. A batch of records can
// be larger: then the console says so instead of showing it.
const maxResponse = 16_000_000

// responseLimit returns maxResponse, or less under a memory limit.
func responseLimit() int { return max(httpmemory.Scale(maxResponse), maxResponse/4) }

// clientID is the client.id of the console.
const clientID = "weir-console"

func newCluster(config Config, user string, more ...kgo.Opt) (*cluster, error) {
	p := maps.Clone(config.Client)
	p.Default("client.id", clientID)
	p.Default("default.api.timeout.ms", "10000")
	more = append(more, kgo.BrokerMaxReadBytes(int32(responseLimit())), kgo.FetchMaxBytes(client.FetchBytes),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite(),
		kgo.ProducerBatchMaxBytes(maxForm))
	// A broker with outdated metadata closes new connections, and another broker can respond.
	more = append(more, kgo.AlwaysRetryEOF())
	if config.Dial != nil {
		more = append(more, client.Dialer(config.Dial))
	}
	c, err := client.New(p, "weir-console", io.Discard, more...)
	if err != nil {
		return nil, err
	}
	shared := connection{c, kadm.NewClient(c.Client)}
	return &cluster{
		connection: shared,
		user:       user,
		schemas:    config.schemas,
		known:      config.RegistryLogin,
		records:    newRecordReader(shared, config.schemas),
		state:      newMonitor(shared, config.Traffic),
	}, nil
}

// bounds returns the offsets of all partitions of a topic. since can be zero.
func (c *connection) bounds(ctx context.Context, t kadm.TopicDetail, since time.Time) map[int32]client.Bounds {
	return c.NewReader(t, client.ReadMarked).Bounds(ctx, t.Partitions.Numbers(), since, 0)
}

// countOffsets returns the number of offsets of the partitions whose bounds are known, and whether
// these are all.
func countOffsets(bounds map[int32]client.Bounds) (n int64, complete bool) {
	complete = true
	for _, b := range bounds {
		n += b.End - b.Start
		complete = complete && b.Err == nil
	}
	return n, complete
}

// readSizes returns the bytes on disk of partitions, of all replicas together. Without the right to
// know them it returns nothing.
func readSizes(
	ctx context.Context, state *client.ClusterState, topics kadm.TopicsSet,
) map[client.TopicPartition]int64 {
	out := map[client.TopicPartition]int64{}
	all, _ := state.LogDirs(ctx, topics)
	all.Each(func(d kadm.DescribedLogDir) {
		for topic, partitions := range d.Topics {
			for p, state := range partitions {
				out[client.TopicPartition{Topic: topic, Partition: p}] += state.Size
			}
		}
	})
	return out
}

// topic returns the metadata of a topic.
func (c *connection) topic(ctx context.Context, name string) (kadm.TopicDetail, error) {
	if err := client.CheckTopicName(name); err != nil {
		return kadm.TopicDetail{}, notFound("Topic %s does not exist.", safe(name))
	}
	// kgo remembers for a while that a topic does not exist.
	if err := c.refresh(ctx, name); err != nil {
		return kadm.TopicDetail{}, err
	}
	topics, err := c.admin.ListTopicsWithInternal(ctx, name)
	t := topics[name]
	if client.IsDenied(err) || client.IsDenied(t.Err) {
		return t, &failure{http.StatusForbidden, "Your user lacks Describe on topic " + name + "."}
	}
	if err != nil {
		return t, err
	}
	if t.Err != nil || len(t.Partitions) == 0 {
		return t, notFound("Topic %s does not exist.", name)
	}
	return t, nil
}

// refresh makes the client ask a broker for the metadata of a topic, whatever it remembers.
func (c *connection) refresh(ctx context.Context, name string) error {
	q := kmsg.NewPtrMetadataRequest()
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = &name
	q.Topics = append(q.Topics, topic)
	_, err := c.Client.Client.RequestCachedMetadata(ctx, q, 1)
	return err
}
