package test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/IBM/sarama"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"

	weirtest "weir/testing/go"
)

// The clients begin with timers that outlast the waits, so only the quick ones end them.
const slowHeartbeat, slowSession = 20 * time.Second, time.Minute

// run calls consume in a loop, until the result is called.
func run(t *testing.T, consume func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			consume(ctx)
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// slowHandler works on a record until it is released.
type slowHandler struct{ entered, released chan struct{} }

func newSlowHandler() slowHandler { return slowHandler{make(chan struct{}, 1), make(chan struct{})} }

func (h slowHandler) handle(ctx context.Context) {
	h.entered <- struct{}{}
	select {
	case <-h.released:
	case <-ctx.Done():
	}
}

// check gives the group billing a record. It requires quick heartbeats but no commit while the handler works, and
// then releases the handler.
func (h slowHandler) check(t *testing.T, kafka *weirtest.Kafka) {
	t.Helper()
	kafka.WaitPositions("billing")
	kafka.Produce("orders", weirtest.NewRecord{})
	select {
	case <-h.entered:
	case <-time.After(kafka.Timeout):
		t.Fatal("the handler has got no record")
	}
	// A quick commit timer would fire as often as the heartbeat's.
	heartbeats := kafka.Inject(weirtest.Fault{Keys: []string{"Heartbeat"}, Count: true})
	heartbeats.Wait(4)
	heartbeats.Remove()
	var group struct{ Partitions []struct{ Committed int64 } }
	kafka.Do("groups/describe", weirtest.Fields{"group": "billing"}, &group)
	if len(group.Partitions) != 1 || group.Partitions[0].Committed > 0 {
		t.Errorf("got %+v while the handler works, want one partition without a commit", group.Partitions)
	}
	close(h.released)
}

func TestQuickFranzGo(t *testing.T) {
	kafka, handler := use(t), newSlowHandler()
	client, err := kgo.NewClient(kgo.SeedBrokers(kafka.Addrs()...), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"),
		kgo.AutoCommitInterval(weirtest.QuickInterval), kgo.HeartbeatInterval(weirtest.QuickInterval),
		kgo.MetadataMinAge(weirtest.QuickInterval))
	must(t, err)
	defer client.Close()
	defer run(t, func(ctx context.Context) {
		client.PollFetches(ctx).EachRecord(func(*kgo.Record) { handler.handle(ctx) })
	})()
	handler.check(t, kafka)
	kafka.WaitCaughtUp("billing")
}

func (slowHandler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (slowHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (h slowHandler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		h.handle(session.Context())
		session.MarkMessage(message, "")
	}
	return nil
}

func TestQuickSarama(t *testing.T) {
	kafka, handler, config := use(t), newSlowHandler(), sarama.NewConfig()
	config.Consumer.Group.Heartbeat.Interval, config.Consumer.Group.Session.Timeout = slowHeartbeat, slowSession
	config.Consumer.Offsets.AutoCommit.Interval = time.Hour
	group, err := sarama.NewConsumerGroup(kafka.Addrs(), "billing", weirtest.Quick(config))
	must(t, err)
	defer group.Close()
	defer run(t, func(ctx context.Context) { _ = group.Consume(ctx, []string{"orders"}, handler) })()
	handler.check(t, kafka)
	kafka.WaitCaughtUp("billing")

	if config.Metadata.RefreshFrequency != weirtest.QuickInterval || config.Producer.Flush.Frequency != 0 {
		t.Errorf("got %+v and %+v", config.Metadata, config.Producer.Flush)
	}
}

func TestQuickKafkaGo(t *testing.T) {
	kafka, handler := use(t), newSlowHandler()
	reader := kafkago.NewReader(*weirtest.Quick(&kafkago.ReaderConfig{Brokers: kafka.Addrs(), GroupID: "billing",
		Topic: "orders", HeartbeatInterval: slowHeartbeat, SessionTimeout: slowSession, CommitInterval: time.Hour}))
	defer reader.Close()
	stop := run(t, func(ctx context.Context) {
		if _, err := reader.ReadMessage(ctx); err == nil {
			handler.handle(ctx)
		}
	})
	defer stop()
	handler.check(t, kafka)
	stop()
	must(t, reader.Close()) // commits
	kafka.WaitCaughtUp("billing")

	transport := weirtest.Quick(&kafkago.Transport{})
	defer transport.CloseIdleConnections()
	writer := weirtest.Quick(&kafkago.Writer{Addr: kafkago.TCP(kafka.Addrs()...), Transport: transport})
	defer writer.Close()
	must(t, writer.WriteMessages(t.Context(), kafkago.Message{Topic: "orders"}))
	if writer.BatchTimeout != weirtest.QuickInterval || transport.MetadataTTL != weirtest.QuickInterval {
		t.Errorf("got the batch timeout %v and the metadata TTL %v", writer.BatchTimeout, transport.MetadataTTL)
	}
	c := weirtest.Quick(&kafkago.ReaderConfig{HeartbeatInterval: time.Millisecond})
	if c.CommitInterval != 0 || c.HeartbeatInterval != time.Millisecond {
		t.Errorf("synchronous commits or a shorter timer have changed: %+v", c)
	}
}

func TestQuickRejectsOtherTypes(t *testing.T) {
	defer func() { wantText(t, recover(), "not **sarama.Config") }()
	weirtest.Quick(new(sarama.NewConfig()))
}

func TestHintIsPrintedOnce(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"hint": "it was slow"}`)
	}))
	defer server.Close()
	out, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	must(t, err)
	defer out.Close()
	defer func(old *os.File) { os.Stderr = old }(os.Stderr)
	os.Stderr = out

	kafka := (&weirtest.Broker{ControlURL: server.URL}).Use(t)
	kafka.WaitCaughtUp("billing")
	kafka.WaitCaughtUp("billing")
	if got, err := os.ReadFile(out.Name()); string(got) != "weirtest: TestHintIsPrintedOnce: it was slow\n" {
		t.Errorf("got %q, %v", got, err)
	}
}
