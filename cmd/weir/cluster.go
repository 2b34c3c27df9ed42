package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"weir/client"
	"weir/client/rebalance"
	"weir/cmd/weir/internal/commands"
	"weir/cmd/weir/internal/tools"
	"weir/internal/report/status"
)

func clusterCommand(p process) *cobra.Command {
	var f clusterFlags
	var asJSON bool
	var wait period
	limit := period(40 * time.Second)
	show := &cobra.Command{
		Use:   "status",
		Short: "Print the nodes of a cluster and its under-replicated partitions",
		Long: `Print the nodes of a cluster: whether the broker is alive, whether the node is a voter in the
metadata quorum, its lag in metadata entries, and how many partitions it leads. The output continues
with the nodes' problems and versions, and the number of under-replicated partitions for each
broker. A few such partitions are listed; --json lists all of them. Without an active controller,
the output says which nodes to start. It also says what offline partitions wait for, and what
the cluster has lost or set aside. Finally, it reports imbalance and topics with replication
factor 1.

With --wait, the command exits with 0 as soon as there is an active controller and all replicas are
in sync, and otherwise with 1 and the reason.`,
		Example: `  weir cluster status --bootstrap-server localhost:9092
  weir cluster status --wait 10m
  weir cluster status --bootstrap-server kafka:9093 --command-config client.properties`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			settings, err := f.sourceFor(p).Load()
			if err != nil {
				return err
			}
			server := settings["bootstrap.servers"]
			read := func(ctx context.Context) (*status.Cluster, error) {
				ctx, cancel := context.WithTimeout(ctx, time.Duration(limit))
				defer cancel()
				s, err := readStatus(ctx, maps.Clone(settings))
				if err != nil {
					return nil, fmt.Errorf("cannot read the cluster status from %s: %w", server, err)
				}
				return s, nil
			}
			ctx, cancel := context.WithTimeout(context.Background(), time.Duration(max(wait, 0)+limit))
			defer cancel()
			var s *status.Cluster
			if c.Flags().Changed("wait") {
				s, err = awaitInSync(ctx, time.Duration(wait), read)
			} else {
				s, err = read(ctx)
			}
			if err != nil {
				return err
			}
			imbalance := &rebalance.Imbalance{Error: "the state of the cluster is stale"}
			if !s.Stale {
				imbalance = readImbalance(ctx, settings)
			}
			if asJSON {
				e := json.NewEncoder(p.out)
				e.SetIndent("", "  ")
				return e.Encode(struct {
					*status.Cluster
					Balance *rebalance.Imbalance `json:"balance"`
				}{s, imbalance})
			}
			if err := printStatus(p.out, s, commands.Options{Server: server, Config: f.source(p.environ).File}.Target()); err != nil || s.Stale {
				return err
			}
			return printImbalance(p.out, imbalance, server)
		},
	}
	f.add(show.Flags(), defaultServer, usualServer)
	show.Flags().BoolVar(&asJSON, "json", false, "print JSON instead of tables")
	show.Flags().Var(&limit, "timeout", "fail after this `duration`; with --wait, it limits each attempt")
	show.Flags().Var(&wait, "wait", "wait up to this `duration` until all replicas are in sync; 0 checks once")
	return group("cluster", "Inspect or repair a cluster", show, clusterBalanceCommand(p), clusterScrubCommand(p), recoverCommand(p))
}

// readStatus reads the status of a cluster from the first of the bootstrap servers that responds with
// current and complete counts. Each of them gets an equal part of the time.
func readStatus(ctx context.Context, settings client.Properties) (last *status.Cluster, err error) {
	all := strings.Split(settings["bootstrap.servers"], ",")
	for i, server := range all {
		limited := ctx
		if end, ok := ctx.Deadline(); ok {
			var cancel context.CancelFunc
			limited, cancel = context.WithTimeout(ctx, time.Until(end)/time.Duration(len(all)-i))
			defer cancel()
		}
		settings["bootstrap.servers"] = strings.TrimSpace(server)
		var s *status.Cluster
		if s, err = readStatusFrom(limited, settings); err != nil {
			continue
		}
		if s.Leader < 0 && limited.Err() != nil { // that does not prove that there is no controller
			err = fmt.Errorf("no response about the active controller; raise --timeout: %w", limited.Err())
			continue
		}
		if last == nil || last.Stale || !s.Stale {
			last = s
		}
		if !s.Uncertain() || s.Leader < 0 {
			break
		}
	}
	if last != nil {
		return last, nil
	}
	if errors.Is(err, io.EOF) {
		if c, failed := client.New(settings, "weir", io.Discard); failed == nil {
			defer c.Close()
			err = cmp.Or(c.ExplainOutdated(ctx), err)
		}
	}
	return nil, err
}

// readStatusFrom reads the status of a cluster from a broker. The client's settings say how to
// connect.
func readStatusFrom(ctx context.Context, settings client.Properties) (*status.Cluster, error) {
	if len(settings) == 1 { // only the address
		return status.Read(ctx, settings["bootstrap.servers"])
	}
	c, err := client.New(settings, "weir", io.Discard)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return status.ReadFrom(ctx, c.Client.SeedBrokers()[0])
}

// printStatus prints a table of the nodes, the brokers that partitions lack, and a table of these
// partitions if there are only a few. If partitions have no leader, it prints what they
// wait for. If the cluster has the features of an older version, it prints the command that
// raises them.
func printStatus(out io.Writer, s *status.Cluster, server string) error {
	leader := fmt.Sprintf("controller %d, term %d, %d entries", s.Leader, s.Term, s.Committed)
	if s.Leader < 0 {
		leader = "no controller"
	}
	trouble := status.Trouble(s)
	troubled := fmt.Sprintf("%d under-replicated", trouble.UnderReplicated)
	if s.Uncertain() {
		troubled = "at least " + troubled
		if trouble.UnderReplicated == 0 {
			troubled = "number of under-replicated partitions unknown"
		}
	}
	fmt.Fprintf(out, "cluster %s: %s, %d partitions, %s\n\n", s.ClusterID, leader, s.Partitions, troubled)
	if s.Stale {
		fmt.Fprintf(out, "%s\n\n", strings.ReplaceAll(s.Warning(), ". ", ".\n"))
	}
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "NODE\tADDRESS\tRACK\tBROKER\tQUORUM\tLAG\tLEADS")
	for _, m := range s.Members {
		quorum := "follows"
		lag := fmt.Sprint(m.Lag)
		rack := m.Rack
		switch {
		case s.Leader < 0 && m.Responds == nil:
			quorum = "?"
		case m.ID == s.Leader:
			quorum = "leader"
		case m.Voter:
			quorum = "voter"
		}
		if m.Lag < 0 {
			lag = "?"
		}
		if rack == "" {
			rack = "-"
		}
		fmt.Fprintf(t, "%d\t%s\t%s\t%s\t%s\t%s\t%d\n", m.ID, m.Address, rack, m.Broker, quorum, lag, m.Leads)
	}
	if lines := append(s.Problems(false), s.Notes()...); len(lines) > 0 {
		fmt.Fprintf(t, "\n%s\n", strings.Join(lines, "\n"))
	}
	printLacks(t, s)
	if len(s.Troubled) > 0 && len(s.Troubled) <= maxTroubledRows {
		fmt.Fprintln(t, "\nTOPIC\tPARTITION\tLEADER\tREPLICAS\tIN SYNC")
		for _, p := range s.Troubled {
			fmt.Fprintf(t, "%s\t%d\t%d\t%s\t%s\n", p.Topic, p.Partition, p.Leader, ids(p.Replicas), ids(p.ISR))
		}
	}
	err := t.Flush()
	if n := trouble.Offline; n > 0 && !s.Stale { // an election needs the controller
		d := s.Offline
		d.Partitions = n
		fmt.Fprintf(out, "\n%s\n", d.Text(server))
	}
	if len(s.Unused) > 0 {
		fmt.Fprintf(out, "\nThe cluster still has the feature levels of an older version. When all nodes run the new "+
			"version, run this\ncommand once to use %s:\n  weir kafka-features --bootstrap-server %s upgrade "+
			"--release-version %s\n", strings.Join(s.Unused, ", "), server, tools.LatestRelease)
	}
	return err
}

func ids(list []int32) string {
	return strings.Trim(strings.Join(strings.Fields(fmt.Sprint(list)), ","), "[]")
}
