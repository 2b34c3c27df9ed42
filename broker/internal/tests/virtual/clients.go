package virtual

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"weir/internal/testkit/workload"
)

func (c *Cluster) clientOptions() []kgo.Opt {
	options := []kgo.Opt{kgo.SeedBrokers(*c.seeds.Load()...), kgo.Dialer(c.dial), kgo.AlwaysRetryEOF(), kgo.DisableClientMetrics()}
	if c.options.Secure {
		options = append(options, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()))
	}
	return options
}

func (c *Cluster) dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // as franz-go's own dialer
	defer cancel()
	conn, err := c.clients.Dial(ctx, network, address)
	if err != nil || c.tls == nil {
		return conn, err
	}
	secured := tls.Client(conn, c.tls)
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return secured, nil
}

// Client returns a new client, which is closed by Check or at the end of the story. It produces to
// the partition that each record specifies.
func (c *Cluster) Client(more ...kgo.Opt) *kgo.Client {
	client := c.newClient(more...)
	c.closers = append(c.closers, client.Close)
	return client
}

func (c *Cluster) newClient(more ...kgo.Opt) *kgo.Client {
	options := append(c.clientOptions(), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	client, err := kgo.NewClient(append(options, more...)...)
	c.Must(err)
	return client
}

func (c *Cluster) closeClients() {
	for _, closeClient := range c.closers {
		closeClient()
	}
	c.closers = nil
}

// CreateTopic creates a topic with a partition for each list of replicas, of which the first leads.
func (c *Cluster) CreateTopic(name string, replicas ...[]int32) {
	c.Logf("create topic %s on %v", name, replicas)
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for p, ids := range replicas {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(p), Replicas: ids})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, topic)
	client := c.newClient()
	defer client.Close()
	response, err := request.RequestWith(c.Context(), client)
	c.Must(err)
	c.Must(kerr.ErrorForCode(response.Topics[0].ErrorCode))
	c.AwaitMetadata()
}

// AwaitMetadata waits until every live node has published the metadata that the controller has now. A node
// that is cut off delays it until the node is fenced.
func (c *Cluster) AwaitMetadata() {
	client := c.newClient()
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.Context(), InSyncWithin)
	defer cancel()
	c.Must(workload.AwaitMetadata(ctx, client))
}

// Metadata returns a node's description of all topics.
func (c *Cluster) Metadata(id int32) (response *kmsg.MetadataResponse) {
	client := c.newClient(kgo.SeedBrokers(c.addresses(id)...))
	defer client.Close()
	c.Await(WritesWithin, fmt.Sprintf("node %d responds to Metadata", id), func(ctx context.Context) (err error) {
		response, err = kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.SeedBrokers()[0])
		return err
	})
	return response
}

// Topics returns the sorted names of the topics that a node knows.
func (c *Cluster) Topics(id int32) (names []string) {
	for _, t := range c.Metadata(id).Topics {
		names = append(names, *t.Topic)
	}
	slices.Sort(names)
	return names
}

// Partitions returns the partitions of a topic, as a node reports them.
func (c *Cluster) Partitions(id int32, topic string) []kmsg.MetadataResponseTopicPartition {
	for _, t := range c.Metadata(id).Topics {
		if *t.Topic == topic {
			return t.Partitions
		}
	}
	c.Fatalf("node %d does not know topic %s", id, topic)
	return nil
}

// Produce writes records with acks=all, and ends the story unless all are acknowledged within
// WritesWithin. Check expects to find those without a key, which compaction cannot remove.
func (c *Cluster) Produce(records ...*kgo.Record) {
	client := c.newClient(kgo.ProducerBatchMaxBytes(16 << 20))
	closeClient := sync.OnceFunc(client.Close)
	defer closeClient()
	// Only closing makes an idempotent producer give up records that it has sent.
	timeout := time.AfterFunc(WritesWithin, closeClient)
	defer timeout.Stop()
	for _, r := range client.ProduceSync(c.Context(), records...) {
		if r.Err != nil {
			c.Fatalf("%s-%d has not acknowledged a write within %v: %v", r.Record.Topic, r.Record.Partition, WritesWithin, r.Err)
		}
		if r.Record.Key == nil {
			c.written[r.Record.Topic] = append(c.written[r.Record.Topic], r.Record)
		}
	}
}

// Write appends n records to partition 0 of a topic, each in a batch of its own.
func (c *Cluster) Write(topic string, n int) {
	c.Logf("write %d records to %s", n, topic)
	for i := range n {
		c.Produce(&kgo.Record{Topic: topic, Value: fmt.Append(nil, i)})
	}
}

// Read returns the records of a topic, until none has arrived for ten seconds.
func (c *Cluster) Read(topic string) (all []*kgo.Record) {
	client := c.newClient(kgo.ConsumeTopics(topic))
	defer client.Close()
	for {
		ctx, cancel := context.WithTimeout(c.Context(), 10*time.Second)
		fetches := client.PollFetches(ctx)
		cancel()
		if errors.Is(fetches.Err(), context.DeadlineExceeded) {
			return all
		}
		c.Must(fetches.Err())
		all = append(all, fetches.Records()...)
	}
}

// GrowMetadata changes a topic's config until the nodes take a snapshot and shorten their metadata
// logs. A node that is absent meanwhile then needs the snapshot.
func (c *Cluster) GrowMetadata(via int32, topic string) {
	c.Logf("grow the metadata")
	client := c.newClient(kgo.SeedBrokers(c.addresses(via)...))
	defer client.Close()
	for i := range 1200 {
		c.Await(WritesWithin, "the config is changed", func(ctx context.Context) error {
			return changeConfig(ctx, client.SeedBrokers()[0], topic, i)
		})
	}
}

// changeConfig sets a config that has no effect to the nth of many values of almost 4 KiB.
func changeConfig(ctx context.Context, via *kgo.Broker, topic string, n int) error {
	value := fmt.Sprintf("0:%d%s", 1000+n, strings.Repeat(",1000000000:1000000000", 170))
	request := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "leader.replication.throttled.replicas", Value: &value}},
	}}}
	response, err := request.RequestWith(ctx, via)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Resources[0].ErrorCode)
}
