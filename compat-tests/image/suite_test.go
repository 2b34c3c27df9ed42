package image

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/modules/kafka"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// envSuite is the number of tests in the suite of TestSuite.
const envSuite = "WEIR_COMPAT_SUITE"

// A suite of integration tests shares a container that is reset between them. Each test finds the
// fixtures, and nothing of the tests before it. The log compares the time with that of tests that
// each start a container.
func TestSuite(t *testing.T) {
	image(t)
	tests := 20
	if s := os.Getenv(envSuite); s != "" {
		var err error
		if tests, err = strconv.Atoi(s); err != nil || tests < 2 {
			t.Fatalf("%s=%s: want a number of tests, at least 2", envSuite, s)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute+time.Duration(tests)*time.Second)
	defer cancel()
	begin := time.Now()
	c := withFixtures(ctx, t)
	address, err := c.PortEndpoint(ctx, "8092/tcp", "http")
	if err != nil {
		t.Fatal(err)
	}
	for i := range tests {
		ordersTest(ctx, t, c, i)
		resp, err := http.Post(address+"/reset", "", nil)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode/100 != 2 {
			t.Fatalf("POST /reset: %s", resp.Status)
		}
	}
	end(t, c)
	shared := time.Since(begin) / time.Duration(tests)

	const alone = 2
	begin = time.Now()
	for i := range alone {
		c := withFixtures(ctx, t)
		ordersTest(ctx, t, c, i)
		end(t, c)
	}
	own := time.Since(begin) / alone
	t.Logf("%d tests with resets took %v each, and %d tests with a container each %v: %.1f times as long",
		tests, shared.Round(time.Millisecond), alone, own.Round(time.Millisecond), float64(own)/float64(shared))
}

// withFixtures starts a container that has one topic with one record.
func withFixtures(ctx context.Context, t *testing.T) *kafka.KafkaContainer {
	t.Helper()
	c, err := kafka.Run(ctx, name, testcontainers.WithExposedPorts("8092/tcp"),
		testcontainers.WithEnv(map[string]string{"WEIR_FIXTURES": "/fixtures", "WEIR_RESET_ENABLE": "true", "WEIR_HTTP_LISTENERS": "0.0.0.0:8092"}),
		testcontainers.WithFiles(testcontainers.ContainerFile{Reader: strings.NewReader(`{"value":"given"}`),
			ContainerFilePath: "/fixtures/records/orders.jsonl", FileMode: 0o644}))
	if c != nil {
		testcontainers.CleanupContainer(t, c)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func end(t *testing.T, c testcontainers.Container) {
	t.Helper()
	if err := testcontainers.TerminateContainer(c); err != nil {
		t.Fatal(err)
	}
}

// ordersTest is a test as users write them. It leaves a topic, records, a group and offsets behind.
func ordersTest(ctx context.Context, t *testing.T, c *kafka.KafkaContainer, i int) {
	t.Helper()
	servers, err := c.Brokers(ctx)
	if err != nil {
		t.Fatal(err)
	}
	// The consumer creates bills as soon as it starts, so another client checks the initial state first.
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(servers...))
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	topics, err := admin.ListTopics(ctx)
	if err != nil || !slices.Equal(topics.Names(), []string{"orders"}) {
		t.Fatalf("test %d began with the topics %q (error: %v), want only orders", i, topics.Names(), err)
	}
	offsets, err := admin.FetchOffsets(ctx, "billing")
	if err != nil || len(offsets) != 0 {
		t.Fatalf("test %d began with the offsets %v (error: %v), want none", i, offsets, err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(servers...), kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.ConsumeTopics("orders", "bills"), kgo.ConsumerGroup("billing"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	order, bill := fmt.Sprint("order ", i), fmt.Sprint("bill ", i)
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte(order)}, &kgo.Record{Topic: "bills", Value: []byte(bill)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	want := []string{bill, "given", order}
	var got []string
	for len(got) < len(want) {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("test %d read only %q, want %q", i, got, want)
		}
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Fatalf("test %d read %q, want %q", i, got, want)
	}
	if err := client.CommitUncommittedOffsets(ctx); err != nil {
		t.Fatal(err)
	}
}
