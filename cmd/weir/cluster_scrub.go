package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/cmd/weir/internal/commands"
	"weir/internal/report/scrub"
	"weir/protocol"
)

func clusterScrubCommand(p process) *cobra.Command {
	var f clusterFlags
	var asJSON bool
	limit := period(40 * time.Second)
	c := &cobra.Command{
		Use:   "scrub",
		Short: "Verify all logs of a cluster now, and repair them",
		Long: `Make every broker read all its logs from its disks, and repair damage from other replicas and from
tiered storage. Brokers also verify their metadata files, and replace damaged ones from memory. The
command waits, and prints what was repaired and what remains damaged. It exits with 1 if damage
remains, or if not everything could be verified. Dedicated controllers scrub only in the background.

Unlike the background scrub, this one has no rate limit. It continues if the command is interrupted;
run the command again to wait for it. The user needs Alter on the cluster.`,
		Example: `  weir cluster scrub --bootstrap-server localhost:9092
  weir cluster scrub --bootstrap-server kafka:9093 --command-config client.properties --json`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			settings, err := f.sourceFor(p).Load()
			if err != nil {
				return err
			}
			c, err := client.New(settings, "weir", io.Discard)
			if err != nil {
				return err
			}
			defer c.Close()
			result, err := scrubCluster(c.Client, time.Duration(limit))
			if err != nil {
				return fmt.Errorf("cannot list the brokers at %s: %w", settings["bootstrap.servers"], err)
			}
			if asJSON {
				e := json.NewEncoder(p.out)
				e.SetIndent("", "  ")
				err = e.Encode(result)
			} else {
				out := bufio.NewWriter(p.out) // it keeps the first error
				result.print(out)
				err = out.Flush()
			}
			return cmp.Or(err, result.failure())
		},
	}
	f.add(c.Flags(), defaultServer, usualServer)
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON instead of text")
	c.Flags().Var(&limit, "timeout", "skip a broker that does not respond for this `duration`")
	return c
}

// scrubResult is the result of weir cluster scrub.
type scrubResult struct {
	Complete bool          `json:"complete"` // everything was verified
	Intact   bool          `json:"intact"`   // and no damage remains
	Brokers  []brokerScrub `json:"brokers"`
}

// brokerScrub is the result of one broker. With an error, the report is the last one that arrived.
type brokerScrub struct {
	Broker int32  `json:"broker"`
	Error  string `json:"error,omitempty"`
	scrub.Report
}

// scrubCluster scrubs the brokers that serve clients or have a replica.
func scrubCluster(c *kgo.Client, limit time.Duration) (*scrubResult, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	isOnline := map[int32]bool{}
	for _, t := range metadata.Topics {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				isOnline[id] = false
			}
		}
	}
	// The user may not see all topics. A broker that rejects this rejects the scrub too.
	q := kmsg.NewPtrDescribeClusterRequest()
	q.IncludeFencedBrokers = true
	cluster, err := q.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	for _, b := range cluster.Brokers {
		isOnline[b.NodeID] = false
	}
	for _, b := range metadata.Brokers {
		isOnline[b.NodeID] = true
	}
	result := &scrubResult{Brokers: make([]brokerScrub, len(isOnline))}
	var all sync.WaitGroup
	for i, id := range slices.Sorted(maps.Keys(isOnline)) {
		b := &result.Brokers[i]
		if b.Broker = id; !isOnline[id] {
			b.Error = "it is offline"
			continue
		}
		all.Go(func() {
			if err := b.run(c.Broker(int(id)), limit); err != nil {
				b.Error = err.Error()
			}
		})
	}
	all.Wait()
	result.Complete = len(result.Brokers) > 0 && !slices.ContainsFunc(result.Brokers, func(b brokerScrub) bool {
		return b.Error != "" || len(b.Errors) > 0
	})
	result.Intact = result.Complete && !result.hasDamage()
	return result, nil
}

// run starts the scrub of a broker, and polls until it is done.
func (b *brokerScrub) run(broker *kgo.Broker, limit time.Duration) error {
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		r, err := broker.RetriableRequest(ctx, scrub.NewRequest(b.ID == 0))
		cancel()
		if err != nil {
			return fmt.Errorf("it did not respond: %w", err)
		}
		response := r.(*kmsg.DescribeLogDirsResponse)
		report, err := scrub.ParseResponse(response)
		switch code := protocol.Code(response.ErrorCode); {
		case code == protocol.ClusterAuthorizationFailed:
			return errors.New("the user lacks Alter on the cluster, or a proxy's filter denies scrubs")
		case code != protocol.None:
			return code
		case err != nil:
			return err
		case report == nil:
			return errors.New("it cannot scrub: it runs an older version, or is not Weir")
		case report.ID == 0 || b.ID != 0 && report.ID != b.ID:
			return errors.New("its result is lost, because it has restarted or begun another scrub")
		}
		if b.Report = *report; b.Done {
			return nil
		}
		time.Sleep(pause) // a request cannot wait for hours
	}
}

func (r *scrubResult) hasDamage() bool {
	return slices.ContainsFunc(r.Brokers, func(b brokerScrub) bool { return len(b.Damaged) > 0 })
}

func (r *scrubResult) failure() error {
	switch {
	case r.hasDamage():
		return errors.New("damage remains. The brokers retry; if no replica has these records, see " +
			"weir check --give-up-damaged")
	case !r.Complete:
		return errors.New("the scrub is incomplete: not all logs were verified")
	}
	return nil
}

func (r *scrubResult) print(out io.Writer) {
	describe := func(d scrub.Range) string {
		if d.From == d.To {
			return fmt.Sprintf("topic %s, partition %d: no records", d.Topic, d.Partition)
		}
		return fmt.Sprintf("topic %s, partition %d: offsets %d to %d", d.Topic, d.Partition, d.From, d.To-1)
	}
	for _, b := range r.Brokers {
		if b.Error != "" {
			fmt.Fprintf(out, "broker %d: not verified: %s\n", b.Broker, b.Error)
		} else {
			fmt.Fprintf(out, "broker %d: repaired: %d, damaged: %d, errors: %d (logs: %d, %s verified)\n",
				b.Broker, len(b.Repaired)+len(b.Rebuilt), len(b.Damaged), len(b.Errors), b.Logs, commands.BytesText(&b.Bytes))
		}
		for _, d := range b.Repaired {
			fmt.Fprintf(out, "  repaired %s, from %s\n    %s: %s\n", describe(d), d.Source, d.File, d.Reason)
		}
		for _, path := range b.Rebuilt {
			fmt.Fprintf(out, "  rebuilt %s\n", path)
		}
		for _, d := range b.Damaged {
			fmt.Fprintf(out, "  damaged %s\n    %s: %s\n    not repaired: %s\n", describe(d), d.File, d.Reason,
				d.Obstacle)
		}
		for _, text := range b.Errors {
			fmt.Fprintf(out, "  error: %s\n", text)
		}
		if b.Omitted > 0 {
			fmt.Fprintf(out, "  and %d more entries: see the broker's log\n", b.Omitted)
		}
	}
}
