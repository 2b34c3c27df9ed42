package faults

import (
	"context"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	compat "weir/compat-tests"
	"weir/internal/testkit/workload"
)

const (
	largestCluster = 6
	racks          = 3

	// At balanceRate, the moves of this topic take long enough for a kill to interrupt them.
	topicBallast   = "ballast"
	ballastRecords = 600 // of 64 KiB
	balanceRate    = "cluster.balance.rate=2000000"
)

// elastic is a cluster whose brokers come and go.
type elastic struct {
	*run
	binary, dir string
}

// Under load, a cluster grows from one broker to three and to six, gets three replicas, loses a broker
// for good, and shrinks to three. In each step, the active controller is killed while replicas move.
// After each step the cluster is balanced, and no record is lost or duplicated.
func TestBalancing(t *testing.T) {
	binary, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	e := &elastic{&run{t: t, factor: 1, network: &network{t: t}, began: time.Now()}, binary, t.TempDir()}
	t.Cleanup(func() { keep(t, e.dir) })
	e.start(1)
	if e.admin, err = kgo.NewClient(common(e.seeds(), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))...); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.admin.Close)
	e.createBallast()
	e.underLoad(func(w *workload.Workload) {
		e.start(2, 3)
		e.killControllerInMove()
		e.awaitBalance("the growth to three brokers", 1)
		e.start(4, 5, 6)
		e.killControllerInMove()
		e.awaitBalance("the growth to six brokers", 1)

		// With off, only the commands can balance the cluster.
		e.configure("off", "30000", "900000")
		e.interrupted("topics", "set-replicas", "3", "--all")
		e.awaitBalance("set-replicas", 3)

		e.configure("auto", "1000", "8000")
		e.take(2).kill()
		e.killControllerInMove()
		e.awaitBalance("the loss of broker 2", 3)

		e.configure("off", "30000", "900000")
		if err := e.command("brokers", "remove", "2"); err != nil {
			t.Fatal(err)
		}
		for _, id := range []int{3, 4} {
			e.interrupted("brokers", "remove", fmt.Sprint(id))
			e.take(id).stop()
			e.awaitBalance(fmt.Sprint("the removal of broker ", id), 3)
		}
		e.await("three voters", func() string { return e.missingVotes() })
		if n := w.Count(topicBallast); n != ballastRecords {
			t.Errorf("topic %s has %d records, want %d", topicBallast, n, ballastRecords)
		}
	})
}

// start starts new brokers. Leaders do not return by themselves within the test: the interval for that
// keeps its default.
func (e *elastic) start(ids ...int) {
	for _, id := range ids {
		b := &node{t: e.t, id: id, addr: compat.FreeAddress(e.t), dir: filepath.Join(e.dir, fmt.Sprint(id)), network: e.network,
			args: []string{e.binary, "broker"}}
		own := []string{fmt.Sprint("node.id=", id), fmt.Sprint("broker.rack=", id%racks), "listeners=PLAINTEXT://" + b.addr,
			"log.dirs=" + filepath.Join(b.dir, "data"), balanceRate, "cluster.balance.stable.ms=3000", "cluster.balance.interval.ms=1000",
			"cluster.balance.max.disk.percent=100"}
		if id > 1 {
			own = append(own, "cluster.join="+e.nodes[0].addr)
		}
		for _, s := range append(own, settings...) {
			if !strings.Contains(s, "replication.factor") && !strings.Contains(s, "min.i") && !strings.HasPrefix(s, "leader.imbalance") {
				b.args = append(b.args, "--set", s)
			}
		}
		e.nodes = append(e.nodes, b)
		e.t.Cleanup(b.kill)
		b.begin()
		b.awaitReady()
	}
}

// take removes a broker from those that the test expects to run.
func (e *elastic) take(id int) *node {
	i := slices.IndexFunc(e.nodes, func(b *node) bool { return b.id == id })
	b := e.nodes[i]
	e.nodes = slices.Delete(e.nodes, i, i+1)
	return b
}

func (e *elastic) createBallast() {
	if _, err := kadm.NewClient(e.admin).CreateTopic(e.t.Context(), 20, 1, nil, topicBallast); err != nil {
		e.t.Fatal(err)
	}
	compat.AwaitTopics(e.t, e.admin, topicBallast)
	for range ballastRecords {
		if err := e.admin.ProduceSync(e.t.Context(), &kgo.Record{Topic: topicBallast, Value: make([]byte, 64<<10)}).FirstErr(); err != nil {
			e.t.Fatal(err)
		}
	}
}

func (e *elastic) configure(mode, intervalMs, deadMs string) {
	e.t.Helper()
	changed, err := kadm.NewClient(e.admin).AlterBrokerConfigs(e.t.Context(), []kadm.AlterConfig{
		{Name: "cluster.balance", Value: &mode},
		{Name: "cluster.balance.interval.ms", Value: &intervalMs},
		{Name: "cluster.balance.dead.broker.ms", Value: &deadMs},
	})
	if err != nil || changed[0].Err != nil {
		e.t.Fatal(err, changed)
	}
}

func (e *elastic) command(args ...string) error {
	ctx, cancel := context.WithTimeout(e.t.Context(), 2*settleWithin)
	defer cancel()
	out, err := exec.CommandContext(ctx, e.binary, append(args, "--bootstrap-server", strings.Join(e.seeds(), ","))...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("weir %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	e.logf("weir %s:\n%s", strings.Join(args, " "), out)
	return nil
}

// interrupted runs a command, and kills the controller meanwhile. The command must succeed.
func (e *elastic) interrupted(args ...string) {
	e.t.Helper()
	ended := make(chan error, 1)
	go func() { ended <- e.command(args...) }()
	defer func() {
		if err := <-ended; err != nil {
			e.t.Fatal(err)
		}
	}()
	e.killControllerInMove()
}

// await polls until missing returns "".
func (e *elastic) await(what string, missing func() string) {
	e.t.Helper()
	for limit := time.Now().Add(settleWithin); ; time.Sleep(50 * time.Millisecond) { // clients can only poll
		why := missing()
		if why == "" {
			return
		}
		if i := slices.IndexFunc(e.nodes, (*node).gone); i >= 0 {
			e.t.Fatalf("broker %d ended unexpectedly:\n%s", e.nodes[i].id, e.nodes[i].readErrors())
		}
		if time.Now().After(limit) {
			e.t.Fatalf("waited %v for %s: %s", settleWithin, what, why)
		}
	}
}

// killControllerInMove kills the active controller once the ballast moves, and starts it again.
func (e *elastic) killControllerInMove() {
	e.t.Helper()
	var active *node
	e.await("a move", func() string {
		ctx, cancel := context.WithTimeout(e.t.Context(), 2*time.Second)
		defer cancel()
		moves, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, e.admin.Broker(1))
		if err != nil || !slices.ContainsFunc(moves.Topics,
			func(t kmsg.ListPartitionReassignmentsResponseTopic) bool { return t.Topic == topicBallast }) {
			return fmt.Sprintf("topic %s does not move (error: %v)", topicBallast, err)
		}
		request := kmsg.NewPtrDescribeQuorumRequest()
		request.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
		quorum, err := request.RequestWith(ctx, e.admin.Broker(1))
		for _, b := range e.nodes {
			if err == nil && len(quorum.Topics) > 0 && int(quorum.Topics[0].Partitions[0].LeaderID) == b.id {
				active = b
				return ""
			}
		}
		return fmt.Sprintf("no active controller (error: %v)", err)
	})
	e.logf("the controller, broker %d, is killed", active.id)
	active.kill()
	active.begin()
	active.awaitReady()
}

func (e *elastic) awaitBalance(after string, factor int) {
	e.t.Helper()
	e.await("the balance after "+after, func() string { return e.imbalance(factor) })
	e.logf("balanced after %s", after)
}

// imbalance describes a topic that is not balanced, or returns "". The internal topics grow by themselves.
func (e *elastic) imbalance(factor int) string {
	ctx, cancel := context.WithTimeout(e.t.Context(), 2*time.Second)
	defer cancel()
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, e.admin.Broker(1))
	if err != nil {
		return err.Error()
	}
	for _, topic := range metadata.Topics {
		want := factor
		if topic.IsInternal {
			want = 3
		}
		leaders, replicas := map[int32]int{}, [racks]map[int32]int{{}, {}, {}}
		for _, b := range e.nodes {
			leaders[int32(b.id)], replicas[b.id%racks][int32(b.id)] = 0, 0
		}
		for _, p := range topic.Partitions {
			leaders[p.Leader]++
			in := map[int32]bool{}
			for _, id := range p.Replicas {
				if _, runs := replicas[id%racks][id]; runs && slices.Contains(p.ISR, id) {
					replicas[id%racks][id]++
					in[id%racks] = true
				}
			}
			if len(p.Replicas) != want || len(in) != want || p.Leader < 0 {
				return fmt.Sprintf("%s-%d has the replicas %v and the ISR %v, want %d in as many racks", *topic.Topic, p.Partition, p.Replicas, p.ISR, want)
			}
		}
		for _, byBroker := range append(replicas[:], leaders) {
			if counts := slices.Collect(maps.Values(byBroker)); slices.Max(counts)-slices.Min(counts) > 1 {
				return fmt.Sprintf("topic %s has the replicas %v and the leaders %v", *topic.Topic, replicas, leaders)
			}
		}
	}
	return ""
}
