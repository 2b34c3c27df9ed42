package image

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/exec"
	"github.com/testcontainers/testcontainers-go/wait"
)

// Compose files start the images of Kafka with commands of their own.
func TestWrappers(t *testing.T) {
	name := image(t)
	const tools = "kafka-topics.sh --bootstrap-server localhost:9092 --list"
	for what, x := range map[string]struct{ command, check string }{
		"Strimzi": {"bin/kafka-storage.sh format -t $(bin/kafka-storage.sh random-uuid) -c config/kraft/server.properties && " +
			"bin/kafka-server-start.sh config/kraft/server.properties --override num.partitions=3", "bin/" + tools},
		"Strimzi with ZooKeeper": {"bin/zookeeper-server-start.sh -daemon config/zookeeper.properties && " +
			"bin/kafka-server-start.sh config/server.properties --override zookeeper.connect=localhost:2181", "bin/" + tools},
		"Bitnami":      {"/opt/bitnami/scripts/kafka/entrypoint.sh /opt/bitnami/scripts/kafka/run.sh", "/opt/bitnami/kafka/bin/" + tools},
		"wurstmeister": {"start-kafka.sh", tools},
		"Debezium":     {"/etc/kafka/docker/run", "/kafka/bin/" + tools},
	} {
		t.Run(what, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			c, err := testcontainers.Run(ctx, name, testcontainers.WithEntrypoint("sh", "-c", x.command), testcontainers.WithWaitStrategy(wait.ForLog("Kafka Server started")))
			if c != nil {
				testcontainers.CleanupContainer(t, c)
			}
			if err != nil {
				t.Fatal(err)
			}
			code, out, err := c.Exec(ctx, []string{"sh", "-c", x.check}, exec.Multiplexed())
			if err != nil {
				t.Fatal(err)
			}
			if text, _ := io.ReadAll(out); code != 0 {
				t.Errorf("%s: exit code %d: %s", x.check, code, text)
			}
		})
	}
}
