package tools

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// compat-tests/commands starts clusters of Weir or Apache Kafka, and sets these flags.
var (
	besideBroker     = flag.String("broker", "", "run Kafka's tools too, on the cluster of this broker")
	besideController = flag.String("controller", "", "a controller of that cluster")
	besideFiles      = flag.String("scenarios", "testdata/*.txt",
		"patterns of the files to run there, separated by spaces")
	besideKafka = flag.Bool("kafka", false, "the cluster is one of Apache Kafka")
	rewrite     = flag.Bool("rewrite", false, "write the output of Kafka's tools to the scenarios; needs -kafka")
)

// classes are the Java classes of the commands.
var classes = map[string]string{
	"kafka-acls":                      "org.apache.kafka.tools.AclCommand",
	"kafka-broker-api-versions":       "org.apache.kafka.tools.BrokerApiVersionsCommand",
	"kafka-client-metrics":            "org.apache.kafka.tools.ClientMetricsCommand",
	"kafka-cluster":                   "org.apache.kafka.tools.ClusterTool",
	"kafka-configs":                   "org.apache.kafka.tools.ConfigCommand",
	"kafka-console-consumer":          "org.apache.kafka.tools.consumer.ConsoleConsumer",
	"kafka-console-producer":          "org.apache.kafka.tools.ConsoleProducer",
	"kafka-console-share-consumer":    "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
	"kafka-consumer-groups":           "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
	"kafka-consumer-perf-test":        "org.apache.kafka.tools.ConsumerPerformance",
	"kafka-delegation-tokens":         "org.apache.kafka.tools.DelegationTokenCommand",
	"kafka-delete-records":            "org.apache.kafka.tools.DeleteRecordsCommand",
	"kafka-dump-log":                  "org.apache.kafka.tools.DumpLogSegments",
	"kafka-e2e-latency":               "org.apache.kafka.tools.EndToEndLatency",
	"kafka-features":                  "org.apache.kafka.tools.FeatureCommand",
	"kafka-get-offsets":               "org.apache.kafka.tools.GetOffsetShell",
	"kafka-groups":                    "org.apache.kafka.tools.GroupsCommand",
	"kafka-leader-election":           "org.apache.kafka.tools.LeaderElectionCommand",
	"kafka-log-dirs":                  "org.apache.kafka.tools.LogDirsCommand",
	"kafka-metadata-quorum":           "org.apache.kafka.tools.MetadataQuorumCommand",
	"kafka-producer-perf-test":        "org.apache.kafka.tools.ProducerPerformance",
	"kafka-reassign-partitions":       "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
	"kafka-share-consumer-perf-test":  "org.apache.kafka.tools.ShareConsumerPerformance",
	"kafka-share-groups":              "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
	"kafka-storage":                   "kafka.tools.StorageTool",
	"kafka-streams-application-reset": "org.apache.kafka.tools.StreamsResetter",
	"kafka-streams-groups":            "org.apache.kafka.tools.streams.StreamsGroupCommand",
	"kafka-topics":                    "org.apache.kafka.tools.TopicCommand",
	"kafka-transactions":              "org.apache.kafka.tools.TransactionsCommand",
}

// TestBesideKafka runs each scenario twice, with Kafka's tools and with Weir's. A scenario deletes
// what it creates, so that the second run finds what the first one found.
func TestBesideKafka(t *testing.T) {
	if *besideBroker == "" {
		t.Skip("compat-tests/commands runs this test")
	}
	if *rewrite && !*besideKafka {
		t.Fatal("-rewrite needs Apache Kafka as the cluster")
	}
	var files []string
	for _, pattern := range strings.Fields(*besideFiles) {
		some, err := filepath.Glob(pattern)
		if err != nil || len(some) == 0 {
			t.Fatal("no scenarios", err)
		}
		files = append(files, some...)
	}
	reference := servers{*besideBroker, *besideController}
	dir := t.TempDir()
	tools := &jvm{dir: dir}
	t.Cleanup(func() { tools.end() })
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			path, err := filepath.Abs(file)
			if err != nil {
				t.Fatal(err)
			}
			t.Chdir(dir)
			steps := readScenario(t, path)
			theirs := play(t, steps, reference, dir, tools.run)
			if *rewrite {
				save(t, path, steps, theirs)
			}
			expected := slices.Clone(steps)
			for i := range expected {
				expected[i].want = theirs[i]
			}
			ours := play(t, expected, reference, dir, command)
			for i, s := range steps {
				switch {
				case ours[i] != theirs[i]:
					t.Errorf("%s\nWeir's tool:\n%sKafka's tool:\n%s", s.line, ours[i], theirs[i])
				case *besideKafka && !*rewrite && s.want != theirs[i]:
					t.Errorf("%s\nKafka's tool:\n%sthe scenario says:\n%s", s.line, theirs[i], s.want)
				}
			}
		})
	}
}

// save writes a scenario with the output of Kafka's tools.
func save(t *testing.T, file string, steps []step, output []string) {
	t.Helper()
	var b strings.Builder
	for i, s := range steps {
		b.WriteString(s.line + "\n" + output[i])
	}
	if err := os.WriteFile(file, []byte(b.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// jvm runs Kafka's tools one after the other in the same JVM, with compat-tests/kafka/Tools.java.
type jvm struct {
	cmd   *exec.Cmd // nil if no JVM runs
	stdin io.WriteCloser
	out   *bufio.Reader
	dir   string
}

var kafka, _ = filepath.Abs("../../../../compat-tests/kafka") // tests change the working directory

func (j *jvm) start(t *testing.T) {
	t.Helper()
	cmd := exec.Command(filepath.Join(kafka, "kafka.sh"), "tool", filepath.Join(kafka, "Tools.java"))
	cmd.Dir = j.dir
	cmd.Env = append(os.Environ(), "KAFKA_TOOLS_VERSION="+release)
	cmd.Stderr = os.Stderr // messages from before the first tool
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	j.cmd, j.stdin, j.out = cmd, stdin, bufio.NewReader(out)
}

// end ends the JVM, and returns its exit code.
func (j *jvm) end() int {
	if j.cmd == nil {
		return 0
	}
	j.stdin.Close()
	_ = j.cmd.Wait() // the caller wants the exit code only
	code := j.cmd.ProcessState.ExitCode()
	j.cmd = nil
	return code
}

func (j *jvm) run(t *testing.T, i invocation) result {
	t.Helper()
	class, ok := classes[i.name]
	if !ok {
		t.Fatalf("the Java class of %s is unknown", i.name)
	}
	if j.cmd == nil {
		j.start(t)
	}
	words := append([]string{class}, i.args...)
	if i.stdin != "" {
		words = append(words, "<"+i.stdin)
	}
	if _, err := io.WriteString(j.stdin, strings.Join(words, "\t")+"\n"); err != nil {
		t.Fatalf("%s: %v", i.name, err)
	}
	var code, stdout, stderr int
	if _, err := fmt.Fscanf(j.out, "%d %d %d\n", &code, &stdout, &stderr); err != nil {
		t.Fatalf("%s: %v", i.name, err)
	}
	text := make([]byte, stdout+stderr)
	if _, err := io.ReadFull(j.out, text); err != nil {
		t.Fatalf("%s: %v", i.name, err)
	}
	if code == -1 { // the tool has ended the JVM
		code = j.end()
	}
	return result{string(text[:stdout]), string(text[stdout:]), code}
}
