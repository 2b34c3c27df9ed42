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
	"github.com/twmb/franz-go/pkg/kgo"
)

// launcher is how a container library starts an image: the container waits for a script, which the
// library writes once it knows the published port. {address} stands for that port's address.
type launcher struct {
	name, env string
	path      string // of the script
	mode      int64  // of root's copy of the script; with 0, the image's user writes it with echo
	script    string
	line      string // a regular expression for the log line that the library waits for
	// A command that the library then runs, and the next line.
	then, thenLine string
}

const (
	launcherListeners = `KAFKA_LISTENERS=PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094
		KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
		KAFKA_INTER_BROKER_LISTENER_NAME=BROKER KAFKA_BROKER_ID=1 KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094 `
	launcherKRaft = launcherListeners + "KAFKA_PROCESS_ROLES=broker,controller KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER "

	advertise      = "export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://{address},BROKER://$(hostname -i):9093,\n"
	startZooKeeper = "echo clientPort=2181 >zookeeper.properties\nzookeeper-server-start zookeeper.properties &\n"
	startRedpanda  = "/usr/bin/rpk redpanda start --smp 1 --memory 1G --kafka-addr OUTSIDE://0.0.0.0:9092 " +
		"--advertise-kafka-addr OUTSIDE://{address} "
	unfenced = "Transitioning from RECOVERY to RUNNING"
)

// launchers are those that modules_test.go does not run. The lines are the libraries' own, and
// deliberately not taken from container.Launchers, which they check.
var launchers = []launcher{
	{name: ".NET Apache", env: launcherKRaft, path: "/testcontainers.sh", mode: 0o755,
		script: advertise + "exec /etc/kafka/docker/run", line: unfenced},
	{name: ".NET Confluent", env: launcherKRaft, path: "/testcontainers.sh", mode: 0o755,
		script: advertise + "exec /etc/confluent/docker/run", line: unfenced},
	{name: ".NET ZooKeeper", env: launcherListeners + "KAFKA_ZOOKEEPER_CONNECT=localhost:2181", path: "/testcontainers.sh", mode: 0o755,
		script: "echo >/etc/confluent/docker/ensure\n" + startZooKeeper + advertise + "exec /etc/confluent/docker/run",
		line:   `\[KafkaServer id=\d+\] started`},
	{name: ".NET Redpanda", path: "/testcontainers.sh", mode: 0o755,
		script: startRedpanda + "--mode dev-container", line: "Started Kafka API server"},
	{name: "Rust Apache", env: launcherKRaft, path: "/opt/kafka/testcontainers_start.sh",
		script: advertise + "/etc/kafka/docker/run", line: "Kafka Server started"},
	{name: "Rust Confluent", path: "/tmp/start.sh",
		env: `KAFKA_ZOOKEEPER_CONNECT=localhost:2181 KAFKA_BROKER_ID=1 KAFKA_INTER_BROKER_LISTENER_NAME=BROKER
			KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093
			KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:1,BROKER://localhost:9093
			KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT`,
		script: startZooKeeper + "cd /etc/confluent/docker && . ./bash-config && ./configure && ./launch", line: "Creating new log file",
		then: "kafka-configs --bootstrap-server 0.0.0.0:9093 --entity-type brokers --entity-name 1 --alter " +
			"--add-config 'advertised.listeners=[PLAINTEXT://{address},BROKER://localhost:9093]'",
		thenLine: "Checking need to trigger auto leader balancing"},
	{name: "Quarkus Apache", path: "/tmp/testcontainers_start.sh", mode: 0o777,
		env:    launcherKRaft + "KAFKA_GROUP_COORDINATOR_REBALANCE_PROTOCOLS=classic,consumer,share KAFKA_UNSTABLE_API_VERSIONS_ENABLE=true",
		script: advertise + "[ -e /opt/kafka/kafka.Kafka ] || exec /etc/kafka/docker/run", line: unfenced},
	{name: "Quarkus Redpanda", path: "/var/lib/redpanda/redpanda.sh", mode: 0o777,
		script: startRedpanda + "--check=false --node-id 0 --overprovisioned --set redpanda.auto_create_topics_enabled=true",
		line:   "Started Kafka API server"},
	{name: "Strimzi", env: "LOG_DIR=/tmp", path: "/testcontainers_start.sh", mode: 0o274, // only root's group may execute it
		script: `file=/opt/kafka/config/kraft/server.properties
			printf '%s\n' advertised.listeners=PLAINTEXT://{address} log.dirs=/tmp/default-log-dir >>$file
			bin/kafka-storage.sh format -t=3f2b8c1e-5a4d-4e6f-9b7a-1c2d3e4f5a6b -c $file
			bin/kafka-server-start.sh $file`, line: unfenced},
}

// After the line that a launcher waits for, a client on the host produces and consumes in a group.
func TestLaunchers(t *testing.T) {
	name := image(t)
	for _, l := range launchers {
		t.Run(l.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			client, err := kgo.NewClient(kgo.SeedBrokers(l.start(ctx, t, name)), kgo.AllowAutoTopicCreation(),
				kgo.MetadataMinAge(100*time.Millisecond), kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("billing"))
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr(); err != nil {
				t.Fatal(err)
			}
			if fetches := client.PollFetches(ctx); fetches.NumRecords() != 1 {
				t.Errorf("consumed %d records, want 1 (error: %v)", fetches.NumRecords(), fetches.Err())
			}
		})
	}
}

// start returns the broker's address when the launcher would.
func (l launcher) start(ctx context.Context, t *testing.T, image string) string {
	t.Helper()
	env := map[string]string{}
	for variable := range strings.FieldsSeq(l.env) {
		key, value, _ := strings.Cut(variable, "=")
		env[key] = value
	}
	// The marker keeps the shell from running a script that is still being written.
	c, err := testcontainers.Run(ctx, image, testcontainers.WithEnv(env), testcontainers.WithExposedPorts("9092/tcp"),
		testcontainers.WithCmd("sh", "-c", "until [ -e /tmp/written ]; do sleep 0.1; done; "+l.path))
	testcontainers.CleanupContainer(t, c)
	if err != nil {
		t.Fatal(err)
	}
	address, err := c.PortEndpoint(ctx, "9092/tcp", "")
	if err != nil {
		t.Fatal(err)
	}
	fill := strings.NewReplacer("{address}", address).Replace
	script := "#!/usr/bin/env bash\n" + fill(l.script)
	if l.mode == 0 {
		shell(ctx, t, c, "echo '"+strings.ReplaceAll(script, "\n", `\n`)+"' >"+l.path+" && chmod 755 "+l.path)
	} else if err := c.CopyToContainer(ctx, []byte(script), l.path, l.mode); err != nil {
		t.Fatal(err)
	}
	step := func(command, line string) {
		shell(ctx, t, c, command)
		if err := wait.ForLog(line).AsRegexp().WaitUntilReady(ctx, c); err != nil {
			t.Fatalf("no line matches %q: %v", line, err)
		}
	}
	step("touch /tmp/written", l.line)
	if l.then != "" {
		step(fill(l.then), l.thenLine)
	}
	return address
}

// shell runs a script that must succeed in a container.
func shell(ctx context.Context, t *testing.T, c testcontainers.Container, script string) {
	t.Helper()
	code, out, err := c.Exec(ctx, []string{"sh", "-c", script}, exec.Multiplexed())
	if err != nil {
		t.Fatal(err)
	}
	if text, _ := io.ReadAll(out); code != 0 {
		t.Fatalf("%s: exit code %d: %s", script, code, text)
	}
}
