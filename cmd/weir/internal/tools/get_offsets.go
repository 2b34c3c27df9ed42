package tools

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
	"weir/internal/text/lazyregexp"
)

// offsetTimes are the names that --time accepts, and the timestamps that stand for them.
var offsetTimes = map[string]int64{
	"latest": -1, "earliest": -2, "max-timestamp": -3, "earliest-local": -4, "latest-tiered": -5,
	"earliest-pending-upload": -6,
}

const timesText = "-1 or latest / -2 or earliest / -3 or max-timestamp / -4 or earliest-local / -5 or latest-tiered " +
	"/ -6 or earliest-pending-upload"

const aboutGetOffsets = "An interactive shell for getting topic-partition offsets."

type getOffsets struct {
	*flags.Options
	cluster                                     connection
	pairs, topic, partitions, time, noInternals *flags.Option
}

func runGetOffsets(ctx context.Context, args []string, s Streams) int {
	o := flags.NewOptions(false)
	f := &getOffsets{Options: o}
	f.cluster.server = o.Value("bootstrap-server", "HOST1:PORT1,...,HOST3:PORT3",
		"REQUIRED. The brokers to connect to first.")
	f.pairs = o.Value("topic-partitions", "topic1:1,topic2:0-3,topic3,topic4:5-,topic5:-3",
		"The partitions, as a list of "+
			"TOPIC:PARTITIONS. TOPIC is a regular expression. PARTITIONS is a number, or a range that does not "+
			"contain its end.")
	f.topic = o.Value("topic", "topic",
		"The topics, as a regular expression. All by default. Not with --topic-partitions.")
	f.partitions = o.Value("partitions", "partition ids",
		"The partitions of these topics. All by default. Not with --topic-partitions.")
	f.time = o.Value("time", "<timestamp> / "+timesText,
		"Which offset: a name, or a timestamp in milliseconds for the first "+
			"record that is not older.").Default("latest")
	f.cluster.config = o.Value("command-config", "config file", "A properties file for the admin client.")
	f.noInternals = o.Flag("exclude-internal-topics", "Leave out internal topics.")
	if len(args) == 0 {
		return s.misuse(o.Misuse(aboutGetOffsets))
	}
	if err := o.Parse(args); err != nil {
		fmt.Fprintln(s.Err, "Error occurred:", err)
		return 1
	}
	if code, done := s.begin(o, o.Named("help"), o.Named("version"), aboutGetOffsets); done {
		return code
	}
	if err := o.Need(f.cluster.server); err != nil {
		return s.misuse(err)
	}
	if err := checkServers(f.cluster.server.Text()); err != nil {
		return s.misuse(o.Misuse("%s", err))
	}
	if err := f.run(ctx, s); err != nil {
		fmt.Fprint(s.Err, "Error occurred: ")
		s.report(err)
		return 1
	}
	return 0
}

func (f *getOffsets) run(ctx context.Context, streams Streams) error {
	if f.pairs.Given() && (f.topic.Given() || f.partitions.Given()) {
		return errors.New("--topic-partitions cannot be used with --topic or --partitions")
	}
	timestamp, ok := offsetTimes[f.time.Text()]
	if !ok {
		var err error
		if timestamp, err = strconv.ParseInt(f.time.Text(), 10, 64); err != nil {
			return fmt.Errorf("Malformed time argument %s. Please use %s, or a specified long format timestamp",
				f.time.Text(), timesText)
		}
	}
	filter, err := f.filter()
	if err = first(err, f.ValueError()); err != nil {
		return err
	}
	c, err := streams.connect(f.cluster)
	if err != nil {
		return err
	}
	defer c.Close()
	topics, err := c.Topics(ctx)
	if err != nil {
		return client.Execution(err)
	}
	var partitions []client.TopicPartition
	for _, t := range topics {
		for _, p := range t.Partitions {
			tp := client.TopicPartition{Topic: *t.Topic, Partition: p.Partition}
			if filter(tp) && !(f.noInternals.Given() && internalTopic(tp.Topic)) {
				partitions = append(partitions, tp)
			}
		}
	}
	if len(partitions) == 0 {
		return errors.New("Could not match any topic-partitions with the specified filters")
	}
	offsets, err := c.ListOffsets(ctx, partitions, timestamp)
	if err != nil {
		return err
	}
	slices.SortFunc(partitions, func(a, b client.TopicPartition) int { return strings.Compare(a.String(), b.String()) })
	for _, p := range partitions {
		switch offset := offsets[p]; {
		case offset.Err != nil:
			fmt.Fprintf(streams.Err, "Skip getting offsets for topic-partition %s due to error: %s\n",
				p, client.Java(offset.Err))
		case offset.Offset >= 0:
			fmt.Fprintf(streams.Out, "%s:%d:%d\n", p.Topic, p.Partition, offset.Offset)
		}
	}
	return nil
}

var partitionRule = lazyregexp.New(`^([^:,]*)(?::(?:([0-9]*)|(?:([0-9]*)-([0-9]*))))?$`)

// filter reads the options that choose partitions.
func (f *getOffsets) filter() (func(client.TopicPartition) bool, error) {
	if !f.pairs.Given() {
		expr := ".*"
		if f.topic.Given() {
			expr = f.topic.Text()
		}
		topics, err := topicFilter(expr)
		if err != nil {
			return nil, err
		}
		var ids []int32
		if list := f.partitions.Text(); list != "" {
			for id := range strings.SplitSeq(list, ",") {
				n, err := strconv.ParseInt(id, 10, 32)
				if err != nil {
					return nil, errors.New("--partitions expects a comma separated list of numeric partition ids, " +
						"but received: " + list)
				}
				ids = append(ids, int32(n))
			}
		}
		return func(p client.TopicPartition) bool {
			return topics(p.Topic) && (len(ids) == 0 || slices.Contains(ids, p.Partition))
		}, nil
	}
	var rules []func(client.TopicPartition) bool
	for rule := range strings.SplitSeq(f.pairs.Text(), ",") {
		r, err := partitionFilter(rule)
		if err != nil {
			return nil, err
		}
		rules = append(rules, r)
	}
	return func(p client.TopicPartition) bool {
		return slices.ContainsFunc(rules, func(r func(client.TopicPartition) bool) bool { return r(p) })
	}, nil
}

// partitionFilter reads one item of --topic-partitions.
func partitionFilter(rule string) (func(client.TopicPartition) bool, error) {
	m := partitionRule().FindStringSubmatch(rule)
	if m == nil {
		return nil, &client.Exception{Class: "java.lang.RuntimeException",
			Message: "org.apache.kafka.tools.TerseException: Invalid rule specification: " + rule}
	}
	expr := m[1]
	if expr == "" {
		expr = ".*"
	}
	topics, err := topicFilter(expr)
	if err != nil {
		return nil, err
	}
	low := int64(0)
	end := int64(math.MaxInt32)
	switch {
	case m[2] != "":
		low, err = strconv.ParseInt(m[2], 10, 32)
		end = low + 1
	default:
		var wrong error
		if m[3] != "" {
			low, wrong = strconv.ParseInt(m[3], 10, 32)
		}
		if m[4] != "" {
			end, err = strconv.ParseInt(m[4], 10, 32)
		}
		err = first(wrong, err)
	}
	return func(p client.TopicPartition) bool {
		return topics(p.Topic) && int64(p.Partition) >= low && int64(p.Partition) < end
	}, err
}
