package compose

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// file is a compose file, and what its readers expect of it.
type file struct {
	name    string
	seeds   string // where the file's first comment sends the clients
	login   sasl.Mechanism
	brokers int
	inside  string         // where other containers find the brokers, if they need no login
	others  []string       // services of other images
	topics  map[string]int // partitions of the topics that exist after the start
	ends    string         // a service that ends by itself

	registry string // where the file's first comment sends the clients of a schema registry
}

// files has every file of the folder but connect.yaml, which TestConnect starts.
var files = []file{
	{name: "one-broker.yaml", seeds: "localhost:9092", brokers: 1},
	{name: "three-brokers.yaml", seeds: "localhost:29092,localhost:39092,localhost:49092", brokers: 3, inside: "kafka-2:19092"},
	{name: "controllers.yaml", seeds: "localhost:29092,localhost:39092", brokers: 2, inside: "broker-1:19092"},
	{name: "confluent-sasl.yaml", seeds: "localhost:9092", brokers: 1, login: plain.Auth{User: "admin", Pass: "admin-secret"}.AsMechanism()},
	{name: "bitnami.yaml", seeds: "localhost:9094", brokers: 1, inside: "kafka:9092", login: scram.Auth{User: "billing", Pass: "billing-secret"}.AsSha256Mechanism()},
	{name: "wurstmeister.yaml", seeds: "localhost:9092", brokers: 1, topics: map[string]int{"orders": 3, "customers": 1}},
	{name: "topics.yaml", seeds: "localhost:9092", brokers: 1, inside: "kafka:29092", ends: "init-topics", topics: map[string]int{"orders": 6, "customers": 1}},
	{name: "schema-registry.yaml", seeds: "localhost:9092", brokers: 1, inside: "broker:29092", registry: "http://localhost:8081"},
	{name: "console.yaml", seeds: "localhost:9092", brokers: 1, inside: "kafka:9094", others: []string{"kafka-ui"}},
	{
		name: "zookeeper-cluster.yaml", seeds: "localhost:29092,localhost:39092,localhost:49092", brokers: 3, inside: "kafka-3:9092",
		ends: "init-topics", topics: map[string]int{"orders": 6, "_schemas": 1}, registry: "http://localhost:8081",
	},
	{
		name: "redpanda.yaml", seeds: "localhost:19092", brokers: 1, inside: "redpanda:9092",
		ends: "init-topics", topics: map[string]int{"orders": 3}, registry: "http://localhost:8081",
	},
	{name: "redpanda-cluster.yaml", seeds: "localhost:29092,localhost:39092,localhost:49092", brokers: 3, inside: "redpanda-3:9092"},
	{name: "confluent-local.yaml", seeds: "localhost:9092", brokers: 1, inside: "kafka:29092"},
	{name: "debezium.yaml", seeds: "localhost:9092", brokers: 1, topics: map[string]int{"changes": 2}},
	{name: "strimzi.yaml", seeds: "localhost:9092", brokers: 1},
}

// Each file starts as it is. Clients find all brokers, topics and users of the file, and the
// records are still there after "docker compose down" and "up" if the file has a volume for them.
func TestFiles(t *testing.T) {
	for _, f := range files {
		t.Run(strings.TrimSuffix(f.name, ".yaml"), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
			defer cancel()
			s := load(ctx, t, example(t, f.name))
			if others := slices.Sorted(maps.Keys(s.others)); !slices.Equal(others, f.others) {
				t.Fatalf("the services of other images are %q, want %q", others, f.others)
			}
			s.start(ctx, f)
			s.check(ctx, f)
			if len(s.project.Volumes) == 0 {
				return
			}
			if err := s.down(); err != nil {
				t.Fatal(err)
			}
			s.start(ctx, f)
			s.read(ctx, f, "after")
		})
	}
}

// start starts the services, and waits until the init container has succeeded and all brokers are in
// one cluster.
func (s *stack) start(ctx context.Context, f file) {
	s.t.Helper()
	if err := s.up(ctx); err != nil {
		s.t.Fatal(err)
	}
	if f.ends != "" {
		if err := s.await(ctx, f.ends, types.ServiceConditionCompletedSuccessfully); err != nil {
			s.t.Fatal(err)
		}
	}
	client := s.client(f)
	defer client.Close()
	s.awaitBrokers(ctx, kadm.NewClient(client), f.brokers)
}

// client returns a client that has to be closed before the containers are.
func (s *stack) client(f file, more ...kgo.Opt) *kgo.Client {
	s.t.Helper()
	opts := append([]kgo.Opt{kgo.SeedBrokers(strings.Split(f.seeds, ",")...), kgo.Dialer(s.dial), kgo.MetadataMinAge(100 * time.Millisecond)}, more...)
	if f.login != nil {
		opts = append(opts, kgo.SASL(f.login))
	}
	c, err := kgo.NewClient(opts...)
	if err != nil {
		s.t.Fatal(err)
	}
	return c
}

const (
	checkedTopic = "checked"
	checkedCount = 100
)

// check uses the brokers as the clients and the containers of the file would.
func (s *stack) check(ctx context.Context, f file) {
	s.t.Helper()
	client := s.client(f)
	defer client.Close()
	admin := kadm.NewClient(client)
	s.checkSettings(ctx, admin)
	s.checkTopics(ctx, admin, f.topics)
	if _, err := admin.CreateTopic(ctx, -1, -1, nil, checkedTopic); err != nil {
		s.t.Fatal(err)
	}
	for i := range checkedCount {
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: checkedTopic, Value: fmt.Append(nil, i)}).FirstErr(); err != nil {
			s.t.Fatal(err)
		}
	}
	s.read(ctx, f, "before")
	if f.inside != "" {
		s.checkInside(ctx, f)
	}
	if f.registry != "" {
		s.checkRegistry(ctx, f.registry)
	}
}

// checkRegistry registers a schema.
func (s *stack) checkRegistry(ctx context.Context, url string) {
	s.t.Helper()
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/subjects/orders-value/versions",
		strings.NewReader(`{"schema":"\"string\""}`))
	if err != nil {
		s.t.Fatal(err)
	}
	q.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	client := &http.Client{Transport: &http.Transport{DialContext: s.dial}}
	defer client.CloseIdleConnections()
	resp, err := client.Do(q)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	if answer, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		s.t.Errorf("the schema registry answers %s: %s (error: %v)", resp.Status, answer, err)
	}
}

// awaitBrokers waits until the metadata has all brokers. Compose does not wait for brokers without
// a health check.
func (s *stack) awaitBrokers(ctx context.Context, admin *kadm.Client, want int) {
	s.t.Helper()
	for {
		brokers, err := admin.ListBrokers(ctx)
		if err == nil && len(brokers) == want {
			return
		}
		s.checkRunning(ctx)
		select {
		case <-ctx.Done():
			s.t.Fatalf("clients find the brokers %v, want %d (error: %v)", brokers, want, err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// checkSettings compares the variables of the file with the settings that the brokers report.
func (s *stack) checkSettings(ctx context.Context, admin *kadm.Client) {
	s.t.Helper()
	reported := map[string]map[string]string{} // settings by node id
	brokers, err := admin.ListBrokers(ctx)
	if err != nil {
		s.t.Fatal(err)
	}
	configs, err := admin.DescribeBrokerConfigs(ctx, brokers.NodeIDs()...)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, broker := range configs {
		values := map[string]string{}
		for _, c := range broker.Configs {
			if c.Value != nil {
				values[c.Key] = *c.Value
			}
		}
		reported[broker.Name] = values
	}
	given, compared := 0, 0
	for name, service := range s.project.Services {
		settings := settingsOf(service)
		given += len(settings)
		id := cmp.Or(settings["node.id"], settings["broker.id"], "1")
		for key, want := range settings {
			if got, ok := reported[id][key]; ok {
				compared++
				if got != want {
					s.t.Errorf("%s reports %s=%s, the file says %s", name, key, got, want)
				}
			}
		}
	}
	if given > 0 && compared == 0 {
		s.t.Error("the brokers report none of the file's settings")
	}
}

// settingsOf returns the settings that a service's variables name by the rule of Kafka's image.
func settingsOf(service types.ServiceConfig) map[string]string {
	settings := map[string]string{}
	for name, value := range service.Environment {
		name, ok := strings.CutPrefix(name, "KAFKA_")
		if ok && value != nil {
			settings[strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(name, "CFG_"), "_", "."))] = *value
		}
	}
	return settings
}

func (s *stack) checkTopics(ctx context.Context, admin *kadm.Client, want map[string]int) {
	s.t.Helper()
	for {
		topics, err := admin.ListTopics(ctx)
		got := map[string]int{}
		for _, topic := range topics {
			got[topic.Topic] = len(topic.Partitions)
		}
		if err == nil && (maps.Equal(got, want)) {
			return
		}
		select {
		case <-ctx.Done():
			s.t.Fatalf("the brokers have the topics %v, want %v (error: %v)", got, want, err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// read reads all records of check as a member of a new consumer group.
func (s *stack) read(ctx context.Context, f file, group string) {
	s.t.Helper()
	client := s.client(f, kgo.ConsumeTopics(checkedTopic), kgo.ConsumerGroup(group))
	defer client.Close()
	got := map[string]bool{}
	for len(got) < checkedCount {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			s.t.Fatalf("the group %q read %d of %d records", group, len(got), checkedCount)
		}
		fetches.EachRecord(func(r *kgo.Record) { got[string(r.Value)] = true })
	}
}

// checkInside lists the topics from every container of a broker, at the address that the file has
// for containers.
func (s *stack) checkInside(ctx context.Context, f file) {
	s.t.Helper()
	for name, c := range s.containers {
		if name == f.ends || name == zooKeeperService {
			continue
		}
		if out, err := run(ctx, c, "kafka-topics.sh", "--bootstrap-server", f.inside, "--list"); err != nil || !slices.Contains(strings.Fields(out), checkedTopic) {
			s.t.Errorf("the topics that %s sees at %s (error: %v):\n%s", name, f.inside, err, out)
		}
	}
}

// Every file of the folder is tested, and says which line differs from a file for Kafka.
func TestFilesNameTheLine(t *testing.T) {
	changed := regexp.MustCompile(`(?m)^ +image: weir(.*)$`)
	all, err := filepath.Glob(filepath.Join(filepath.Dir(example(t, "connect.yaml")), "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range all {
		f := file{name: filepath.Base(path)}
		if filepath.Ext(path) != ".yaml" {
			continue
		}
		if f.name != "connect.yaml" && !slices.ContainsFunc(files, func(tested file) bool { return tested.name == f.name }) {
			t.Errorf("no test starts %s", f.name)
		}
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		lines := changed.FindAllStringSubmatch(string(text), -1)
		for _, line := range lines {
			if !regexp.MustCompile(`^ # instead of (quay\.io/)?[a-z]+/[a-z-]+:v?[0-9.-]+(kafka-[0-9.]+)?$`).MatchString(line[1]) {
				t.Errorf("%s: %q does not name Kafka's image", f.name, line[0])
			}
		}
		if len(lines) == 0 {
			t.Errorf("%s has no service with Weir's image", f.name)
		}
	}
}
