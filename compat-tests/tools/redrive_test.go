package tools

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

// The applications fail every record, so a returned record becomes a dead letter again.
func TestRedrive(t *testing.T) {
	b := compat.Start(t, "share.coordinator.state.topic.num.partitions=1")
	binary, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	weir := func(input, line string) string {
		t.Helper()
		r := run(t, strings.NewReader(input), binary, append(strings.Fields(line), "--bootstrap-server", b.Addr)...)
		if r.code != 0 {
			t.Fatalf("weir %s: exit code %d\n%s%s", line, r.code, r.stdout, r.stderr)
		}
		return r.stdout
	}
	deadTopics := map[string]string{"spring": "spring-dlt", "retried": "retried-dlt", "connect": "dlq.connect", "share": "dlq.share"}
	weir("", "topics create retried-retry -p 1")
	for topic, dead := range deadTopics {
		weir("", "topics create -p 3 "+topic)
		weir("", "topics create -p 1 --set errors.deadletterqueue.group.enable=true "+dead)
		weir(`{"partition":1,"key":"k","value":"not JSON","headers":{"trace":"7"}}`, "produce --json --keep-partitions "+topic)
	}
	weir("", "kafka-configs --alter --group share --add-config share.auto.offset.reset=earliest,errors.deadletterqueue.topic.name=dlq.share")
	background(t, "started", "DeadLetters", b.Addr)
	startFailingSink(t, b)
	for topic, dead := range deadTopics {
		for round := 1; round <= 2; round++ {
			awaitRecords(t, b, dead, round)
			contains(t, weir("", "topics redrive --where @key=k "+dead), ": 1 record of topic "+dead+" returned")
		}
		for _, r := range awaitRecords(t, b, topic, 3) {
			if got := fmt.Sprintf("%d %s %s %s", r.Partition, r.Key, r.Value, r.Headers); got != "1 k not JSON [{trace 7}]" {
				t.Errorf("offset %d of %s: %.1000q", r.Offset, topic, got)
			}
		}
	}
	awaitRecords(t, b, "retried-retry", 6) // each returned record got all its retries
}

func awaitRecords(t *testing.T, b *compat.Broker, topic string, n int) (all []*kgo.Record) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for ctx := compat.WaitContext(t); len(all) < n; all = append(all, c.PollFetches(ctx).Records()...) {
		if ctx.Err() != nil {
			t.Fatalf("%s has %d records, want %d", topic, len(all), n)
		}
	}
	return all
}

// startFailingSink starts Kafka Connect with a sink that expects JSON in the topic connect.
func startFailingSink(t *testing.T, b *compat.Broker) {
	url, file := "http://"+compat.FreeAddress(t), filepath.Join(t.TempDir(), "worker.properties")
	settings := fmt.Sprintf(`bootstrap.servers=%s
listeners=%s
group.id=workers
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
`, b.Addr, url)
	for _, store := range []string{"config", "offset", "status"} {
		settings += fmt.Sprintf("%[1]s.storage.topic=%[1]s\n%[1]s.storage.replication.factor=1\n", store)
	}
	script, err := compat.KafkaScript()
	if err == nil {
		err = os.WriteFile(file, []byte(settings), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	compat.Begin(t, exec.Command(script, "connect", file))
	sink := fmt.Sprintf(`{"name": "sink", "config": {"connector.class": "LinesSink", "file": %q, "topics": "connect",
		"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dlq.connect",
		"errors.deadletterqueue.context.headers.enable": "true"}}`, file+".out")
	for ctx, tick := compat.WaitContext(t), time.Tick(200*time.Millisecond); ctx.Err() == nil; <-tick {
		if resp, err := http.Post(url+"/connectors", "application/json", strings.NewReader(sink)); err == nil {
			if resp.Body.Close(); resp.StatusCode == http.StatusCreated {
				return
			}
		}
	}
	t.Fatal("Kafka Connect has not created the sink")
}
