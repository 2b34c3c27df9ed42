package tests_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/remote/kafkadata/kafkadatatest"
	"weir/client"
	"weir/config"
	"weir/controller"
	"weir/internal/testkit/testport"
	"weir/internal/testkit/testwait"
)

// nodes are the nodes of a cluster, by node id. A node that does not run is nil.
type nodes struct {
	t      *testing.T
	quorum string       // the setting that names the controllers
	at     [5][2]string // the addresses for clients and controllers
	all    [5]*broker.Broker
	roles  map[int]string // of the nodes that do not have both
}

func newNodes(t *testing.T) *nodes {
	x := &nodes{t: t}
	var voters []string
	ports := testport.Free(t, 8)
	for id := 1; id <= 4; id++ {
		for i := range 2 {
			x.at[id][i] = "127.0.0.1:" + strconv.Itoa(ports[2*id-2+i])
		}
		voters = append(voters, fmt.Sprintf("%d@%s", id, x.at[id][1]))
	}
	x.quorum = "controller.quorum.voters=" + strings.Join(voters[:3], ",")
	return x
}

// startNode starts a node on a directory.
func (x *nodes) startNode(id int, dir string, set ...string) error {
	roles := cmp.Or(x.roles[id], "broker,controller")
	listeners := strings.NewReplacer("broker", "PLAINTEXT://"+x.at[id][0], "controller", "CONTROLLER://"+x.at[id][1])
	source, err := config.FromSets(append([]string{
		"node.id=" + strconv.Itoa(id), "process.roles=" + roles, x.quorum,
		"listeners=" + listeners.Replace(roles), "controller.listener.names=CONTROLLER",
		"log.dirs=" + dir, "log.cleaner.enable=false", "log.retention.ms=-1",
	}, set...))
	if err != nil {
		return err
	}
	static, _, err := config.Resolve(source)
	if err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(io.Discard, nil))
	if testing.Verbose() {
		log = slog.New(slog.NewTextHandler(os.Stderr, nil)).With("node", id)
	}
	ctx, cancel := context.WithTimeout(x.t.Context(), 3*time.Minute)
	defer cancel()
	b, err := broker.Start(ctx, broker.Config{Settings: static, Logger: log})
	if err == nil {
		x.t.Cleanup(func() { b.Close() })
		x.all[id] = b
	}
	return err
}

// start starts the nodes that have a directory, at the same time.
func (x *nodes) start(dirs map[int]string, set ...string) {
	x.t.Helper()
	var running sync.WaitGroup
	errs := make([]error, len(x.all))
	for id, dir := range dirs {
		running.Go(func() { errs[id] = x.startNode(id, dir, set...) })
	}
	running.Wait()
	for id, err := range errs {
		if err != nil {
			x.t.Fatalf("node %d: %v", id, err)
		}
	}
}

func (x *nodes) stop(id int) {
	x.t.Helper()
	if err := x.all[id].Close(); err != nil {
		x.t.Fatal(err)
	}
	x.all[id] = nil
}

// waitInSync returns when all replicas on the running nodes are in sync.
func (x *nodes) waitInSync(b *broker.Broker, replicas int) {
	x.t.Helper()
	admin := kadm.NewClient(connect(x.t, b))
	for deadline := time.Now().Add(2 * time.Minute); ; <-time.After(20 * time.Millisecond) {
		topics, err := admin.ListTopicsWithInternal(x.t.Context())
		if err != nil {
			x.t.Fatal(err)
		}
		var behind []string
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if len(p.ISR) < replicas {
				behind = append(behind, fmt.Sprint(p.Topic, "-", p.Partition, " ", p.ISR))
			}
		})
		if len(behind) == 0 {
			return
		}
		if time.Now().After(deadline) {
			x.t.Fatalf("these partitions have fewer than %d replicas in sync: %v", replicas, behind)
		}
	}
}

// checkClusterRecords is checkRecords for a cluster that was killed. Kafka has cut some partitions
// when it started again, and Weir keeps the longest log. So there can be more records at the end,
// and atLeast says how many.
func checkClusterRecords(
	t *testing.T, b *broker.Broker, want *kafkadatatest.Answers, atLeast int, added ...string,
) {
	t.Helper()
	c := connect(t, b)
	starts := map[string]map[int32]kgo.Offset{}
	ends := map[string]int64{}
	for _, p := range want.Partitions {
		last := []byte(added[len(added)-1])
		r := kgo.Record{Topic: p.Topic, Partition: p.Partition, Key: last, Value: last}
		if err := c.ProduceSync(t.Context(), &r).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if starts[p.Topic] == nil {
			starts[p.Topic] = map[int32]kgo.Offset{}
		}
		starts[p.Topic][p.Partition] = kgo.NewOffset().At(p.Start)
		ends[fmt.Sprint(p.Topic, "-", p.Partition)] = p.End
	}
	for _, level := range []kgo.IsolationLevel{kgo.ReadUncommitted(), kgo.ReadCommitted()} {
		committed := level == kgo.ReadCommitted()
		reader := connect(t, b, kgo.ConsumePartitions(starts), kgo.FetchIsolationLevel(level))
		got := readAll(t, reader, len(want.Partitions), added[len(added)-1])
		more := 0
		got = slices.DeleteFunc(got, func(line string) bool {
			place, _, _ := strings.Cut(line, " ")
			name, offset, ok := strings.Cut(place, "@")
			at, _ := strconv.ParseInt(offset, 10, 64)
			if !ok || at < ends[name] {
				return false
			}
			more++
			return true
		})
		if more < atLeast {
			t.Errorf("committed: %v: %d records are new to Kafka, want %d or more", committed, more, atLeast)
		}
		var all []string
		for i := range want.Records {
			if r := &want.Records[i]; !committed || r.Committed || isUnblocked(want, r) {
				all = append(all, describe(r))
			}
		}
		for _, p := range want.Partitions {
			for range added {
				all = append(all, fmt.Sprintf("%s-%d added", p.Topic, p.Partition))
			}
		}
		slices.Sort(all)
		compare(t, fmt.Sprintf("committed: %v", committed), got, all)
	}
}

// onlyOnThird is the number of records of orders-2-2 that only node 3 has.
const onlyOnThird = 27

// moveTo makes a node the only replica of all partitions with records.
func (x *nodes) moveTo(id int32, want *kafkadatatest.Answers) {
	x.t.Helper()
	admin := kadm.NewClient(connect(x.t, x.all[2]))
	var move kadm.AlterPartitionAssignmentsReq
	for _, p := range want.Partitions {
		move.Assign(p.Topic, p.Partition, []int32{id})
	}
	moved, err := admin.AlterPartitionAssignments(x.t.Context(), move)
	if err == nil {
		err = moved.Error()
	}
	if err != nil {
		x.t.Fatal(err)
	}
	for _, topic := range want.Topics {
		if topic.Internal {
			continue
		}
		set := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "min.insync.replicas", Value: new("1")}}
		if _, err := admin.AlterTopicConfigs(x.t.Context(), set, topic.Topic); err != nil {
			x.t.Fatal(err)
		}
	}
}

// Three nodes that were killed go on together, with the longest logs. Then one of them is lost.
func TestCluster(t *testing.T) {
	t.Parallel()
	dir := kafkadatatest.Unpack(t, kafkadatatest.Kafka44ThreeKilled)
	want := kafkadatatest.ReadAnswers(t, kafkadatatest.Kafka44ThreeKilled)
	before := checksums(t, dir)
	x := newNodes(t)
	dirs := map[int]string{1: filepath.Join(dir, "data1"), 2: filepath.Join(dir, "data2"), 3: filepath.Join(dir, "data3")}
	x.start(dirs)
	checkTopics(t, x.all[1], want)
	checkGroups(t, x.all[2], want)
	checkClusterRecords(t, x.all[3], want, onlyOnThird, "first")
	x.waitInSync(x.all[1], 3)
	x.stop(3) // it has the longest log of orders-2-2
	checkGroups(t, x.all[1], want)
	checkClusterRecords(t, x.all[2], want, onlyOnThird, "first", "second")
	if after := checksums(t, dir); !maps.Equal(before, after) {
		t.Error("the files of Kafka have changed")
	}
}

// With controller.quorum.bootstrap.servers, one node founds the cluster, and the others join it.
func TestClusterWithBootstrapServers(t *testing.T) {
	if testing.Short() {
		t.Skip("three brokers")
	}
	t.Parallel()
	dir := kafkadatatest.Unpack(t, kafkadatatest.Kafka44ThreeKilled)
	want := kafkadatatest.ReadAnswers(t, kafkadatatest.Kafka44ThreeKilled)
	x := newNodes(t)
	x.quorum = "controller.quorum.bootstrap.servers=" + x.at[1][1] + "," + x.at[2][1] + "," + x.at[3][1]
	x.start(map[int]string{1: filepath.Join(dir, "data1"), 2: filepath.Join(dir, "data2"), 3: filepath.Join(dir, "data3")})
	x.waitInSync(x.all[1], 3)
	checkTopics(t, x.all[2], want)
	checkGroups(t, x.all[3], want)
	checkClusterRecords(t, x.all[1], want, onlyOnThird, "first")
}

// A node whose disk is lost gets all records from the others.
func TestClusterWithLostDisk(t *testing.T) {
	if testing.Short() {
		t.Skip("three brokers")
	}
	t.Parallel()
	dir := kafkadatatest.Unpack(t, kafkadatatest.Kafka44ThreeKilled)
	want := kafkadatatest.ReadAnswers(t, kafkadatatest.Kafka44ThreeKilled)
	x := newNodes(t)
	x.start(map[int]string{1: t.TempDir(), 2: filepath.Join(dir, "data2"), 3: filepath.Join(dir, "data3")})
	x.waitInSync(x.all[2], 3)
	x.moveTo(1, want)
	x.stop(3)
	checkGroups(t, x.all[2], want)
	checkClusterRecords(t, x.all[1], want, onlyOnThird, "first")
}

// If the user gives up a node, the others start without it. If it comes back, its log is cut where
// it differs from the leader's.
func TestClusterWithLostNode(t *testing.T) {
	if testing.Short() {
		t.Skip("three brokers")
	}
	t.Parallel()
	dir := kafkadatatest.Unpack(t, kafkadatatest.Kafka44ThreeKilled)
	want := kafkadatatest.ReadAnswers(t, kafkadatatest.Kafka44ThreeKilled)
	before := checksums(t, dir)
	x := newNodes(t)
	err := x.startNode(2, filepath.Join(dir, "data2"), "initial.broker.registration.timeout.ms=500")
	if err == nil || !strings.Contains(err.Error(), "no response from node 1 at "+x.at[1][1]) {
		t.Errorf("node 2 alone: %v, want an error that names the missing nodes", err)
	}
	x.start(map[int]string{1: filepath.Join(dir, "data1"), 2: filepath.Join(dir, "data2")}, "kafka.data.lost=3")
	checkTopics(t, x.all[2], want)
	checkClusterRecords(t, x.all[1], want, 0, "first")
	x.start(map[int]string{3: filepath.Join(dir, "data3")})
	x.waitInSync(x.all[2], 3)
	x.moveTo(3, want)
	x.stop(1)
	checkClusterRecords(t, x.all[3], want, 0, "first", "second")
	x.stop(3)
	x.start(map[int]string{3: filepath.Join(dir, "data3")})
	checkClusterRecords(t, x.all[3], want, 0, "first", "second", "third")
	if after := checksums(t, dir); !maps.Equal(before, after) {
		t.Error("the files of Kafka have changed")
	}
}

// Controllers wait for the brokers that are no controllers, and choose the longest of their logs.
func TestClusterWithSeparateController(t *testing.T) {
	if testing.Short() {
		t.Skip("four nodes")
	}
	t.Parallel()
	dir := kafkadatatest.Unpack(t, kafkadatatest.Kafka44ThreeKilled)
	want := kafkadatatest.ReadAnswers(t, kafkadatatest.Kafka44ThreeKilled)
	dirs := map[int]string{}
	for id := 1; id <= 4; id++ {
		dirs[id] = filepath.Join(dir, "data"+strconv.Itoa(id))
	}
	const folder = "__cluster_metadata-0"
	must(t, os.CopyFS(filepath.Join(dirs[4], folder), os.DirFS(filepath.Join(dirs[1], folder))))
	copyOwner(t, dirs[1], dirs[4])
	edit(t, filepath.Join(dirs[4], "meta.properties"), "node.id=1", "node.id=4")
	x := newNodes(t)
	x.quorum = "controller.quorum.voters=4@" + x.at[4][1]
	x.roles = map[int]string{1: "broker", 2: "broker", 3: "broker", 4: "controller"}
	x.start(dirs)
	x.waitInSync(x.all[1], 3)
	checkTopics(t, x.all[2], want)
	checkGroups(t, x.all[3], want)
	checkClusterRecords(t, x.all[1], want, onlyOnThird, "first")
}

// The only controller names the brokers for which it has waited in vain.
func TestClusterWithoutBrokers(t *testing.T) {
	t.Parallel()
	dir := kafkadatatest.Unpack(t, kafkadatatest.Kafka44ThreeKilled)
	x := newNodes(t)
	x.quorum = "controller.quorum.voters=1@" + x.at[1][1]
	err := x.startNode(1, filepath.Join(dir, "data1"), "initial.broker.registration.timeout.ms=300")
	hasParts(t, fmt.Sprint(err), "no response from the nodes 2,3", "kafka.data.lost=", "stop Kafka on all nodes")
}

// A broker does not drop its records because controllers without data have founded a new cluster.
func TestClusterWithEmptyController(t *testing.T) {
	t.Parallel()
	dir := kafkadatatest.Unpack(t, kafkadatatest.Kafka44Stopped)
	x := newNodes(t)
	x.quorum = "controller.quorum.voters=4@" + x.at[4][1]
	x.roles = map[int]string{1: "broker", 4: "controller"}
	x.start(map[int]string{4: t.TempDir()}, "cluster.id=MkU3OEVBNTcwNTJENDM2Qg")
	hasParts(t, fmt.Sprint(x.startNode(1, filepath.Join(dir, "data"))), "has none of the topics", "orders-2")
}

// Kafka's files are removed on one node after the other, while the cluster runs.
func TestClusterAdopts(t *testing.T) {
	if testing.Short() {
		t.Skip("three brokers")
	}
	t.Parallel()
	dir := kafkadatatest.Unpack(t, kafkadatatest.Kafka44ThreeKilled)
	want := kafkadatatest.ReadAnswers(t, kafkadatatest.Kafka44ThreeKilled)
	x := newNodes(t)
	dirs := map[int]string{1: filepath.Join(dir, "data1"), 2: filepath.Join(dir, "data2"), 3: filepath.Join(dir, "data3")}
	x.start(dirs)
	for id := 1; id <= 3; id++ {
		x.waitInSync(x.all[id], 3)
		cfg := broker.Config{Settings: settings(t, dirs[id])}
		for _, topic := range []string{"orders-2", "prices.v1", "transfers"} {
			awaitCopy(t, x.all[id], topic)
		}
		x.stop(id)
		must(t, cfg.RemoveKafkaData(agree))
		x.start(map[int]string{id: dirs[id]})
	}
	x.waitInSync(x.all[1], 3)
	checkGroups(t, x.all[1], want)
	checkClusterRecords(t, x.all[2], want, onlyOnThird, "first")
}

// A reassignment that Kafka had begun completes. The progress of the copy counts all brokers.
func TestClusterContinuesReassignment(t *testing.T) {
	if testing.Short() {
		t.Skip("three brokers")
	}
	t.Parallel()
	dir := kafkadatatest.Unpack(t, kafkadatatest.Kafka44ThreeKilled)
	dirs := map[int]string{}
	for id := 1; id <= 3; id++ {
		dirs[id] = filepath.Join(dir, "data"+strconv.Itoa(id))
		editMetadata(t, dirs[id], func(records []controller.Record) []controller.Record {
			topic := ""
			for _, r := range records {
				if t, ok := r.(*controller.TopicRecord); ok {
					topic = t.Name
				}
				if p, ok := r.(*controller.PartitionRecord); ok && topic == "transfers" {
					p.Replicas, p.ISR, p.Adding, p.Removing = []int32{1, 3, 2}, []int32{1, 2}, []int32{3}, []int32{2}
					p.Leader, p.ELR, p.LastELR = 1, nil, nil
				}
			}
			return records
		})
	}
	must(t, os.RemoveAll(filepath.Join(dirs[3], "transfers-0")))
	x := newNodes(t)
	x.start(dirs, "kafka.data.copy=false")
	// A broker that still lists the removed replica would make the client count its records too.
	q := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("transfers")}}}
	for id := range dirs {
		seed := connect(t, x.all[id]).SeedBrokers()[0]
		testwait.Condition(t, "each broker knows that the reassignment has completed", func() bool {
			m, err := q.RequestWith(t.Context(), seed)
			return err == nil && slices.Equal(m.Topics[0].Partitions[0].Replicas, []int32{1, 3})
		})
	}
	_, end := rangeOf(t, x.all[1], "transfers", 0)
	c, err := client.New(client.Properties{"bootstrap.servers": x.at[3][0]}, client.Admin, io.Discard)
	must(t, err)
	defer c.Close()
	for range 6 { // the first request goes to any broker
		older := c.OlderRecords(t.Context(), sampleTopics)
		if o := older["transfers"]; o.Records == 0 || o.Records > end || older["orders-2"].Records < 3*3*395 {
			t.Fatalf("transfers ends at offset %d, and the counts are %#v", end, older)
		}
	}
	x.stop(3)
	hasParts(t, c.OlderRecords(t.Context(), sampleTopics)["orders-2"].String(), "unknown on broker 3")
}
