package virtual

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/client"
	"weir/client/rebalance"
	"weir/internal/report/balance"
	"weir/internal/report/scrub"
	"weir/internal/report/status"
)

// This file has the procedures of docs/operate/cluster.md. They call the packages behind the commands.

// operate runs a command, and ends the story if it fails.
func (c *Cluster) operate(command string, run func(context.Context, *rebalance.Watcher) error) {
	c.Logf("weir %s", command)
	admin, err := client.New(client.Properties{"bootstrap.servers": strings.Join(*c.seeds.Load(), ",")}, "weir",
		io.Discard, c.clientOptions()...)
	c.Must(err)
	defer admin.Close()
	ctx, cancel := context.WithTimeout(c.Context(), 30*time.Minute)
	defer cancel()
	if err := run(ctx, &rebalance.Watcher{Client: admin, Patience: time.Minute, Report: func(rebalance.Progress) {}}); err != nil {
		c.Fatalf("weir %s: %v", command, err)
	}
}

func (c *Cluster) reach(command string, goal rebalance.Goal) {
	c.operate(command, func(ctx context.Context, w *rebalance.Watcher) error {
		outcome, err := w.Run(ctx, goal, 0)
		if err != nil {
			return fmt.Errorf("%w; stuck: %v", err, outcome.Stuck)
		}
		return nil
	})
}

// Balance is weir cluster balance.
func (c *Cluster) Balance() { c.reach("cluster balance", rebalance.Goal{}) }

// SetReplicas is weir topics set-replicas.
func (c *Cluster) SetReplicas(n int, topic string) {
	c.reach(fmt.Sprint("topics set-replicas ", n, " ", topic), rebalance.Goal{Topics: []string{topic}, Replicas: n})
}

// Remove is weir brokers remove. It then stops the node for good.
func (c *Cluster) Remove(id int32) {
	c.operate(fmt.Sprint("brokers remove ", id), func(ctx context.Context, w *rebalance.Watcher) error {
		if err := rebalance.Send(ctx, w.Client, balance.Command{Remove: []int32{id}}); err != nil {
			return err
		}
		if stuck, err := w.AwaitDrain(ctx, id); err != nil {
			return fmt.Errorf("%w; stuck: %v", err, stuck)
		}
		return w.Unregister(ctx, id)
	})
	c.Stop(id)
	delete(c.nodes, id)
	c.seeds.Store(new(c.addresses(c.Brokers()...)))
}

// ElectUnclean runs an unclean election for all partitions without a leader.
func (c *Cluster) ElectUnclean() {
	c.operate("kafka-leader-election --election-type unclean", func(ctx context.Context, w *rebalance.Watcher) error {
		results, err := w.Client.ElectLeaders(ctx, 1, nil)
		for _, failure := range results {
			err = errors.Join(err, failure)
		}
		return err
	})
}

// Roll restarts one node at a time, as in a rolling upgrade.
func (c *Cluster) Roll() {
	for _, id := range c.Nodes() {
		c.Stop(id)
		c.Start(id)
		c.AwaitInSync()
	}
}

// Recover is weir cluster recover, on a stopped node.
func (c *Cluster) Recover(id int32) {
	c.stopped(id)
	p, cfg := c.newProcess(id)
	defer p.sockets.Kill()
	c.Must(cfg.Recover(c.Context(), broker.RecoveryOptions{}, func(r broker.Recovery) error {
		c.Logf("weir cluster recover: %+v", r)
		return nil
	}))
}

// Scrub is weir cluster scrub for one node, repeated until it leaves no damage.
func (c *Cluster) Scrub(id int32) {
	c.Logf("scrub node %d", id)
	admin := c.newClient(kgo.SeedBrokers(c.addresses(id)...))
	defer admin.Close()
	begin := true
	c.Await(InSyncWithin, "the scrub leaves no damage", func(ctx context.Context) error {
		response, err := admin.SeedBrokers()[0].Request(ctx, scrub.NewRequest(begin))
		if err != nil {
			return err
		}
		report, err := scrub.ParseResponse(response.(*kmsg.DescribeLogDirsResponse))
		if err != nil || report == nil {
			return errors.Join(errors.New("no report"), err)
		}
		if begin = report.Done; !report.Done || len(report.Damaged) > 0 {
			return fmt.Errorf("the report is %+v", report)
		}
		return nil
	})
}

// Status is weir cluster status, from a node.
func (c *Cluster) Status(id int32) (s *status.Cluster) {
	admin := c.newClient(kgo.SeedBrokers(c.addresses(id)...))
	defer admin.Close()
	c.Await(time.Minute, fmt.Sprintf("node %d reports its status", id), func(ctx context.Context) (err error) {
		s, err = status.ReadFrom(ctx, admin.SeedBrokers()[0])
		return err
	})
	return s
}

// Metric returns the sum of a node's samples of a metric.
func (c *Cluster) Metric(id int32, name string) (sum float64, err error) {
	b, err := c.Broker(id)
	if err != nil {
		return 0, err
	}
	var text strings.Builder
	if err := b.WriteMetrics(c.Context(), &text); err != nil {
		return 0, err
	}
	missing := fmt.Errorf("node %d has no metric %s", id, name)
	for line := range strings.SplitSeq(text.String(), "\n") {
		if strings.HasPrefix(line, name+" ") || strings.HasPrefix(line, name+"{") {
			value, err := strconv.ParseFloat(line[strings.LastIndexByte(line, ' ')+1:], 64)
			c.Must(err)
			sum, missing = sum+value, nil
		}
	}
	return sum, missing
}

// Controller waits for an active controller, and returns it.
func (c *Cluster) Controller() (id int32) {
	c.Await(time.Minute, "a controller is elected", func(context.Context) error {
		for _, id = range c.Nodes() {
			if active, err := c.Metric(id, "weir_controller_active"); err == nil && active == 1 {
				return nil
			}
		}
		return errors.New("there is none")
	})
	return id
}

// Reassign starts to move each partition to the replicas that next returns.
func (c *Cluster) Reassign(next func() []int32) {
	c.operate("kafka-reassign-partitions", func(ctx context.Context, w *rebalance.Watcher) error {
		admin := kadm.NewClient(w.Client.Client)
		topics, err := admin.ListTopicsWithInternal(ctx)
		if err != nil {
			return err
		}
		var moves kadm.AlterPartitionAssignmentsReq
		for _, t := range topics.Sorted() {
			for _, p := range t.Partitions.Sorted() {
				moves.Assign(t.Topic, p.Partition, next())
			}
		}
		results, err := admin.AlterPartitionAssignments(ctx, moves)
		for _, r := range results.Sorted() {
			if !errors.Is(r.Err, kerr.UnknownTopicOrPartition) { // the workload deletes topics
				err = errors.Join(err, r.Err)
			}
		}
		return err
	})
}

// MoveLogs starts to move each log of a node with two log directories to the other one.
func (c *Cluster) MoveLogs(id int32) error {
	c.Logf("move the logs of node %d between its directories", id)
	admin, dirs := kadm.NewClient(c.newClient()), c.logDirs(id)
	defer admin.Close()
	ctx, cancel := context.WithTimeout(c.Context(), 5*time.Second)
	defer cancel()
	logs, err := admin.DescribeBrokerLogDirs(ctx, id, nil)
	if err != nil {
		return err
	}
	var moves kadm.AlterReplicaLogDirsReq
	logs.EachPartition(func(p kadm.DescribedLogDirPartition) {
		if !p.IsFuture {
			moves.Add(dirs[1-slices.Index(dirs, p.Dir)], kadm.TopicsSet{p.Topic: {p.Partition: {}}})
		}
	})
	results, err := admin.AlterBrokerReplicaLogDirs(ctx, id, moves)
	for _, r := range results.Sorted() {
		err = errors.Join(err, r.Err)
	}
	return err
}
