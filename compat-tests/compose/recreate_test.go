package compose

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	firstBroker = "localhost:29092"
	partitions  = 6

	// Apache's examples keep their logs in the container.
	logsWithoutVolume = "/tmp/kraft-combined-logs"
)

// After "docker compose up -d" has replaced nodes by empty ones, the cluster serves without a command, a
// restart or a variable of Weir.
func TestRecreate(t *testing.T) {
	t.Run("one node", func(t *testing.T) {
		p := newProject(t, "one-broker.yaml")
		p.setVariable("KAFKA_LOG_DIRS", logsWithoutVolume, "broker")
		p.up()
		p.fill("localhost:9092", 1)
		p.setVariable("KAFKA_NUM_PARTITIONS", "4", "broker")
		p.up()
		p.fill("localhost:9092", 1)
	})

	t.Run("combined nodes", func(t *testing.T) {
		p := newProject(t, "three-brokers.yaml")
		p.up()
		p.fill(firstBroker, 3)
		p.compose("stop")
		p.empty("kafka-1")
		p.empty("kafka-2")
		p.up("kafka-1", "kafka-2")
		p.awaitCluster(firstBroker, 2, false)
		p.up()
		p.fill(firstBroker, 3)
		p.wantStatus("kafka-1:19092", `Node 3 has set-aside cluster data in /var/lib/kafka/data/`)
	})

	t.Run("dedicated controllers", func(t *testing.T) {
		p := newProject(t, "controllers.yaml")
		p.setVariable("KAFKA_LOG_DIRS", logsWithoutVolume, p.ServiceNames()...)
		p.setVariable("KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR", "1", "broker-1", "broker-2")
		p.publish("broker-1", "8081", 8081)
		p.publish("broker-2", "18081", 8081)
		p.publish("broker-1", "8082", 8082)
		p.up()
		p.fill(firstBroker, 2)
		p.useServices("first")

		p.setVariable("KAFKA_NUM_PARTITIONS", "4", "broker-1", "broker-2")
		p.up()
		p.writeAndRead(firstBroker, 2, "emptied", 0)
		p.wantStatus("broker-1:19092", `restarted empty.* 6 of checked`)
		p.useServices("second")

		brokers := p.process("broker-1") + p.process("broker-2")
		p.setVariable("KAFKA_NUM_PARTITIONS", "4", "controller-1", "controller-2", "controller-3")
		p.up()
		p.fill(firstBroker, 2)
		p.wantStatus("broker-1:19092", `Node 4 has set-aside cluster data.*\nNode 5 has set-aside cluster data`)
		p.useServices("third")
		if now := p.process("broker-1") + p.process("broker-2"); now != brokers {
			t.Errorf("the brokers have restarted:\n%s%s", brokers, now)
		}
	})

	t.Run("ZooKeeper", func(t *testing.T) {
		p := newProject(t, "zookeeper-cluster.yaml", "init-topics", "schema-registry", "rest-proxy")
		p.up()
		p.fill(firstBroker, 3)
		p.empty("kafka-1")
		p.up()
		p.writeAndRead(firstBroker, 3, "emptied", 4)
		p.wantStatus("kafka-1:9092", `restarted empty.* 2 of checked`)
	})

	t.Run("Redpanda", func(t *testing.T) {
		p := newProject(t, "redpanda-cluster.yaml")
		p.up()
		p.fill(firstBroker, 3)
		p.wantStatus("redpanda-1:9092", `(?s) voter .* voter `) // the others keep a quorum
		p.empty("redpanda-1")
		p.up()
		p.writeAndRead(firstBroker, 3, "emptied", 4)
		p.wantStatus("redpanda-1:9092", `restarted empty.* 2 of checked`)
	})
}

func (p *project) client(seed string, more ...kgo.Opt) *kgo.Client {
	p.t.Helper()
	c, err := kgo.NewClient(append(more, kgo.SeedBrokers(seed), kgo.Dialer(p.dial), kgo.MetadataMinAge(100*time.Millisecond))...)
	p.must(err)
	return c
}

// awaitCluster waits until the seed is in a cluster with a number of brokers. The topic tells the old
// cluster from a new one.
func (p *project) awaitCluster(seed string, brokers int, hasTopic bool) {
	p.t.Helper()
	p.await(func() error {
		c := p.client(seed)
		defer c.Close()
		ctx, cancel := context.WithTimeout(p.t.Context(), 10*time.Second)
		defer cancel()
		m, err := kadm.NewClient(c).Metadata(ctx)
		if err == nil && (len(m.Brokers) != brokers || m.Topics.Has(checkedTopic) != hasTopic) {
			err = fmt.Errorf("got brokers %v and topics %v; want %d brokers, and topic %s: %t", m.Brokers.NodeIDs(),
				m.Topics.Names(), brokers, checkedTopic, hasTopic)
		}
		return err
	})
}

// fill waits for a new cluster, and uses an unreplicated topic in it.
func (p *project) fill(seed string, brokers int) {
	p.t.Helper()
	p.awaitCluster(seed, brokers, false)
	c := p.client(seed)
	defer c.Close()
	_, err := kadm.NewClient(c).CreateTopic(p.t.Context(), partitions, 1, map[string]*string{"min.insync.replicas": new("1")}, checkedTopic)
	p.must(err)
	p.writeAndRead(seed, brokers, "filled", 0)
}

// writeAndRead writes to every partition. A new group must then read these records, and kept earlier ones.
func (p *project) writeAndRead(seed string, brokers int, group string, kept int) {
	p.t.Helper()
	p.awaitCluster(seed, brokers, true)
	ctx, cancel := context.WithTimeout(p.t.Context(), stepTimeout)
	defer cancel()
	c := p.client(seed, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumeTopics(checkedTopic), kgo.ConsumerGroup(group))
	defer c.Close()
	value := p.Name + time.Now().String()
	for n := range int32(partitions) {
		if err := c.ProduceSync(ctx, &kgo.Record{Topic: checkedTopic, Partition: n, Value: []byte(value)}).FirstErr(); err != nil {
			p.t.Fatalf("cannot write to partition %d: %v", n, err)
		}
	}
	isNew := map[bool]int{}
	for isNew[true] < partitions && ctx.Err() == nil {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { isNew[string(r.Value) == value]++ })
	}
	if isNew[true] != partitions || isNew[false] != kept {
		p.t.Fatalf("group %s read %d new and %d earlier records, want %d and %d", group, isNew[true], isNew[false], partitions, kept)
	}
	p.must(c.CommitUncommittedOffsets(ctx))
}

// wantStatus waits until all replicas are in sync, and the status matches a pattern.
func (p *project) wantStatus(server, pattern string) {
	p.t.Helper()
	service, _, _ := strings.Cut(server, ":")
	p.await(func() error {
		out, err := p.try("exec", "-T", service, "weir", "cluster", "status", "--wait", "0", "--bootstrap-server", server)
		if err == nil && !regexp.MustCompile(pattern).MatchString(out) {
			err = fmt.Errorf("the status does not match %s:\n%s", pattern, out)
		}
		return err
	})
}

// useServices checks that the brokers' schema registries and REST proxy work, and have no earlier state.
func (p *project) useServices(subject string) {
	p.t.Helper()
	registries := []string{"http://localhost:8081/subjects", "http://localhost:18081/subjects"}
	for _, url := range registries {
		p.wantResponse(url, "", "", `^\[\]`)
	}
	p.wantResponse(registries[0]+"/"+subject+"/versions", "application/json",
		`{"schema":"{\"type\":\"fixed\",\"size\":1,\"name\":\"`+subject+`\"}"}`, `"id":\d`)
	for _, url := range registries {
		p.wantResponse(url, "", "", `^\["`+subject+`"\]`)
	}
	// The partition has only the record of writeAndRead, and the schema is the same in each cluster.
	p.wantResponse("http://localhost:8082/topics/"+checkedTopic, "application/vnd.kafka.avro.v2+json",
		`{"value_schema":"\"int\"","records":[{"partition":0,"value":1}]}`, `"offset":1\b`)
	p.wantResponse(registries[1], "", "", checkedTopic+"-value")
}

// wantResponse repeats a request, which is a POST if it has a body, until it succeeds. Then the response
// must match a pattern, immediately for a POST.
func (p *project) wantResponse(url, contentType, body, pattern string) {
	p.t.Helper()
	client := &http.Client{Transport: &http.Transport{DialContext: p.dial, DisableKeepAlives: true}, Timeout: stepTimeout}
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	p.await(func() error {
		q, err := http.NewRequestWithContext(p.t.Context(), method, url, strings.NewReader(body))
		p.must(err)
		q.Header.Set("Content-Type", contentType)
		resp, err := client.Do(q)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err == nil && (resp.StatusCode != http.StatusOK || !regexp.MustCompile(pattern).Match(text)) {
			err = fmt.Errorf("%s %s: got %s %s, want %s", method, url, resp.Status, text, pattern)
		}
		if method == http.MethodPost && resp.StatusCode == http.StatusOK {
			p.must(err)
		}
		return err
	})
}
