package image

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// The controller has a named volume. The broker has an anonymous one, and a config in its command.
const remediesFile = `
x-environment: &environment
  CLUSTER_ID: 4L6g3nShT-eMCtK--X86sw
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@controller:9093
  WEIR_LOST_DATA_POLICY: wait
services:
  controller:
    image: ` + name + `
    restart: unless-stopped
    volumes: ["metadata:/data"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: controller
      KAFKA_LISTENERS: CONTROLLER://:9093
  kafka:
    image: ` + name + `
    restart: unless-stopped
    depends_on: [controller]
    command: broker --set process.roles=broker
    environment:
      <<: *environment
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
volumes:
  metadata:
`

// A broker whose controller has lost its volume keeps exiting, and starts after the commands that it prints.
func TestPrintedRemedies(t *testing.T) {
	compose := "docker compose"
	if exec.Command("docker", "compose", "version").Run() != nil {
		compose = "docker-compose"
		if out, err := exec.Command(compose, "version").Output(); err != nil || !strings.HasPrefix(string(out), "Docker Compose") {
			t.Skip("the test needs Docker Compose v2")
		}
	}
	image(t)
	for remedy, want := range map[string]string{"recover": "old\nnew\n", "empty": "new\n"} {
		t.Run(remedy, func(t *testing.T) {
			dir, project := t.TempDir(), fmt.Sprint("weir-", remedy, os.Getpid())
			if err := os.WriteFile(filepath.Join(dir, "compose.yaml"), []byte(remediesFile), 0o600); err != nil {
				t.Fatal(err)
			}
			sh := func(script string) string {
				t.Helper()
				ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
				defer cancel()
				c := exec.CommandContext(ctx, "sh", "-ec", strings.ReplaceAll(script, "docker compose", compose))
				c.Dir, c.Env, c.Stderr, c.WaitDelay = dir, append(os.Environ(), "COMPOSE_PROJECT_NAME="+project), t.Output(), time.Second
				out, err := c.Output()
				if err != nil {
					t.Fatalf("%s: %v\n%s", script, err, out)
				}
				return string(out)
			}
			defer sh("docker compose down --volumes --remove-orphans --timeout 0")
			const (
				weir   = "docker compose exec -T kafka weir "
				create = "until " + weir + "kafka-topics --bootstrap-server localhost:9092 --create --if-not-exists --topic orders; do sleep 1; done"
				logs   = "docker compose logs --no-log-prefix kafka 2>&1"
			)
			sh("docker compose up -d; " + create + "; echo old | " + weir + "produce orders")
			sh("docker compose stop; docker compose rm -f controller; docker volume rm " + project + "_metadata; docker compose up -d")
			log := sh("until " + logs + " | grep -q 'The commands assume'; do sleep 1; done; " + logs)
			printed := regexp.MustCompile(`\n\* .*, ` + remedy + ` .*\n((?:    .*\n)+)`).FindStringSubmatch(log)
			if printed == nil {
				t.Fatalf("no commands in:\n%s", log)
			}
			sh(strings.Replace(printed[1], "--restore", "--restore --yes", 1)) // there is no terminal
			sh(create + "; echo new | " + weir + "produce orders")
			if got := sh(weir + "consume orders"); got != want {
				t.Errorf("got the records %q, want %q", got, want)
			}
		})
	}
}
