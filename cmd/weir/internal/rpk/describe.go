package rpk

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (c *cli) info() *cobra.Command {
	cmd := &cobra.Command{Use: "info [TOPIC...]", Aliases: []string{"metadata", "status"}, Short: "Print the brokers and topics"}
	cluster := cmd.Flags().BoolP("print-cluster", "c", false, "print the cluster id")
	brokers := cmd.Flags().BoolP("print-brokers", "b", false, "print the brokers")
	topics := cmd.Flags().BoolP("print-topics", "t", false, "print the topics")
	internal := cmd.Flags().BoolP("print-internal-topics", "i", false, "include internal topics")
	cmd.RunE = c.connected(func(ctx context.Context, s *session, names []string) error {
		m, err := s.metadata(ctx, names...)
		if err != nil {
			return err
		}
		rows := []string{"ID\tHOST\tPORT"}
		slices.SortFunc(m.Brokers, func(a, b kmsg.MetadataResponseBroker) int { return cmp.Compare(a.NodeID, b.NodeID) })
		for _, b := range m.Brokers {
			mark := ""
			if b.NodeID == m.ControllerID {
				mark = "*"
			}
			rows = append(rows, fmt.Sprintf("%d%s\t%s\t%d", b.NodeID, mark, b.Host, b.Port))
		}
		all := !*cluster && !*brokers && !*topics && !*internal
		summary := []string{"redpanda." + *cmp.Or(m.ClusterID, new(""))}
		if all { // Redpanda's rpk lacks this line, but health checks written for this image match it
			summary = append(summary, fmt.Sprint("Healthy: ", newOverview(visibleStatus(m)).IsHealthy))
		}
		listed, err := topicRows(m, all || *internal)
		printSections(c.Out,
			section{"CLUSTER", all || *cluster, summary},
			section{"BROKERS", all || *brokers, rows},
			section{"TOPICS", all && len(listed) > 1 || *topics || *internal, listed})
		return err
	})
	return cmd
}

func (c *cli) list() *cobra.Command {
	cmd := &cobra.Command{Use: "list [TOPIC...]", Aliases: []string{"ls"}, Short: "List topics"}
	internal := cmd.Flags().BoolP("internal", "i", false, "include internal topics")
	cmd.RunE = c.connected(func(ctx context.Context, s *session, names []string) error {
		m, err := s.metadata(ctx, names...)
		if err != nil {
			return err
		}
		rows, err := topicRows(m, *internal || len(names) > 0)
		printTable(c.Out, rows...)
		return err
	})
	return cmd
}

// topicRows returns a table of the topics that exist, and the error of one that cannot be listed.
func topicRows(m *kmsg.MetadataResponse, internal bool) (rows []string, err error) {
	for _, t := range m.Topics {
		name := *cmp.Or(t.Topic, new(""))
		if t.ErrorCode != 0 && t.ErrorCode != kerr.UnknownTopicOrPartition.Code {
			err = fmt.Errorf("cannot list topic %q: %w", name, kerr.ErrorForCode(t.ErrorCode))
		}
		if len(t.Partitions) > 0 && (internal || !t.IsInternal) {
			rows = append(rows, fmt.Sprintf("%s\t%d\t%d", name, len(t.Partitions), len(t.Partitions[0].Replicas)))
		}
	}
	slices.Sort(rows)
	return slices.Insert(rows, 0, "NAME\tPARTITIONS\tREPLICAS"), err
}

func (c *cli) describe() *cobra.Command {
	cmd := &cobra.Command{Use: "describe TOPIC...", Aliases: []string{"info"}, Short: "Describe topics", Args: cobra.MinimumNArgs(1)}
	all := cmd.Flags().BoolP("print-all", "a", false, "print all sections")
	summary := cmd.Flags().BoolP("print-summary", "s", false, "print the summary")
	configs := cmd.Flags().BoolP("print-configs", "c", false, "print the configs")
	partitions := cmd.Flags().BoolP("print-partitions", "p", false, "print the partitions")
	cmd.RunE = c.connected(func(ctx context.Context, s *session, names []string) error {
		topics, err := s.admin.ListTopicsWithInternal(ctx, names...)
		if err != nil {
			return err
		}
		usual := *all || !*summary && !*configs && !*partitions
		var failure error
		for _, t := range topics.Sorted() {
			err := t.Err
			var configRows, partitionRows []string
			if err == nil && (usual || *configs) {
				configRows, err = s.configRows(ctx, t.Topic)
			}
			if err == nil && (*all || *partitions) {
				partitionRows, err = s.partitionRows(ctx, t)
			}
			if err != nil {
				fmt.Fprintf(c.Err, "rpk: cannot describe topic %q: %v\n", t.Topic, err)
				failure = exitCode(1)
				continue
			}
			printSections(c.Out,
				section{"SUMMARY", usual || *summary, []string{"NAME\t" + t.Topic,
					fmt.Sprint("PARTITIONS\t", len(t.Partitions)), fmt.Sprint("REPLICAS\t", t.Partitions.NumReplicas())}},
				section{"CONFIGS", configRows != nil, configRows},
				section{"PARTITIONS", partitionRows != nil, partitionRows})
		}
		return failure
	})
	return cmd
}

func (s *session) configRows(ctx context.Context, topic string) (rows []string, err error) {
	described, err := s.admin.DescribeTopicConfigs(ctx, topic)
	for _, resource := range described {
		err = cmp.Or(err, resource.Err)
		for _, c := range resource.Configs {
			rows = append(rows, fmt.Sprintf("%s\t%s\t%s", c.Key, c.MaybeValue(), c.Source))
		}
	}
	slices.Sort(rows)
	return slices.Insert(rows, 0, "KEY\tVALUE\tSOURCE"), err
}

func (s *session) partitionRows(ctx context.Context, t kadm.TopicDetail) ([]string, error) {
	starts, ends, err := s.offsets(ctx, t.Topic)
	rows := []string{"PARTITION\tLEADER\tEPOCH\tREPLICAS\tLOG-START-OFFSET\tHIGH-WATERMARK"}
	for _, p := range t.Partitions.Sorted() {
		rows = append(rows, fmt.Sprintf("%d\t%d\t%d\t%v\t%d\t%d", p.Partition, p.Leader, p.LeaderEpoch, p.Replicas,
			starts[t.Topic][p.Partition].Offset, ends[t.Topic][p.Partition].Offset))
	}
	return rows, err
}

// offsets fails unless it has the start and end offset of every partition.
func (s *session) offsets(ctx context.Context, topics ...string) (starts, ends kadm.ListedOffsets, err error) {
	if starts, err = s.admin.ListStartOffsets(ctx, topics...); err == nil {
		ends, err = s.admin.ListEndOffsets(ctx, topics...)
	}
	return starts, ends, cmp.Or(err, starts.Error(), ends.Error())
}
