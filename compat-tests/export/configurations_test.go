package export

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

// Lines of server.properties. quickStart is the file of Kafka 4.4, on loopback.
var (
	combinedNode = []string{
		"process.roles=broker,controller", "node.id=$ID",
		"listeners=PLAINTEXT://127.0.0.1:$PORT,CONTROLLER://127.0.0.1:$CONTROLLER_PORT",
		"inter.broker.listener.name=PLAINTEXT", "controller.listener.names=CONTROLLER",
		"offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1",
		"transaction.state.log.min.isr=1",
	}
	quickStart = slices.Concat(combinedNode, []string{
		"controller.quorum.bootstrap.servers=localhost:$CONTROLLER_PORT",
		"advertised.listeners=PLAINTEXT://localhost:$PORT,CONTROLLER://localhost:$CONTROLLER_PORT",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL," +
			"SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
		"num.network.threads=3", "num.io.threads=8", "socket.send.buffer.bytes=102400",
		"socket.receive.buffer.bytes=102400", "socket.request.max.bytes=104857600", "log.dirs=$DIR/data",
		"num.partitions=1", "num.recovery.threads.per.data.dir=2",
		"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
		"log.retention.hours=168", "log.segment.bytes=1073741824", "log.retention.check.interval.ms=300000",
	})
)

func staticVoters(more ...string) []string {
	return slices.Concat(combinedNode, more, []string{"controller.quorum.voters=$VOTERS", "offsets.topic.num.partitions=5"})
}

type topicConfigs map[string]map[string]string

// legacyTopics have configs that Kafka 3.9 accepts and Kafka 4.4 does not.
var legacyTopics = topicConfigs{
	"legacy": {
		"message.format.version": "2.8", "message.downconversion.enable": "false",
		"message.timestamp.difference.max.ms": "86400000",
	},
	"tiny": {"segment.bytes": "10000"},
}

// configuration is a way in which people run Kafka.
type configuration struct {
	name             string
	before, onExport string // versions of Kafka
	install          compat.InstallConfig
	topics           topicConfigs // created in Kafka
	weirTopics       topicConfigs // created in Weir
	brokerConfigs    map[string]string
}

var configurations = []configuration{{
	name: "quick start", before: "4.4.0", onExport: "4.4.0",
	install: compat.InstallConfig{Nodes: 1, Properties: quickStart},
}, {
	name: "static voters", before: "4.4.0", onExport: "4.4.0",
	install: compat.InstallConfig{Nodes: 1, Properties: staticVoters(
		"log.dirs=$DIR/data", "log.index.size.max.bytes=120", "log.index.interval.bytes=100")},
	topics: topicConfigs{"small-index": {"segment.index.bytes": "48", "index.interval.bytes": "0"}},
	weirTopics: topicConfigs{
		"no-index": {"segment.index.bytes": "4"}, "one-entry": {"segment.index.bytes": "24"},
	},
}, {
	name: "3.9 to 4.4", before: "3.9.1", onExport: "4.4.0",
	install: compat.InstallConfig{Nodes: 1, Properties: staticVoters("log.dirs=$DIR/data")},
	topics:  legacyTopics, brokerConfigs: map[string]string{"log.segment.bytes": "500000"},
}, {
	name: "3.9 to 3.9", before: "3.9.1", onExport: "3.9.1",
	install: compat.InstallConfig{Nodes: 1, Properties: staticVoters("log.dirs=$DIR/data")},
	topics:  legacyTopics,
}, {
	name: "two log directories", before: "4.4.0", onExport: "4.4.0",
	install: compat.InstallConfig{Nodes: 1, Properties: staticVoters("log.dirs=$DIR/a,$DIR/b")},
}, {
	name: "non-root user", before: "4.4.0", onExport: "4.4.0",
	install: compat.InstallConfig{Nodes: 1, User: 41001, Properties: staticVoters(
		"log.dirs=$DIR/data", "metadata.log.dir=$DIR/metadata")},
}, {
	name: "dynamic quorum of three", before: "4.4.0", onExport: "4.4.0",
	install: compat.InstallConfig{Nodes: 3, Properties: slices.Concat(combinedNode, []string{
		"controller.quorum.bootstrap.servers=$CONTROLLERS", "log.dirs=$DIR/data", "offsets.topic.num.partitions=5",
		"default.replication.factor=3", "min.insync.replicas=2", "offsets.topic.replication.factor=3",
		// for a busy machine
		"controller.quorum.fetch.timeout.ms=10000", "controller.quorum.election.timeout.ms=5000",
		"controller.quorum.request.timeout.ms=10000", "initial.broker.registration.timeout.ms=240000",
	})},
}}

// Data moves from Kafka to Weir and back, while producers keep running and server.properties stays
// the same. Kafka starts first on the export, and then on its original directories.
func TestConfigurations(t *testing.T) {
	for _, c := range configurations {
		t.Run(c.name, func(t *testing.T) {
			site := compat.Install(t, c.before, c.install)
			x := &trip{cluster: site.StartKafka(t, c.before)}
			x.bed = bed{t, x.cluster[0]}
			x.create(topicConfigs{"orders": nil, "late": nil})
			x.create(c.topics)
			x.setBrokerConfigs(c.brokerConfigs)
			x.topics = append(slices.Collect(maps.Keys(c.topics)), "orders")
			x.work("kafka")
			inKafka := maps.Clone(x.committed)
			x.leave()

			x.arrive(site.StartWeir(t))
			x.work("weir")
			x.changeConfigs(c.topics)
			x.create(c.weirTopics)
			x.writeOnce(c.weirTopics)
			x.leave()

			restore := site.ReplaceWithExport(t)
			x.arrive(site.StartKafka(t, c.onExport))
			x.checkOffsets(x.committed)
			x.work("export")
			x.writeOnce(c.weirTopics)
			x.checkRecords(slices.Concat(x.topics, slices.Collect(maps.Keys(c.weirTopics))))
			x.killAll(x.cluster)

			restore()
			x.forgetRecords()
			x.arrive(site.StartKafka(t, c.before))
			x.checkOffsets(inKafka)
			x.work("original")
			// Each producer has sequence number 0 here, so two with the same id lose a record.
			for _, p := range x.producers {
				x.write(p.client, "late", "late record of "+p.name)
			}
			x.checkRecords(append(x.topics, "late"))
		})
	}
}

// trip is the state of the clients, which outlive the brokers.
type trip struct {
	bed
	cluster   compat.Cluster
	topics    []string // that the running producers write to
	producers []*runningProducer
	written   []string         // acknowledged values, except those of the running producers
	committed map[string]int64 // by group
}

// runningProducer writes numbered records, one after the other, until the test ends.
type runningProducer struct {
	name   string
	client *kgo.Client
	from   int64        // the first number that the broker must have
	acked  atomic.Int64 // how many records are acknowledged
}

func (p *runningProducer) value(n int64) string { return fmt.Sprint(p.name, " ", n) }

func (x *trip) arrive(c compat.Cluster) {
	x.broker, x.cluster = c[0], c
	x.awaitInSync()
}

func (x *trip) leave() {
	if len(x.cluster) == 1 {
		x.broker.Stop(x)
	} else {
		x.stopAll(x.cluster)
	}
}

func (x *trip) create(topics topicConfigs) {
	x.Helper()
	for name, configs := range topics {
		all := map[string]*string{}
		for k, v := range configs {
			all[k] = &v
		}
		_, err := kadm.NewClient(x.connect()).CreateTopic(x.limit(), 2, -1, all, name)
		x.check(err)
	}
}

func (x *trip) setBrokerConfigs(configs map[string]string) {
	x.Helper()
	for name, value := range configs {
		r, err := kadm.NewClient(x.connect()).AlterBrokerConfigs(x.limit(), []kadm.AlterConfig{{Name: name, Value: &value}})
		x.check(err)
		x.check(r[0].Err)
	}
}

func (x *trip) changeConfigs(topics topicConfigs) {
	x.Helper()
	for name := range topics {
		change := []kadm.AlterConfig{{Name: "retention.ms", Value: kadm.StringPtr("86400000")}}
		r, err := kadm.NewClient(x.connect()).AlterTopicConfigs(x.limit(), change, name)
		x.check(err)
		x.check(r[0].Err)
	}
}

// work starts one more producer, waits until all producers have written more, and commits offsets.
func (x *trip) work(name string) {
	x.Helper()
	x.startProducer(name)
	for _, p := range x.producers {
		enough := p.acked.Load() + 60
		x.await("records of the producer "+p.name, func(*kadm.Client) bool { return p.acked.Load() >= enough || x.Failed() })
	}
	if x.committed == nil {
		x.committed = map[string]int64{}
	}
	for _, group := range []string{"billing", "since-" + name} {
		x.committed[group] = int64(len(x.producers))
		offsets := kadm.Offsets{}
		offsets.AddOffset("orders", 0, x.committed[group], -1)
		x.await("the commit of "+group, func(a *kadm.Client) bool { return a.CommitAllOffsets(x.limit(), group, offsets) == nil })
	}
}

func (x *trip) startProducer(name string) {
	p := &runningProducer{name: name, client: x.connect(kgo.MetadataMinAge(100*time.Millisecond), kgo.ProducerLinger(0),
		kgo.AlwaysRetryEOF(), // a broker that stops can close a new connection before responding
		kgo.UnknownTopicRetries(-1), kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }))}
	x.producers = append(x.producers, p)
	t, topics := x.T, slices.Clone(x.topics)
	done := make(chan struct{})
	t.Cleanup(func() {
		p.client.Close() // fails the record that waits for a broker
		<-done
	})
	go func() {
		defer close(done)
		pace := time.NewTicker(20 * time.Millisecond)
		defer pace.Stop()
		for n := int64(0); t.Context().Err() == nil; n++ {
			r := &kgo.Record{Topic: topics[n/2%int64(len(topics))], Partition: int32(n % 2), Value: []byte(p.value(n))}
			if err := p.client.ProduceSync(context.Background(), r).FirstErr(); err != nil {
				if !errors.Is(err, kgo.ErrClientClosed) {
					t.Errorf("record %q: %v", r.Value, err)
				}
				return
			}
			p.acked.Store(n + 1)
			<-pace.C
		}
	}()
}

func (x *trip) write(c *kgo.Client, topic, value string) {
	x.Helper()
	x.check(c.ProduceSync(x.limit(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
	x.written = append(x.written, value)
}

func (x *trip) writeOnce(topics topicConfigs) {
	x.Helper()
	c := x.connect(kgo.ProducerLinger(0))
	for name := range topics {
		for range 20 {
			x.write(c, name, fmt.Sprint("single ", len(x.written)))
		}
	}
}

// forgetRecords expects only records that are sent from now on. No broker runs, so each producer
// has at most one record whose acknowledgement is on its way.
func (x *trip) forgetRecords() {
	x.written = nil
	for _, p := range x.producers {
		p.from = p.acked.Load() + 1
	}
}

// checkRecords checks that the broker has each acknowledged record exactly once.
func (x *trip) checkRecords(topics []string) {
	x.Helper()
	want := slices.Clone(x.written)
	for _, p := range x.producers {
		for n, acked := p.from, p.acked.Load(); n < acked; n++ {
			want = append(want, p.value(n))
		}
	}
	count := map[string]int{}
	for _, line := range x.records(kgo.ReadCommitted(), topics...) {
		if m := recordValue.FindStringSubmatch(line); m != nil {
			count[m[1]]++
		}
	}
	x.Logf("%d acknowledged records of %d producers", len(want), len(x.producers))
	if wrong := slices.DeleteFunc(want, func(v string) bool { return count[v] == 1 }); len(wrong) > 0 {
		x.Fatalf("%d acknowledged records are missing or repeated; %q is there %d times", len(wrong), wrong[0], count[wrong[0]])
	}
}

// recordValue finds the value in a line of describeRecord.
var recordValue = regexp.MustCompile(`: =(.*) \[\], control false`)

func (x *trip) checkOffsets(want map[string]int64) {
	x.Helper()
	x.awaitCoordinators()
	for group, at := range want {
		offsets, err := kadm.NewClient(x.connect()).FetchOffsets(x.limit(), group)
		x.check(err)
		if got, ok := offsets.Lookup("orders", 0); !ok || got.At != at {
			x.Errorf("group %s has the offsets %v, want %d", group, offsets, at)
		}
	}
}
