package typed

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) { compat.Main(m) }

// line is a command line, and what it has to print. It has to succeed.
type line struct {
	from   string
	typed  string
	prints string // a regular expression for all of standard output; "" if nothing
}

// lines run one after the other on the same broker. They are typed as they were found, but for
// "docker exec" before them and the names of topics, which later lines use.
var lines = []line{
	{"a start script", `until kafka-broker-api-versions --bootstrap-server localhost:9092 >/dev/null 2>&1; do sleep 1; done`, ``},
	{"a health check in a compose file", `kafka-topics --bootstrap-server localhost:9092 --list`, `\n`},
	{"a health check in a compose file", `/opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:9092`, `localhost:9092 \(id: 1 (.|\n)*Produce\(0\): (.|\n)*`},
	{"an init container", `kafka-topics --bootstrap-server kafka:9092 --create --if-not-exists --topic orders --partitions 3 --replication-factor 1 --config min.insync.replicas=1 --config retention.ms=259200000`,
		`Created topic orders\.\n`},
	{"an init container, run again", `/opt/kafka/bin/kafka-topics.sh --create --if-not-exists --topic orders --partitions 3 --replication-factor 1 --bootstrap-server localhost:9092`, ``},
	{"a setup script", `kafka-topics.sh --bootstrap-server localhost:9092 --describe --topic orders | grep -q 'PartitionCount: 3'`, ``},
	{"a script for cluster links", `kafka-cluster cluster-id --bootstrap-server localhost:9092 | awk -F': ' '/Cluster ID/{print $2}' | tr -d '[:space:]'`, `[-\w]{22}`},
	{"a tutorial", `echo '{"id":"flow-test-1","title":"Netflix launches new series in Los Angeles"}' | kafka-console-producer --bootstrap-server localhost:9092 --topic events`, ``},
	{"a tutorial", `kafka-console-consumer.sh --bootstrap-server localhost:9092 --topic events --from-beginning --max-messages 1`,
		`\{"id":"flow-test-1","title":"Netflix launches new series in Los Angeles"\}\n`},
	{"a tutorial", `echo key1:value1 | kafka-console-producer --bootstrap-server 127.0.0.1:9092 --topic events --property parse.key=true --property key.separator=:`,
		`Warning: --property is deprecated .*\n`},
	{"a helper script", `kafka-console-consumer --bootstrap-server kafka:9092 --topic events --from-beginning --max-messages 10 --timeout-ms 3000 --property print.key=true --property print.partition=true --property print.offset=true 2>/dev/null || true`,
		`Option --property is deprecated .*\nPartition:0\tOffset:0\tnull\t\{.*\}\nPartition:0\tOffset:1\tkey1\tvalue1\n`},
	{"a setup script", `/opt/kafka/bin/kafka-configs.sh --bootstrap-server localhost:9092 --entity-type topics --entity-name orders --alter --add-config cleanup.policy=compact`,
		`Completed updating config for topic orders\.\n`},
	{"a check of settings", `/opt/kafka/bin/kafka-configs.sh --bootstrap-server localhost:9092 --describe --entity-type topics --entity-name orders 2>/dev/null | grep -oE 'retention\.ms=-?[0-9]+' | head -n1 | cut -d= -f2`,
		`259200000\n`},
	{"a tutorial on users", `kafka-configs.sh --bootstrap-server localhost:9092 --alter --add-config 'SCRAM-SHA-256=[iterations=8192,password=user-secret]' --entity-type users --entity-name order-service`,
		`Completed updating config for user order-service\.\n`},
	{"a script that creates users once", `kafka-configs.sh --bootstrap-server localhost:9092 --entity-type users --entity-name order-service --describe 2>/dev/null | grep -q "SCRAM-SHA-256=iterations=8192"`, ``},
	{"a quick start", `kafka-console-consumer.sh --bootstrap-server localhost:9092 --topic events --group billing-service --from-beginning --max-messages 2 >/dev/null 2>&1`, ``},
	{"a runbook", `kafka-consumer-groups.sh --bootstrap-server localhost:9092 --list`, `billing-service\n`},
	{"a runbook", `kafka-consumer-groups.sh --bootstrap-server localhost:9092 --describe --group billing-service 2>/dev/null | awk 'NR>2 {print $2, $4, $5, $6}'`, `events 2 2 0\n`},
	{"a runbook", `kafka-consumer-groups.sh --bootstrap-server localhost:9092 --group billing-service --reset-offsets --to-earliest --all-topics --execute`,
		`\s*GROUP +TOPIC +PARTITION +NEW-OFFSET\s+billing-service +events +0 +0\s+`},
	{"a list of useful commands", `kafka-metadata-quorum.sh --bootstrap-server localhost:9092 describe --status | awk -F': *' '/LeaderId/ {print $2}'`, `1\n`},
	{"a tutorial on storage", `kafka-log-dirs.sh --bootstrap-server localhost:9092 --topic-list events --describe | tail -1 | grep -o '"partition":"events-0"'`, `"partition":"events-0"\n`},
	{"a reset script", `kafka-leader-election --bootstrap-server localhost:9092 --election-type PREFERRED --all-topic-partitions`, ``},
	{"a tutorial on performance", `kafka-producer-perf-test.sh --topic perf-test --num-records 100000 --record-size 1024 --throughput -1 ` +
		`--producer-props bootstrap.servers=localhost:9092 acks=1 batch.size=16384 linger.ms=5 compression.type=lz4 | tail -1`,
		`100000 records sent, .* ms 99\.9th\.\n`},
	{"a tutorial on retention", `echo '{"partitions":[{"topic":"perf-test","partition":0,"offset":50000}],"version":1}' > delete.json; ` +
		`kafka-delete-records.sh --bootstrap-server localhost:9092 --offset-json-file delete.json`,
		`Executing records delete operation\nRecords delete operation completed:\npartition: perf-test-0\tlow_watermark: 50000\n`},
	{"a clean-up script", `kafka-topics --bootstrap-server localhost:9092 --delete --topic '.*'`, ``},
	{"a start script", `kafka-server-stop.sh`, ``},
}

const envDir = "WEIR_COMPAT_TYPED_DIR" // a temporary folder; set in the namespace

// TestLines runs the lines in a namespace of their own, where localhost:9092 and kafka:9092 are the
// test's broker and /opt/kafka/bin has Weir's commands.
func TestLines(t *testing.T) {
	cmd := compat.Isolated(t, os.Args[0], "-test.run=^TestInNamespace$", "-test.v", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), envDir+"="+t.TempDir())
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if n := strings.Count(string(out), "    --- PASS"); n != len(lines) {
		t.Errorf("%d of %d lines ran:\n%s", n, len(lines), out)
	}
}

// TestInNamespace is the part of TestLines that runs in the namespace.
func TestInNamespace(t *testing.T) {
	dir := os.Getenv(envDir)
	if dir == "" {
		t.Skip("TestLines starts it")
	}
	var complaints strings.Builder
	shell := func(script string) (string, error) {
		cmd := exec.Command("timeout", "60", "sh", "-c", script)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "PATH=/opt/kafka/bin:"+os.Getenv("PATH"), "CONFIG="+filepath.Join(dir, "server.properties"))
		complaints.Reset()
		cmd.Stderr = &complaints
		out, err := cmd.Output()
		return string(out), err
	}
	must := func(script string) {
		t.Helper()
		if out, err := shell(script); err != nil {
			t.Fatalf("%s: %v\n%s%s", script, err, out, &complaints)
		}
	}
	weir, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	must("echo '127.0.0.1 localhost kafka' > hosts && mount --bind hosts /etc/hosts && mount -t tmpfs tmpfs /opt")
	must("mkdir -p /opt/kafka/bin && '" + weir + "' install-commands /opt/kafka/bin")
	config := "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@localhost:9093\n" +
		"listeners=PLAINTEXT://:9092,CONTROLLER://:9093\nadvertised.listeners=PLAINTEXT://localhost:9092\n" +
		"controller.listener.names=CONTROLLER\noffsets.topic.replication.factor=1\nlog.dirs=" + filepath.Join(dir, "logs") + "\n"
	if err := os.WriteFile(filepath.Join(dir, "server.properties"), []byte(config), 0o644); err != nil {
		t.Fatal(err)
	}
	// From a container's start script.
	must(`/opt/kafka/bin/kafka-storage.sh format --ignore-formatted --cluster-id "$(/opt/kafka/bin/kafka-storage.sh random-uuid)" --config "${CONFIG}"`)
	must(`/opt/kafka/bin/kafka-server-start.sh -daemon "${CONFIG}"`)
	for _, l := range lines {
		t.Run(l.from, func(t *testing.T) {
			out, err := shell(l.typed)
			if err != nil || !regexp.MustCompile(`^(`+l.prints+`)$`).MatchString(out) {
				t.Errorf("%s\nprinted (error: %v)\n%s\nwant\n%s\nand on standard error\n%s", l.typed, err, out, l.prints, &complaints)
			}
		})
	}
}
