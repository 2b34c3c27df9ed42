package image

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/exec"
	"github.com/testcontainers/testcontainers-go/wait"
)

// listeners is what the modules for .NET and Rust set for the image of Apache Kafka. The first
// leaves out the hosts.
const listeners = `KAFKA_LISTENERS=PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094
KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
KAFKA_INTER_BROKER_LISTENER_NAME=BROKER
KAFKA_PROCESS_ROLES=broker,controller
KAFKA_BROKER_ID=1
KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094`

// Other container libraries start the image with scripts of their own, which need a shell that
// expands \n, writable folders, and settings with a comma at their end.
func TestScripts(t *testing.T) {
	name := image(t)
	env := map[string]string{}
	for line := range strings.Lines(listeners) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		env[key] = value
	}
	for _, test := range []struct{ library, shell, file, write string }{
		{".NET", "/bin/sh", "/tmp/start.sh", `echo '#!/bin/sh\nexport KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:1,BROKER://'$(hostname -i)':9093,\nexec /etc/confluent/docker/run' >/tmp/start.sh`},
		{"Rust", "bash", "/opt/kafka/start.sh", `echo '#!/usr/bin/env bash\nexport KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:1,BROKER://localhost:9093\n/etc/kafka/docker/run' >/opt/kafka/start.sh`},
	} {
		t.Run(test.library, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			c, err := testcontainers.Run(ctx, name, testcontainers.WithEnv(env), testcontainers.WithEntrypoint(test.shell),
				testcontainers.WithCmd("-c", "while [ ! -f "+test.file+" ]; do sleep 0.1; done; sleep 0.1; chmod 755 "+test.file+" && "+test.file))
			testcontainers.CleanupContainer(t, c)
			if err != nil {
				t.Fatal(err)
			}
			if code, _, err := c.Exec(ctx, []string{"sh", "-c", test.write}, exec.Multiplexed()); err != nil || code != 0 {
				t.Fatalf("cannot write the script: exit code %d, error %v", code, err)
			}
			if err := wait.ForLog("Transitioning from RECOVERY to RUNNING").WaitUntilReady(ctx, c); err != nil {
				t.Error(err)
			}
		})
	}
}

// Redpanda's compose files have several words in an argument. Their health checks and init
// containers call rpk.
func TestRedpanda(t *testing.T) {
	name := image(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := testcontainers.Run(ctx, name, testcontainers.WithCmd("redpanda start", "--kafka-addr internal://0.0.0.0:29092,external://0.0.0.0:9092",
		"--advertise-kafka-addr internal://localhost:29092,external://127.0.0.1:1", "--schema-registry-addr=internal://0.0.0.0:18081,external://0.0.0.0:8081", "--overprovisioned", "--smp 1"),
		testcontainers.WithWaitStrategy(wait.ForLog("Started Kafka API server")))
	testcontainers.CleanupContainer(t, c)
	if err != nil {
		t.Fatal(err)
	}
	const script = `export RPK_BROKERS=localhost:29092
command -v redpanda && rpk topic create orders bills -p 3 -c retention.ms=-1 && rpk topic delete bills && rpk topic list &&
echo tea | rpk topic produce orders && timeout 20 rpk topic consume orders -n 1 && rpk cluster health &&
curl -f http://localhost:18081/subjects && ! rpk group list`
	code, out, err := c.Exec(ctx, []string{"sh", "-c", script}, exec.Multiplexed())
	if err != nil {
		t.Fatal(err)
	}
	text, _ := io.ReadAll(out)
	for _, want := range []string{"REPLICAS\norders  3 ", `"value": "tea"`, "\nHealthy: true\n", "rpk: this image has only"} {
		if code != 0 || !strings.Contains(string(text), want) {
			t.Errorf("exit code %d and no %q:\n%s", code, want, text)
		}
	}
}
