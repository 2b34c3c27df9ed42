package tools

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
	"weir/internal/testkit/testseed"
)

// Classes of Kafka's tools for replicas.
const (
	reassignCommand = "org.apache.kafka.tools.reassign.ReassignPartitionsCommand"
	electCommand    = "org.apache.kafka.tools.LeaderElectionCommand"
	logDirsCommand  = "org.apache.kafka.tools.LogDirsCommand"
	quorumCommand   = "org.apache.kafka.tools.MetadataQuorumCommand"
	verifyCommand   = "org.apache.kafka.tools.ReplicaVerificationTool"
)

// replicaBed is a cluster of three brokers, of which the first two have two log directories, and a
// JVM for Kafka's tools.
type replicaBed struct {
	*transcript
	brokers compat.Cluster
	client  *kadm.Client
	dirs    [2][2]string
}

func newReplicaBed(t *testing.T) *replicaBed {
	x := &replicaBed{}
	var names []string
	for i := range x.dirs {
		for j := range x.dirs[i] {
			x.dirs[i][j] = t.TempDir()
			names = append(names, x.dirs[i][j], fmt.Sprintf("DIR-%d-%d", i+1, j+1))
		}
	}
	x.brokers = compat.StartCluster(t, compat.ClusterConfig{
		Brokers: 3, Settings: []string{"auto.leader.rebalance.enable=false", "replica.lag.time.max.ms=5000", "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"},
		Each: func(i int) []string {
			own := []string{fmt.Sprint("broker.rack=r", i+1)}
			if i < len(x.dirs) {
				own = append(own, "log.dirs="+strings.Join(x.dirs[i][:], ","))
			}
			return own
		},
	})
	for i, b := range x.brokers {
		names = append(names, b.Addr, fmt.Sprint("BROKER-", i+1), b.Addr[len("127.0.0.1:"):], fmt.Sprint("PORT-", i+1))
	}
	x.transcript = &transcript{t: t, b: x.brokers[0], jvm: startJVM(t), names: names}
	c, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(x.brokers.Seeds(), ",")...), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	x.client = kadm.NewClient(c)
	return x
}

// someDirs matches log directories, most of which the brokers choose.
var someDirs = regexp.MustCompile(`"log_dirs":\[[^]]*\]`)

// tool is like transcript.tool, but removes log directories from the output, because the brokers
// choose them.
func (x *replicaBed) tool(class string, args ...string) {
	x.t.Helper()
	r := x.jvm.run(x.b, class, args...)
	x.note(class[strings.LastIndexByte(class, '.')+1:]+" "+strings.Join(args, " "), someDirs.ReplaceAllString(r.stdout+"\n"+r.stderr, `"log_dirs":DIRS`))
}

// file writes v as JSON to a file for a tool.
func (x *replicaBed) file(v any) string {
	x.t.Helper()
	text, err := json.Marshal(v)
	if err != nil {
		x.t.Fatal(err)
	}
	path := filepath.Join(x.t.TempDir(), "file.json")
	if err := os.WriteFile(path, text, 0o644); err != nil {
		x.t.Fatal(err)
	}
	x.names = append(x.names, path, "FILE")
	return path
}

// replicasOf is a partition in a file for ReassignPartitionsCommand.
type replicasOf struct {
	Topic     string   `json:"topic"`
	Partition int      `json:"partition"`
	Replicas  []int    `json:"replicas"`
	LogDirs   []string `json:"log_dirs,omitempty"`
}

func (x *replicaBed) plan(parts ...replicasOf) string {
	return x.file(map[string]any{"version": 1, "partitions": parts})
}

// fill produces the given number of megabytes of random data, which cannot be compressed.
func (x *replicaBed) fill(topic string, megabytes int) {
	x.t.Helper()
	random := rand.New(rand.NewPCG(testseed.Get(x.t), 0))
	c, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(x.brokers.Seeds(), ",")...), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		x.t.Fatal(err)
	}
	defer c.Close()
	for range megabytes * 10 {
		value := make([]byte, 100_000)
		for i := range value {
			value[i] = byte(random.Uint32())
		}
		c.Produce(context.Background(), &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				x.t.Error(err)
			}
		})
	}
	if err := c.Flush(context.Background()); err != nil {
		x.t.Fatal(err)
	}
}

// until waits until the metadata of a partition satisfies ok.
func (x *replicaBed) until(what, topic string, partition int32, ok func(p kadm.PartitionDetail) bool) {
	x.t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		m, err := x.client.Metadata(ctx, topic)
		cancel()
		if err == nil && ok(m.Topics[topic].Partitions[partition]) {
			return
		}
		if time.Now().After(end) {
			x.t.Fatalf("waited a minute until %s: %+v (error: %v)", what, m.Topics[topic], err)
		}
	}
}

func inSync(n int) func(p kadm.PartitionDetail) bool {
	return func(p kadm.PartitionDetail) bool { return len(p.ISR) == n && p.Leader >= 0 }
}

// Kafka's tools move replicas and elect leaders on three brokers.
func TestReplicaTools(t *testing.T) {
	x := newReplicaBed(t)
	x.tool(topicCommand, "--create", "--topic", "t", "--replica-assignment", "1:2:3,2:3:1,3:1:2", "--config", "min.insync.replicas=2")
	x.tool(topicCommand, "--create", "--topic", "u", "--replica-assignment", "1")
	x.tool(topicCommand, "--describe", "--topic", "t")
	x.fill("u", 4)
	x.reassign()
	x.moveDirs()
	x.lose()
	contains(t, x.text.String(),
		"u-0: replicas: 2,3,1. adding: 2,3. removing: 1.",
		"Reassignment of partition u-0 is still in progress.",
		"follower.replication.throttled.replicas=0:2,0:3 sensitive=false",
		"leader.replication.throttled.rate=50000 sensitive=false",
		"Topic: u Partition: 0 Leader: 1 Replicas: 2,3,1 Isr: 1 Adding Replicas: 2,3 Removing Replicas: 1",
		"Successfully cancelled partition reassignment for: u-0",
		"No partition reassignments found.",
		"Clearing broker-level throttles on brokers 1,2,3\n  Clearing topic-level throttles on topic u\n  Reassignment of partition u-0 is completed.\n  Status of partition reassignment:\n$ ConfigCommand --describe --entity-type brokers --entity-name 2\n  Dynamic configs for broker 2 are:\n$ ",
		"Topic: u Partition: 0 Leader: 2 Replicas: 2,3 Isr: ",
		"Successfully started moving log directory to DIR-1-1 for replica u-0 with broker 1",
		"Reassignment of replica u-0-1 completed successfully.",
		"--unavailable-partitions\n  Topic: alone Partition: 0 Leader: none Replicas: 3",
		"Topic: t Partition: 2 Leader: 1 Replicas: 3,1,2 Isr: ",
		"PreferredLeaderNotAvailableException",
		"EligibleLeadersNotAvailableException",
		"Successfully completed leader election (PREFERRED) for partitions t-2",
		"Valid replica already elected for partitions t-2",
		"Topic: t Partition: 2 Leader: 3 Replicas: 3,1,2 Isr: ")
}

// reassign moves a partition, slowly enough that the tools see the reassignment in progress.
func (x *replicaBed) reassign() {
	generated := x.jvm.run(x.b, reassignCommand, "--generate", "--broker-list", "2,3", "--topics-to-move-json-file",
		x.file(map[string]any{"version": 1, "topics": []map[string]string{{"topic": "u"}}}))
	proposed := regexp.MustCompile(`"replicas":\[[23]\]`)
	if parts := strings.Split(generated.stdout, "Proposed partition reassignment configuration"); len(parts) != 2 || !proposed.MatchString(parts[1]) {
		x.t.Errorf("generate: %+v", generated)
	} else {
		x.note("generate", someDirs.ReplaceAllString(parts[0], `"log_dirs":DIRS`))
	}
	to := x.plan(replicasOf{"u", 0, []int{2, 3}, nil})
	x.tool(reassignCommand, "--execute", "--reassignment-json-file", to, "--throttle", "50000")
	x.tool(reassignCommand, "--list")
	x.tool(reassignCommand, "--verify", "--reassignment-json-file", to)
	x.tool(reassignCommand, "--execute", "--reassignment-json-file", to)
	x.tool(configCommand, "--describe", "--entity-type", "brokers", "--entity-name", "2")
	x.tool(configCommand, "--describe", "--entity-type", "topics", "--entity-name", "u")
	x.tool(topicCommand, "--describe", "--topic", "u")
	x.tool(topicCommand, "--describe", "--exclude-internal", "--under-replicated-partitions")
	x.tool(reassignCommand, "--cancel", "--reassignment-json-file", to)
	x.tool(reassignCommand, "--list")
	x.tool(topicCommand, "--describe", "--topic", "u")
	x.tool(reassignCommand, "--execute", "--reassignment-json-file", to, "--throttle", "50000000")
	x.until("the partition has moved", "u", 0, func(p kadm.PartitionDetail) bool { return len(p.Replicas) == 2 && len(p.ISR) == 2 })
	x.tool(reassignCommand, "--verify", "--reassignment-json-file", to)
	x.tool(configCommand, "--describe", "--entity-type", "brokers", "--entity-name", "2")
	x.tool(configCommand, "--describe", "--entity-type", "topics", "--entity-name", "u")
	x.tool(topicCommand, "--describe", "--topic", "u")
}

// moveDirs moves a replica to a log directory of another broker, and then to the other log
// directory of that broker.
func (x *replicaBed) moveDirs() {
	bad := x.plan(replicasOf{"u", 0, []int{2, 3}, []string{"/nowhere", "any"}})
	refused := x.jvm.run(x.b, reassignCommand, "--execute", "--timeout", "500", "--reassignment-json-file", bad)
	if refused.code == 0 || !strings.Contains(refused.stdout+refused.stderr, "LogDirNotFoundException") {
		x.t.Errorf("move to a missing log directory: got %+v, want a failure with LogDirNotFoundException", refused)
	}
	for _, dir := range x.dirs[0] {
		to := x.plan(replicasOf{"u", 0, []int{1, 3}, []string{dir, "any"}})
		x.tool(reassignCommand, "--execute", "--reassignment-json-file", to, "--replica-alter-log-dirs-throttle", "1000000000")
		x.until("the partition has moved", "u", 0, func(p kadm.PartitionDetail) bool {
			return len(p.Replicas) == 2 && len(p.ISR) == 2 && p.Replicas[0] == 1
		})
		x.untilIn(dir)
		x.tool(reassignCommand, "--verify", "--reassignment-json-file", to)
	}
	x.tool(configCommand, "--describe", "--entity-type", "brokers", "--entity-name", "1")
	x.note("log directories", regexp.MustCompile(`"size":\d+`).ReplaceAllString(
		x.jvm.run(x.b, logDirsCommand, "--describe", "--broker-list", "1", "--topic-list", "u").stdout, `"size":SIZE`))
}

func (x *replicaBed) untilIn(dir string) {
	x.t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		var set kadm.TopicsSet
		set.Add("u", 0)
		dirs, err := x.client.DescribeBrokerLogDirs(context.Background(), 1, set)
		if p, ok := dirs[dir].Topics["u"][0]; err == nil && ok && !p.IsFuture {
			return
		}
		if time.Now().After(end) {
			x.t.Fatalf("after a minute, the replica is not in %s: %+v (error: %v)", dir, dirs, err)
		}
	}
}

// lose runs the tools while a broker is stopped, and after its restart.
func (x *replicaBed) lose() {
	x.tool(topicCommand, "--create", "--topic", "alone", "--replica-assignment", "3")
	x.brokers[2].Stop(x.t)
	x.until("the metadata shows that broker 3 is down", "t", 2, inSync(2))
	x.until("the metadata shows that broker 3 is down", "u", 0, inSync(1))
	x.until("the metadata shows that broker 3 is down", "alone", 0, func(p kadm.PartitionDetail) bool { return p.Leader < 0 })
	for _, which := range []string{"--under-replicated-partitions", "--unavailable-partitions", "--under-min-isr-partitions", "--at-min-isr-partitions"} {
		x.tool(topicCommand, "--describe", "--exclude-internal", which)
	}
	x.tool(electCommand, "--election-type", "preferred", "--topic", "t", "--partition", "2")
	x.tool(electCommand, "--election-type", "unclean", "--topic", "alone", "--partition", "0")
	x.brokers[2].Restart(x.t)
	for p := range int32(3) {
		x.until("all replicas are in sync", "t", p, inSync(3))
	}
	x.until("all replicas are in sync", "u", 0, inSync(2))
	x.until("all replicas are in sync", "alone", 0, inSync(1))
	x.tool(electCommand, "--election-type", "preferred", "--topic", "t", "--partition", "2")
	x.tool(electCommand, "--election-type", "preferred", "--path-to-json-file", x.file(map[string]any{"partitions": []map[string]any{{"topic": "t", "partition": 2}}}))
	x.tool(electCommand, "--election-type", "preferred", "--all-topic-partitions")
	x.tool(topicCommand, "--describe", "--topic", "t")
}

// Kafka's tools print the state of the quorum, which differs between runs, and compare the
// replicas.
func TestQuorumAndVerificationTools(t *testing.T) {
	x := newReplicaBed(t)
	x.tool(topicCommand, "--create", "--topic", "t", "--replica-assignment", "1:2:3,2:3:1,3:1:2")
	x.fill("t", 1)
	status := x.jvm.run(x.b, quorumCommand, "describe", "--status").stdout
	contains(t, status, "ClusterId:", "LeaderId:", "LeaderEpoch:", "HighWatermark:", "MaxFollowerLag:", "MaxFollowerLagTimeMs:", "CurrentVoters:", "CurrentObservers:")
	replication := x.jvm.run(x.b, quorumCommand, "describe", "--replication", "--human-readable").stdout
	if strings.Count(replication, "Leader") != 1 || strings.Count(replication, "Follower") != 2 {
		t.Errorf("replication:\n%s", replication)
	}
	if line := x.verification(); !strings.Contains(line, "max lag is 0 for partition t-") {
		t.Error(line)
	}
}

// verification runs ReplicaVerificationTool, which never ends by itself, until its first report.
func (x *replicaBed) verification() string {
	x.t.Helper()
	script, err := compat.KafkaScript()
	if err != nil {
		x.t.Fatal(err)
	}
	cmd := exec.Command(script, "tool", verifyCommand, "--broker-list", x.brokers.Seeds(), "--topics-include", "t", "--report-interval-ms", "500")
	cmd.SysProcAttr = compat.DieWithParent()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		x.t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		x.t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if strings.Contains(lines.Text(), "max lag is") {
			return lines.Text()
		}
	}
	return "no report: " + stderr.String()
}
