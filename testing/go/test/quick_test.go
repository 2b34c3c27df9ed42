package test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/IBM/sarama"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"

	weirtest "weir/testing/go"
)

// The clients begin with timers that outlast the waits, so only the quick ones end them.
const slowHeartbeat, slowSession = 20 * time.Second, time.Minute

// checkTimers runs a member of the group billing until it has sent three heartbeats and caught up.
func checkTimers(t *testing.T, kafka *weirtest.Kafka, consume func(context.Context)) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			consume(ctx)
		}
	}()
	defer func() {
		cancel()
		<-done
	}()
	heartbeats := kafka.Inject(weirtest.Fault{Keys: []string{"Heartbeat"}, Count: true})
	heartbeats.Wait(3)
	heartbeats.Remove()
	kafka.WaitPositions("billing")
	kafka.Produce("orders", weirtest.NewRecord{})
	kafka.WaitCaughtUp("billing")
}

func TestQuickFranzGo(t *testing.T) {
	kafka := use(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(kafka.Addrs()...), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"),
		kgo.AutoCommitInterval(weirtest.QuickInterval), kgo.HeartbeatInterval(weirtest.QuickInterval),
		kgo.MetadataMinAge(weirtest.QuickInterval))
	must(t, err)
	defer client.Close()
	checkTimers(t, kafka, func(ctx context.Context) { client.PollFetches(ctx) })
}

type marker struct{}

func (marker) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (marker) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (marker) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		session.MarkMessage(message, "")
	}
	return nil
}

func TestQuickSarama(t *testing.T) {
	kafka, config := use(t), sarama.NewConfig()
	config.Consumer.Group.Heartbeat.Interval, config.Consumer.Group.Session.Timeout = slowHeartbeat, slowSession
	config.Consumer.Offsets.AutoCommit.Interval = time.Hour
	group, err := sarama.NewConsumerGroup(kafka.Addrs(), "billing", weirtest.Quick(config))
	must(t, err)
	defer group.Close()
	checkTimers(t, kafka, func(ctx context.Context) { _ = group.Consume(ctx, []string{"orders"}, marker{}) })

	if config.Metadata.RefreshFrequency != weirtest.QuickInterval || config.Producer.Flush.Frequency != 0 {
		t.Errorf("got %+v and %+v", config.Metadata, config.Producer.Flush)
	}
}

func TestQuickKafkaGo(t *testing.T) {
	kafka := use(t)
	reader := kafkago.NewReader(*weirtest.Quick(&kafkago.ReaderConfig{Brokers: kafka.Addrs(), GroupID: "billing",
		Topic: "orders", HeartbeatInterval: slowHeartbeat, SessionTimeout: slowSession, CommitInterval: time.Hour}))
	defer reader.Close()
	checkTimers(t, kafka, func(ctx context.Context) { _, _ = reader.ReadMessage(ctx) })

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
