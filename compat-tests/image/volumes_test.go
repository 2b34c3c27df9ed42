package image

import (
	"context"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/wait"
)

// A user that the image does not know can store data in a new volume at each path of docs/reference/image.md.
func TestVolumePaths(t *testing.T) {
	name := image(t)
	for _, path := range []string{
		"/data", "/var/lib/kafka", "/var/lib/kafka/data", "/bitnami", "/bitnami/kafka", "/bitnami/kafka/data",
		"/tmp/kraft-combined-logs", "/tmp/kafka-logs", "/kafka", "/kafka/data", "/var/lib/redpanda", "/var/lib/redpanda/data",
	} {
		t.Run(path[1:], func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			c, err := testcontainers.Run(ctx, name, testcontainers.WithWaitStrategy(wait.ForLog("Kafka Server started")),
				testcontainers.WithConfigModifier(func(c *container.Config) {
					c.User, c.Volumes = "4321:4321", map[string]struct{}{path: {}}
				}))
			testcontainers.CleanupContainer(t, c)
			if err != nil {
				t.Fatal(err)
			}
			shell(ctx, t, c, "echo needle | kafka-console-producer --bootstrap-server localhost:9092 --topic orders && grep -rq needle "+path)
		})
	}
}
