package proxied

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/clients"
)

// brokers is also the number of a topic's partitions and replicas.
const brokers = 3

var clusterConfig = compat.ClusterConfig{Brokers: brokers, SASL: true, Settings: []string{
	"group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=6", "min.insync.replicas=2",
}}

// setups returns all that are possible, or with -short the given ones.
func setups(short ...setup) []setup {
	if testing.Short() {
		return short
	}
	return []setup{
		{"ports", none}, {"ports", passthrough}, {"ports", own},
		{"single", none}, {"single", own},
		{"sni", none}, {"sni", passthrough}, {"sni", own},
	}
}

func TestEveryClientReadsAllPartitions(t *testing.T) {
	cluster := compat.StartCluster(t, clusterConfig)
	direct := connect(t, cluster)
	topic := compat.TopicName(t)
	createTopics(t, direct, topic)
	var want []clients.Record
	for p := range int32(brokers) {
		r := &kgo.Record{Topic: topic, Partition: p, Value: fmt.Append(nil, "value-", p)}
		check(t, direct.ProduceSync(compat.WaitContext(t), r).FirstErr())
		want = append(want, clients.Record{Value: string(r.Value), Partition: p})
	}
	for _, s := range setups(setup{"ports", none}, setup{"single", own}, setup{"sni", passthrough}) {
		t.Run(s.String(), func(t *testing.T) {
			to := startService(t, s, cluster).to
			clients.Each(t, func(t *testing.T, c clients.Client) {
				t.Parallel()
				group := s.String() + "-" + c.Name
				clients.AwaitCoordinator(t, clients.Target{Bootstrap: cluster.Seeds()}, group)
				consumer, err := c.Consumer(t, to, group, topic)
				check(t, err)
				got, err := consumer.Read(compat.WaitContext(t), len(want))
				check(t, errors.Join(err, consumer.Close()))
				slices.SortFunc(got, func(a, b clients.Record) int { return int(a.Partition - b.Partition) })
				if !slices.Equal(got, want) {
					t.Errorf("read %v, want %v", got, want)
				}
			})
		})
	}
}

// connect returns a client that does not use the proxy.
func connect(t *testing.T, cluster compat.Cluster) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster[0].Addr, cluster[1].Addr),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond))
	check(t, err)
	t.Cleanup(client.Close)
	return client
}

// createTopics creates topics, of which each broker leads one partition.
func createTopics(t *testing.T, direct *kgo.Client, topics ...string) {
	t.Helper()
	created, err := kadm.NewClient(direct).CreateTopics(compat.WaitContext(t), brokers, brokers, nil, topics...)
	check(t, errors.Join(err, created.Error()))
	compat.AwaitMetadata(t, direct)
	awaitPreferredLeaders(t, direct, topics, brokers)
}

// awaitPreferredLeaders waits until all partitions are in sync and have their preferred leaders, and the
// broker with the given id leads a part of each topic.
func awaitPreferredLeaders(t *testing.T, direct *kgo.Client, topics []string, id int32) {
	t.Helper()
	ctx, admin := compat.WaitContext(t), kadm.NewClient(direct)
	await(t, func() error {
		m, err := admin.Metadata(ctx)
		if err = errors.Join(err, m.Topics.Error()); err != nil {
			return err
		}
		led := map[string]bool{}
		m.Topics.EachPartition(func(p kadm.PartitionDetail) {
			led[p.Topic] = led[p.Topic] || p.Leader == id
			if len(p.ISR) != brokers || len(p.Replicas) != brokers || p.Leader != p.Replicas[0] {
				err = fmt.Errorf("a partition is under-replicated or lacks its preferred leader: %+v", p)
			}
		})
		if err != nil {
			_, electionErr := admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, m.Topics.TopicsSet())
			return errors.Join(err, electionErr)
		}
		if i := slices.IndexFunc(topics, func(topic string) bool { return !led[topic] }); i >= 0 {
			return fmt.Errorf("broker %d leads no partition of %s", id, topics[i])
		}
		ends, err := admin.ListEndOffsets(ctx, topics...) // Kafka opens the logs later
		return errors.Join(err, ends.Error())
	})
}

// await waits until a condition returns nil.
func await(t *testing.T, condition func() error) {
	t.Helper()
	for ctx := compat.WaitContext(t); ; time.Sleep(200 * time.Millisecond) { // clients can only poll
		err := condition()
		if err == nil {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("after %v: %v", compat.WaitLimit, err)
		}
	}
}
