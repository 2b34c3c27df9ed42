package console

import (
	"context"
	"io"
	"maps"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/metrics"
	"weir/client"
	"weir/client/fetch"
	"weir/internal/net/httpmemory"
	"weir/internal/report/findings"
	"weir/internal/report/permits"
	"weir/schema/records"
	"weir/security/web"
)

// cluster is a cluster with the rights of one request's sender.
type cluster struct {
	*clients
	caller  *web.Caller
	session *session // nil if the request has its own credentials, or needs none
	request string   // for the audit log
	lacks   permits.Lacks
}

// clients are the connections and caches that callers with the same ID share.
type clients struct {
	connection
	config  *Config
	schemas *records.Registry // nil if there is none

	records *recordReader
	state   *monitor
	drains  drainMeters

	findings findingsCache
	lastMenu atomic.Pointer[menu]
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
const clientID = findings.ConsoleClientID

// connect returns a client without waiting for the network. dial may be nil.
func connect(settings client.Properties, dial web.Dial, more ...kgo.Opt) (connection, error) {
	p := maps.Clone(settings)
	p.Default("client.id", clientID)
	p.Default("default.api.timeout.ms", "10000")
	more = append(more, kgo.BrokerMaxReadBytes(int32(responseLimit())), kgo.FetchMaxBytes(fetch.MaxBytes),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite(),
		kgo.ProducerBatchMaxBytes(maxForm))
	// A broker with outdated metadata closes new connections, and another broker can respond.
	more = append(more, kgo.AlwaysRetryEOF())
	if dial != nil {
		more = append(more, client.Dialer(dial))
	}
	c, err := client.NewService(p, clientID, io.Discard, more...)
	if err != nil {
		return connection{}, err
	}
	return connection{c, kadm.NewClient(c.Client)}, nil
}

func (s *Console) newClients(place *web.Place) (*clients, error) {
	config := &s.config
	settings, dial := client.Properties{}, config.Dial
	maps.Copy(settings, config.Client)
	if !config.isShared() {
		settings["bootstrap.servers"], dial = place.Caller().Bootstrap, place.Dial
	}
	// Only with DialWith can the brokers still expect the SASL exchange that Client describes.
	if config.Gate != nil || config.NeedsLogin() && config.DialWith == nil {
		settings["security.protocol"] = "PLAINTEXT"
	}
	c, err := connect(settings, dial)
	if err != nil {
		return nil, err
	}
	// The broker's traffic includes all topics and users.
	traffic := func(ctx context.Context) *metrics.Traffic {
		if config.Traffic == nil {
			return nil
		}
		if !config.isUnrestricted(place.Caller()) {
			if ok, _ := c.clusterAllows(ctx, kmsg.ACLOperationDescribe); !ok {
				return nil
			}
		}
		return new(config.Traffic())
	}
	schemas := config.registryFor(place)
	return &clients{connection: c, config: config, schemas: schemas, state: newMonitor(c, traffic),
		records: newRecordReader(c, records.Codec{Registry: schemas, Files: config.SchemaFiles})}, nil
}

// bounds returns the offsets of all partitions of a topic. since can be zero.
func (c *connection) bounds(ctx context.Context, t kadm.TopicDetail, since time.Time) map[int32]fetch.Bounds {
	return fetch.NewReader(c.Client, t, fetch.ReadMarked).Bounds(ctx, t.Partitions.Numbers(), since, 0)
}

// countOffsets returns the number of offsets of the partitions whose bounds are known, and whether
// these are all.
func countOffsets(bounds map[int32]fetch.Bounds) (n int64, complete bool) {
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
	topics, err := c.TopicMetadata(ctx, name)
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
