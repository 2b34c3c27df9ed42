package image

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/modules/kafka"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/packages"
)

// The tests in this file start the image with the Kafka modules of the container libraries, which
// know nothing of Weir. Each module copies a script into the container that changes and runs the
// scripts of an image of Kafka.

const (
	nodeModule   = "@testcontainers/kafka@12.2.0"
	pythonModule = "testcontainers==4.16.0"
)

func TestGoModule(t *testing.T) {
	name := image(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	const id = "4L6g3nShT-eMCtK--X86sw"
	c, err := kafka.Run(ctx, name, kafka.WithClusterID(id))
	testcontainers.CleanupContainer(t, c)
	if err != nil {
		t.Fatal(err)
	}
	servers, err := c.Brokers(ctx)
	if err != nil {
		t.Fatal(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(servers...), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("topic"), kgo.ConsumerGroup("group"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "topic", Value: []byte("value")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	fetches := client.PollFetches(ctx)
	if records := fetches.Records(); len(records) != 1 || string(records[0].Value) != "value" {
		t.Fatalf("consumed %d records, want the one that was produced (%v)", len(records), fetches.Err())
	}
	if got, err := kadm.NewClient(client).BrokerMetadata(ctx); err != nil || got.Cluster != id {
		t.Errorf("the cluster has the id %s, want %s (error: %v)", got.Cluster, id, err)
	}
}

func TestJavaModules(t *testing.T) {
	name := image(t)
	for _, module := range []string{"apache", "confluent", "zookeeper", "kraft", "redpanda"} {
		t.Run(module, func(t *testing.T) {
			roundTrip(t, filepath.Join("..", "java", "programs.sh"), "Containers", module, name)
		})
	}
}

func TestNodeModule(t *testing.T) {
	name, dir := image(t), t.TempDir()
	program := filepath.Join(dir, "module.mjs") // Node.js looks for packages beside the program
	command(t, "npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", dir, nodeModule, packages.KafkaJS)
	command(t, "cp", filepath.Join("testdata", "module.mjs"), program)
	roundTrip(t, "node", program, name)
}

func TestPythonModule(t *testing.T) {
	name := image(t)
	t.Setenv("PYTHONPATH", packages.Pip(t, pythonModule, packages.KafkaPython2))
	if os.Getenv("TESTCONTAINERS_HOST_OVERRIDE") != "" {
		t.Setenv("TESTCONTAINERS_CONNECTION_MODE", "docker_host") // else /.dockerenv counts more
	}
	for _, mode := range []string{"zookeeper", "kraft", "redpanda"} {
		t.Run(mode, func(t *testing.T) {
			roundTrip(t, "python3", filepath.Join("testdata", "module.py"), name, mode)
		})
	}
}

// roundTrip runs a program that starts the image, produces a record, consumes it and prints it.
func roundTrip(t *testing.T, program string, args ...string) {
	t.Helper()
	if out := command(t, program, args...); strings.TrimSpace(out) != "key value" {
		t.Errorf("consumed %q, want the record that was produced", out)
	}
}

// command runs a program that must succeed, and returns its standard output.
func command(t *testing.T, program string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.SysProcAttr = compat.DieWithParent()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s%s", program, args, err, out, stderr.String())
	}
	return string(out)
}
