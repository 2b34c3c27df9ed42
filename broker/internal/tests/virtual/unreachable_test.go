//go:build synctests

package virtual

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/client/rebalance"
	"weir/internal/net/memnet"
	"weir/internal/report/balance"
)

// brokerPortBlocked spares the metadata quorum if the nodes have a controller listener.
var brokerPortBlocked = memnet.Link{Delay: lan.Delay, BlockedPort: 9092}

// expectProblem checks the status of a node for a line with all texts, or without texts for no line.
func expectProblem(c *Cluster, id int32, texts ...string) {
	lines := c.Status(id).Problems(false)
	hasAll := func(line string) bool {
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(line, text) })
	}
	if slices.ContainsFunc(lines, hasAll) != (len(texts) > 0) {
		c.Errorf("the status has the problems %q, want %q", lines, texts)
	}
}

func TestUnreachableControllerResigns(t *testing.T) {
	for _, delay := range []time.Duration{lan.Delay, farthest.Delay} {
		Run(t, Options{Secure: true}, func(c *Cluster) {
			c.CreateTopic("t", []int32{2, 3, 1})
			c.SetLinks(c.Nodes(), c.Nodes(), memnet.Link{Delay: delay})
			c.Sleep(20 * time.Second)
			c.BlockDials(2, 1)
			c.BlockDials(3, 1)
			c.Sleep(time.Minute)
			c.Write("t", 1)
			if p := c.Partitions(2, "t")[0]; p.LeaderEpoch != 0 || c.Logged("resigned as the active controller") != 1 {
				c.Errorf("want one resignation and no fencing of healthy brokers, but the partition is %+v", p)
			}
			expectProblem(c, 2, "cannot reach node 1 at 192.0.2.1:9092")
			c.Heal()
			c.Check()
		})
	}
}

func TestUnreachableLeaderHandsOver(t *testing.T) {
	for _, delay := range []time.Duration{lan.Delay, farthest.Delay} {
		Run(t, Options{ControllerListener: true, Secure: true}, func(c *Cluster) {
			c.CreateTopic("t", []int32{3, 1, 2})
			c.CreateTopic("pair", []int32{3, 2})
			c.SetLinks(c.Nodes(), c.Nodes(), memnet.Link{Delay: delay})
			stop := writeSteadily(c, "t", 1)
			c.Sleep(20 * time.Second)
			c.SetLinks(c.Nodes(), []int32{3}, memnet.Link{Delay: delay, BlockedPort: 9092})
			c.Sleep(time.Minute)
			stop()
			c.Sleep(5 * time.Minute) // includes a round of preferred elections
			for _, p := range append(c.Partitions(1, "t"), c.Partitions(1, "pair")...) {
				if p.LeaderEpoch != 1 || len(p.ISR) != len(p.Replicas) {
					c.Errorf("want one election and all replicas in sync: %+v", p)
				}
			}
			expectProblem(c, 1, "nodes 1, 2 cannot reach node 3 at 192.0.2.3:9092: ")
			if n, err := c.Metric(2, "weir_peer_unreachable"); n != 1 || c.Logged("cannot reach a broker") != 2 {
				c.Errorf("the metric is %v (%v), with %d warnings", n, err, c.Logged("cannot reach a broker"))
			}
			c.Heal()
			c.Sleep(time.Minute)
			if expectProblem(c, 1); c.Partitions(1, "t")[0].Leader != 3 {
				c.Error("the preferred leader has not returned")
			}
			c.Check()
		})
	}
}

func TestBrokerWithWrongAddressLeadsNothing(t *testing.T) {
	for address, cause := range map[string]string{
		"192.0.2.4:9999": "refused", "192.0.2.99:9092": "", "192.0.2.1:9092": "another node", "192.0.2.4:9093": "controller listener",
	} {
		Run(t, Options{ControllerListener: true, Set: []string{"cluster.balance.stable.ms=1"}}, func(c *Cluster) {
			admin := kadm.NewClient(c.Client())
			_, err := admin.CreateTopic(c.Context(), 8, 3, nil, "before")
			c.Must(err)
			c.options.Set = append(c.options.Set, "advertised.listeners=PLAINTEXT://"+address)
			c.AwaitReady(c.Add())
			c.Sleep(70 * time.Second)
			c.Must(createVia(c, 1, "after", time.Minute))
			for _, p := range append(c.Partitions(1, "before"), c.Partitions(1, "after")...) {
				if slices.Contains(p.Replicas, 4) {
					c.Errorf("the broker at %s has got a replica: %+v", address, p)
				}
			}
			expectProblem(c, 1, "nodes 1, 2, 3 cannot reach node 4 at "+address, cause)
		})
	}
}

// The moves from one leader are reported with their cause, and do not hold up the others.
func TestStuckMoveNamesTheLink(t *testing.T) {
	Run(t, Options{Nodes: 4, ControllerListener: true}, func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2, 3}, []int32{1, 2, 3}, []int32{1, 2, 3}, []int32{2, 1, 3}, []int32{2, 1, 3})
		c.SetLinks([]int32{4}, []int32{1}, brokerPortBlocked)
		c.operate("brokers remove 3", func(ctx context.Context, w *rebalance.Watcher) error {
			w.Report = func(p rebalance.Progress) {
				if p.Outrun {
					c.Error("the progress blames producers")
				}
			}
			c.Must(rebalance.Send(ctx, w.Client, balance.Command{Remove: []int32{3}}))
			stuck, err := w.AwaitDrain(ctx, 3)
			if !errors.Is(err, rebalance.ErrStuck) || strings.Count(fmt.Sprint(stuck), "node 4 cannot reach node 1 at 192.0.2.1:9092") != 3 {
				c.Errorf("stuck: %v, %v", stuck, err)
			}
			return nil
		})
		for _, p := range c.Partitions(1, "t")[3:] {
			if slices.Contains(p.Replicas, 3) {
				c.Errorf("a move from a reachable leader has not ended: %+v", p)
			}
		}
		c.Heal()
		c.Remove(3)
		c.Check()
	})
}

// Nothing fetches from a broker without replicas, so only the moves can cause a probe.
func TestBalancingAvoidsBrokerThatWasCutLater(t *testing.T) {
	for _, mode := range []string{"auto", "off"} {
		Run(t, Options{ControllerListener: true, Set: []string{"cluster.balance=" + mode, "cluster.balance.stable.ms=40000"}}, func(c *Cluster) {
			_, err := kadm.NewClient(c.Client()).CreateTopic(c.Context(), 9, 1, nil, "t")
			c.Must(err)
			c.AwaitReady(c.Add())
			c.Sleep(5 * time.Second)
			c.SetLinks(c.Nodes(), []int32{4}, brokerPortBlocked)
			if c.Sleep(90 * time.Second); mode == "off" {
				c.operate("cluster balance", func(ctx context.Context, w *rebalance.Watcher) error {
					outcome, err := w.Run(ctx, rebalance.Goal{}, 0)
					c.Logf("%+v, %v", outcome, err) // it may find other targets, or give up
					return nil
				})
			}
			for _, p := range c.Partitions(1, "t") {
				if p.Leader == 4 {
					c.Errorf("the unreachable broker leads: %+v", p)
				}
			}
			expectProblem(c, 1, "cannot reach node 4")
		})
	}
}
