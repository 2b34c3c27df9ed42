package producers

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) { compat.Main(m) }

func TestRunningProducersContinue(t *testing.T) {
	all := libraries(t)
	t.Run("reset", func(t *testing.T) {
		b, url := compat.StartResettable(t)
		x := start(t, b.Addr, all, "franz-go", "franz-go-2.7", "sarama", "java", "librdkafka", "kafkajs")
		for range 2 {
			compat.Reset(t, url)
			x.createTopics()
			x.writeAndCheck()
		}
	})
	t.Run("topic created again", func(t *testing.T) {
		x := start(t, compat.Start(t).Addr, all, "franz-go-2.7", "sarama", "java", "librdkafka", "kafkajs")
		deleted, err := x.admin().DeleteTopics(compat.WaitContext(t), x.topics()...)
		check(t, errors.Join(err, deleted.Error()))
		x.createTopics()
		x.writeAndCheck()
	})
	t.Run("Kafka's files", func(t *testing.T) {
		kafka := compat.StartKafka(t, "4.4.0", "KAFKA_OPTS=-XX:TieredStopAtLevel=1")
		x := start(t, kafka.Addr, all)
		kafka.Stop(t)
		kafka.StartOnData(t, "listeners=PLAINTEXT://"+x.addr)
		x.writeAndCheck()
	})
	t.Run("branch", func(t *testing.T) {
		source := compat.Start(t, "listeners=PLAINTEXT://"+compat.FreeAddress(t))
		if source.IsKafka() {
			t.Skip("Kafka has no branches")
		}
		x := start(t, source.Addr, all)
		source.Stop(t)
		// The branch takes the address that the producers know.
		compat.Start(t, "listeners=PLAINTEXT://"+x.addr, "branch="+source.StartOnData(t).Addr)
		x.writeAndCheck()
	})
}

// running are producers that stay connected. Each has a topic of its own, so that no other producer
// writes the first record of its partition.
type running struct {
	t         *testing.T
	addr      string
	producers map[string]send // by topic
	want      []string        // the values in each topic
	next      int
}

// start starts an idempotent producer of each library and a transactional one of some, and lets them
// write.
func start(t *testing.T, addr string, all map[string]library, transactional ...string) *running {
	x := &running{t: t, addr: addr, producers: map[string]send{}}
	for name, open := range all {
		x.producers[name] = open(t, addr, name, "")
	}
	for _, name := range transactional {
		id := name + "-transactions"
		x.producers[id] = all[name](t, addr, id, id)
	}
	x.createTopics()
	x.writeAndCheck()
	return x
}

func (x *running) topics() []string    { return slices.Collect(maps.Keys(x.producers)) }
func (x *running) admin() *kadm.Client { return kadm.NewClient(connect(x.t, x.addr)) }

func (x *running) createTopics() {
	x.t.Helper()
	created, err := x.admin().CreateTopics(compat.WaitContext(x.t), 1, 1, nil, x.topics()...)
	check(x.t, errors.Join(err, created.Error()))
	// Kafka opens the logs later, and sarama retries only three times.
	ends, err := x.admin().ListEndOffsets(compat.WaitContext(x.t), x.topics()...)
	check(x.t, errors.Join(err, ends.Error()))
	x.want = nil
}

// writeAndCheck lets all producers write, and checks that each topic has its records once, in order.
func (x *running) writeAndCheck() {
	x.t.Helper()
	var values []string
	for range 8 {
		values = append(values, fmt.Sprint(x.next))
		x.next++
	}
	x.want = append(x.want, values...)
	var all sync.WaitGroup
	for topic, send := range x.producers {
		all.Go(func() {
			if err := send(values); err != nil {
				x.t.Errorf("%s: %v", topic, err)
			}
		})
	}
	if all.Wait(); x.t.Failed() {
		x.t.FailNow()
	}
	for topic := range x.producers {
		if got := x.read(topic); !slices.Equal(got, x.want) {
			x.t.Fatalf("%s has %q, want %q", topic, got, x.want)
		}
	}
}

// read returns all values of a topic, including those of aborted transactions.
func (x *running) read(topic string) (values []string) {
	x.t.Helper()
	ctx := compat.WaitContext(x.t)
	c := connect(x.t, x.addr, kgo.ConsumeTopics(topic), kgo.KeepControlRecords(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer c.Close()
	ends, err := kadm.NewClient(c).ListEndOffsets(ctx, topic)
	check(x.t, errors.Join(err, ends.Error()))
	for next := int64(0); next < ends[topic][0].Offset; {
		fetches := c.PollFetches(ctx)
		check(x.t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			if next = r.Offset + 1; !r.Attrs.IsControl() {
				values = append(values, string(r.Value))
			}
		})
	}
	return values
}

func connect(t *testing.T, addr string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(addr))...)
	check(t, err)
	t.Cleanup(c.Close)
	return c
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
