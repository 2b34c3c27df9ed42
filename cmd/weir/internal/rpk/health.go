package rpk

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"weir/internal/report/status"
)

// unhealthy is rpk's exit code for a cluster that responds but is not healthy.
const unhealthy = exitCode(10)

// overview is Redpanda's health overview.
type overview struct {
	IsHealthy            bool     `json:"is_healthy"`
	Reasons              []string `json:"unhealthy_reasons"`
	Controller           int32    `json:"controller_id"`
	Nodes                []int32  `json:"all_nodes"`
	NodesDown            []int32  `json:"nodes_down"`
	Leaderless           []string `json:"leaderless_partitions"`
	LeaderlessCount      int      `json:"leaderless_count"`
	UnderReplicated      []string `json:"under_replicated_partitions"`
	UnderReplicatedCount int      `json:"under_replicated_count"`
	Warning              string   `json:"warning,omitempty"`
}

func newOverview(s *status.Cluster) overview {
	totals := status.Trouble(s)
	o := overview{
		Controller: s.Leader, LeaderlessCount: totals.Offline, UnderReplicatedCount: totals.UnderReplicated - totals.Offline,
		Reasons: []string{}, Nodes: []int32{}, NodesDown: []int32{}, Leaderless: []string{}, UnderReplicated: []string{},
	}
	for _, m := range s.Members {
		o.Nodes = append(o.Nodes, m.ID)
		if m.Broker == status.Fenced || m.Broker == status.Unreachable || m.Responds != nil && !*m.Responds {
			o.NodesDown = append(o.NodesDown, m.ID)
		}
	}
	for _, p := range s.Troubled {
		if name := fmt.Sprintf("kafka/%s/%d", p.Topic, p.Partition); p.Leader < 0 {
			o.Leaderless = append(o.Leaderless, name)
		} else {
			o.UnderReplicated = append(o.UnderReplicated, name)
		}
	}
	for reason, applies := range map[string]bool{
		"no_elected_controller":       s.Leader < 0,
		"no_health_report":            s.Leader >= 0 && s.Stale,
		"nodes_down":                  len(o.NodesDown) > 0,
		"leaderless_partitions":       o.LeaderlessCount > 0,
		"under_replicated_partitions": o.UnderReplicatedCount > 0,
	} {
		if applies {
			o.Reasons = append(o.Reasons, reason)
		}
	}
	slices.Sort(o.Reasons)
	slices.Sort(o.Leaderless)
	slices.Sort(o.UnderReplicated)
	o.IsHealthy = len(o.Reasons) == 0
	if s.Uncertain() && !s.Stale {
		o.Warning = "the user lacks Describe on the cluster or on some topics, so problems can be missing"
	}
	return o
}

// String does not align the values. rpk's padding depends on its version, so scripts accept any, but
// some match "Healthy: true".
func (o overview) String() string {
	return fmt.Sprintf(`CLUSTER HEALTH OVERVIEW
=======================
Healthy: %v
Unhealthy reasons: %v
Controller ID: %d
All nodes: %v
Nodes down: %v
Leaderless partitions (%d): %v
Under-replicated partitions (%d): %v`, o.IsHealthy, o.Reasons, o.Controller, o.Nodes, o.NodesDown,
		o.LeaderlessCount, o.Leaderless, o.UnderReplicatedCount, o.UnderReplicated)
}

func (c *cli) health() *cobra.Command {
	cmd := &cobra.Command{Use: "health", Short: "Print the cluster's health", Args: cobra.NoArgs}
	watch := cmd.Flags().BoolP("watch", "w", false, "print every change")
	untilHealthy := cmd.Flags().BoolP("exit-when-healthy", "e", false, "watch until the cluster is healthy")
	format := cmd.Flags().String("format", "text", "text or json")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *format != "text" && *format != "json" {
			return fmt.Errorf("--format %s: this image supports only text and json", *format)
		}
		ctx := cmd.Context()
		for last, o := (overview{}), (overview{}); ; last = o {
			err := c.awaitBroker(ctx, func() (err error) {
				o, err = c.readHealth(ctx)
				return err
			})
			switch {
			case err != nil:
				return fmt.Errorf("unable to request cluster health: %w", err)
			case reflect.DeepEqual(o, last):
			case *format == "json":
				err = json.NewEncoder(c.Out).Encode(o)
			default:
				_, err = fmt.Fprintln(c.Out, o)
			}
			if o.Warning != "" && o.Warning != last.Warning {
				fmt.Fprintln(c.Err, "rpk:", o.Warning)
			}
			if err != nil || o.IsHealthy && (*untilHealthy || !*watch) {
				return err
			}
			if !*watch && !*untilHealthy {
				return unhealthy
			}
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return cmd
}

// readHealth prefers an admin port, which needs no credentials.
func (c *cli) readHealth(ctx context.Context) (o overview, err error) {
	admins := c.options.addresses("admin.hosts", "9644")
	if len(admins) == 0 && c.options["brokers"] == "" {
		if own := findLocal(c.Environ).Admin; own != "" {
			admins = []string{own}
		}
	}
	if len(admins) > 0 {
		_, _, err = c.getAdmin(ctx, admins, healthPath, &o)
		return o, err
	}
	s, err := c.connectOnce(ctx, nil)
	if err != nil {
		return o, err
	}
	defer s.kafka.Close()
	cluster, err := ReadStatus(ctx, s.seed)
	if err != nil {
		return o, err
	}
	return newOverview(cluster), nil
}
