package tools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
	"weir/internal/text/java"
)

func runLogDirs(ctx context.Context, args []string, s Streams) int {
	o := flags.NewOptions(false)
	cluster := connection{
		o.Value("bootstrap-server", "The server(s) to use for bootstrapping",
			"REQUIRED: the brokers to connect to first."),
		o.Value("command-config", "Admin client property file", "A properties file for the admin client."),
	}
	describe := o.Flag("describe", "Show the log directories.")
	topics := o.Value("topic-list", "Topic list",
		"Only these topics, in the form \"topic1,topic2,topic3\". All by default.").Default("")
	brokers := o.Value("broker-list", "Broker list", "Only these brokers, in the form \"0,1,2\". All by default.").
		Default("")
	code, done := s.start(o, args, "This tool helps to query log directory usage on the specified brokers.",
		cluster.server, describe)
	if done {
		return code
	}
	if err := describeLogDirs(ctx, s, cluster, items(topics.Text()), items(brokers.Text())); err != nil {
		return s.misuse(err)
	}
	return 0
}

// items splits a list at its commas, without the empty items.
func items(list string) []string {
	return slices.DeleteFunc(strings.Split(list, ","), func(s string) bool { return s == "" })
}

func describeLogDirs(ctx context.Context, s Streams, cluster connection, topics, brokers []string) error {
	c, err := s.connect(cluster)
	if err != nil {
		return err
	}
	defer c.Close()
	nodes, err := c.Brokers(ctx)
	if err != nil {
		return client.Execution(err)
	}
	var all, present, absent []int32
	for _, n := range nodes {
		all = append(all, n.ID)
	}
	for _, b := range brokers {
		id, err := strconv.ParseInt(b, 10, 32)
		switch {
		case err != nil:
			return fmt.Errorf("For input string: %q", b)
		case slices.Contains(all, int32(id)):
			present = append(present, int32(id))
		default:
			absent = append(absent, int32(id))
		}
	}
	if len(brokers) == 0 {
		present = slices.Clone(all)
	}
	for _, ids := range []*[]int32{&all, &present, &absent} {
		slices.Sort(*ids)
		*ids = slices.Compact(*ids)
		client.HashOrderFunc(*ids, 0, func(id int32) int32 { return id })
	}
	if len(absent) > 0 {
		return errors.New("ERROR: The given brokers do not exist from --broker-list: " + joinIDs(absent, ",") +
			". Current existent brokers: " + joinIDs(all, ","))
	}
	fmt.Fprintln(s.Out, "Querying brokers for log directories information")
	text := logDirsText{Brokers: []brokerDirs{}, Version: 1}
	for _, id := range present {
		answer, err := c.CallBroker(ctx, id, "describeLogDirs", kmsg.NewPtrDescribeLogDirsRequest())
		if err == nil {
			err = client.Failure(answer.(*kmsg.DescribeLogDirsResponse).ErrorCode, nil)
		}
		if err != nil {
			return client.Execution(err)
		}
		text.Brokers = append(text.Brokers, dirsOf(id, answer.(*kmsg.DescribeLogDirsResponse), topics))
	}
	fmt.Fprintf(s.Out, "Received log directory information from brokers %s\n", joinIDs(present, ","))
	return json.NewEncoder(s.Out).Encode(text)
}

// logDirsText is the output, with the fields in Kafka's order.
type logDirsText struct {
	Brokers []brokerDirs `json:"brokers"`
	Version int          `json:"version"`
}

type brokerDirs struct {
	Broker  int32    `json:"broker"`
	LogDirs []logDir `json:"logDirs"`
}

type logDir struct {
	Partitions []logDirPartition `json:"partitions"`
	Error      *string           `json:"error"`
	LogDir     string            `json:"logDir"`
}

type logDirPartition struct {
	Partition string `json:"partition"`
	Size      int64  `json:"size"`
	OffsetLag int64  `json:"offsetLag"`
	IsFuture  bool   `json:"isFuture"`
}

func dirsOf(broker int32, resp *kmsg.DescribeLogDirsResponse, topics []string) brokerDirs {
	out := brokerDirs{broker, []logDir{}}
	client.HashOrderFunc(resp.Dirs, 0, func(d kmsg.DescribeLogDirsResponseDir) int32 { return java.HashCode(d.Dir) })
	for _, d := range resp.Dirs {
		dir := logDir{[]logDirPartition{}, nil, d.Dir}
		if e, ok := client.Failure(d.ErrorCode, nil).(*client.Exception); ok {
			dir.Error = &e.Class
		}
		partitions := map[client.TopicPartition]logDirPartition{}
		var order []client.TopicPartition
		for _, t := range d.Topics {
			if len(topics) > 0 && !slices.Contains(topics, t.Topic) {
				continue
			}
			for _, p := range t.Partitions {
				tp := client.TopicPartition{Topic: t.Topic, Partition: p.Partition}
				order = append(order, tp)
				partitions[tp] = logDirPartition{
					Partition: tp.String(),
					Size:      p.Size,
					OffsetLag: p.OffsetLag,
					IsFuture:  p.IsFuture,
				}
			}
		}
		client.HashOrderFunc(order, 0, client.TopicPartition.HashCode)
		for _, tp := range order {
			dir.Partitions = append(dir.Partitions, partitions[tp])
		}
		out.LogDirs = append(out.LogDirs, dir)
	}
	return out
}
