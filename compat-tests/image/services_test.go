package image

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/exec"
	"github.com/testcontainers/testcontainers-go/network"
	"github.com/testcontainers/testcontainers-go/wait"
)

// TestServices starts the image with the variables of Confluent's schema registry and REST proxy,
// before the broker that they need. The broker has a registry and a proxy too.
func TestServices(t *testing.T) {
	name := image(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	n, err := network.New(ctx)
	testcontainers.CleanupNetwork(t, n)
	if err != nil {
		t.Fatal(err)
	}
	start := func(alias string, env map[string]string, options ...testcontainers.ContainerCustomizer) testcontainers.Container {
		t.Helper()
		c, err := testcontainers.Run(ctx, name, append(options, testcontainers.WithEnv(env),
			network.WithNetwork([]string{alias}, n))...)
		testcontainers.CleanupContainer(t, c)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	registry := start("schema-registry", map[string]string{
		"SCHEMA_REGISTRY_HOST_NAME":                    "schema-registry",
		"SCHEMA_REGISTRY_LISTENERS":                    "http://0.0.0.0:8081",
		"SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS": "PLAINTEXT://broker:9092",
	}, testcontainers.WithCmd("/etc/confluent/docker/run"))
	start("rest-proxy", map[string]string{
		"KAFKA_REST_HOST_NAME":           "rest-proxy",
		"KAFKA_REST_LISTENERS":           "http://0.0.0.0:8082",
		"KAFKA_REST_BOOTSTRAP_SERVERS":   "broker:9092",
		"KAFKA_REST_SCHEMA_REGISTRY_URL": "http://schema-registry:8081",
	})
	start("broker", map[string]string{"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://broker:9092"},
		testcontainers.WithWaitStrategy(wait.ForLog("Kafka Server started")))
	if err := wait.ForLog("Server started, listening for requests").WaitUntilReady(ctx, registry); err != nil {
		t.Fatal(err)
	}
	const script = `cub sr-ready schema-registry 8081 20 && cub kr-ready rest-proxy 8082 20 &&
curl -sf -H 'Content-Type: application/json' -d '{"schema": "\"string\""}' http://schema-registry:8081/subjects/s/versions &&
curl -sf -m 20 http://broker:8081/subjects && curl -sf --connect-timeout 20.5 http://broker:8082/topics && curl -sf http://rest-proxy:8082/topics &&
! curl -sf http://broker:8081/subjects/missing/versions`
	code, out, err := registry.Exec(ctx, []string{"sh", "-c", script}, exec.Multiplexed())
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(out)
	got := strings.Join(strings.Fields(string(text)), " ")
	if want := `{"id":1} ["s"] ["_schemas"] ["_schemas"]`; err != nil || code != 0 || got != want {
		t.Errorf("exit code %d, %v: got %s, want %s", code, err, got, want)
	}
}
