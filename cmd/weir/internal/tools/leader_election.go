package tools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
	"weir/protocol"
)

// electionFlags are the options of kafka-leader-election.
type electionFlags struct {
	*flags.Options
	server, oldConfig, config          *flags.Option
	file, topic, partition, all, which *flags.Option
}

func newElectionFlags() *electionFlags {
	o := flags.NewOptions(false)
	f := &electionFlags{Options: o}
	f.server = o.Value("bootstrap-server", "host:port", "REQUIRED: The brokers to connect to first.")
	f.oldConfig = o.Value("admin.config", "config file", "The old name of --command-config.")
	f.config = o.Value("command-config", "Config file", "A properties file for the admin client.")
	f.file = o.Value("path-to-json-file", "Path to JSON file", "A JSON file with the partitions:\n"+
		"{\"partitions\":\n\t[{\"topic\": \"foo\", \"partition\": 1},\n"+
		"\t {\"topic\": \"foobar\", \"partition\": 2}]\n}")
	f.topic = o.Value("topic", "topic name", "The topic of the partition. Needs --partition.")
	f.partition = o.Value("partition", "partition id", "The partition of --topic.").Integer()
	f.all = o.Flag("all-topic-partitions", "All partitions that need an election.")
	f.which = o.Value("election-type", "election type",
		"REQUIRED: \"preferred\" elects the first replica if another one leads. "+
			"\"unclean\" elects any replica if there is no leader, and loses records that it does not have.").
		Among("[PREFERRED,UNCLEAN]", "PREFERRED", "UNCLEAN")
	return f
}

func runLeaderElection(ctx context.Context, args []string, s Streams) int {
	f := newElectionFlags()
	if err := f.Parse(args); err != nil {
		return s.misuse(err)
	}
	const about = "This tool attempts to elect a new leader for a set of topic partitions. The type of elections " +
		"supported are preferred replicas and unclean replicas."
	if code, done := s.begin(f.Options, f.Named("help"), f.Named("version"), about); done {
		return code
	}
	err := f.check()
	if err == nil {
		err = elect(ctx, s, f)
	}
	if err != nil {
		return s.misuse(err)
	}
	return 0
}

func (f *electionFlags) check() error {
	var missing []string
	if !f.server.Given() {
		missing = append(missing, "bootstrap-server")
	}
	if !f.which.Given() {
		missing = append(missing, "election-type")
	}
	if len(missing) > 0 {
		return errors.New("Missing required option(s): " + strings.Join(missing, ", "))
	}
	if err := f.Exclude(f.oldConfig, f.config); err != nil {
		return err
	}
	switch {
	case flags.Given(f.topic, f.all, f.file) != 1:
		return errors.New("One and only one of the following options is required: topic, all-topic-partitions, " +
			"path-to-json-file")
	case f.topic.Given() && !f.partition.Given():
		return errors.New("Missing required option(s): partition")
	case !f.topic.Given() && f.partition.Given():
		return errors.New("Option partition is only allowed if topic is used")
	}
	return nil
}

// partitions returns the partitions that the options name, or nil for all.
func (f *electionFlags) partitions() ([]client.TopicPartition, error) {
	which, topic, partition := f.which.Text(), f.topic.Text(), f.partition.Int()
	if err := f.ValueError(); err != nil || which == "" {
		return nil, err
	}
	switch {
	case f.topic.Given():
		return []client.TopicPartition{{Topic: topic, Partition: int32(partition)}}, nil
	case f.all.Given():
		return nil, nil
	}
	text, err := os.ReadFile(f.file.Text())
	if err != nil {
		return nil, errors.New("java.io.IOException: Unable to read file " + f.file.Text())
	}
	var file struct {
		Partitions []struct {
			Topic     *string
			Partition *int32
		}
	}
	if !json.Valid(text) {
		return nil, errors.New("Replica election data is empty")
	}
	if err := decodeJSON(text, &file); err != nil {
		return nil, err
	}
	if file.Partitions == nil {
		return nil, errors.New("Replica election data is missing \"partitions\" field")
	}
	seen := map[client.TopicPartition]int{}
	out, twice := []client.TopicPartition{}, []string{}
	for _, p := range file.Partitions {
		if p.Topic == nil {
			return nil, errors.New("com.fasterxml.jackson.databind.JsonMappingException: No such field exists: `topic`")
		}
		if p.Partition == nil {
			return nil, errors.New("com.fasterxml.jackson.databind.JsonMappingException: No such field exists: " +
				"`partition`")
		}
		tp := client.TopicPartition{Topic: *p.Topic, Partition: *p.Partition}
		switch seen[tp]++; seen[tp] {
		case 1:
			out = append(out, tp)
		case 2:
			twice = append(twice, tp.String())
		}
	}
	if len(twice) > 0 {
		return nil, errors.New("Replica election data contains duplicate partitions: [" + strings.Join(twice, ", ") +
			"]")
	}
	return out, nil
}

func elect(ctx context.Context, s Streams, f *electionFlags) error {
	partitions, err := f.partitions()
	if err != nil {
		return err
	}
	config := f.config
	if f.oldConfig.Given() {
		fmt.Fprintln(s.Out, "Option --admin.config has been deprecated and will be removed in a future version. Use "+
			"--command-config instead.")
		config = f.oldConfig
	}
	p, err := connection{f.server, config}.properties()
	if err != nil {
		return err
	}
	p.Default("default.api.timeout.ms", "30000")
	p.Default("request.timeout.ms", "15000")
	c, err := client.New(p, client.Admin, s.Err)
	if err != nil {
		return err
	}
	defer c.Close()
	kind := f.which.Text()
	results, err := c.ElectLeaders(ctx, map[string]int8{"UNCLEAN": 1}[strings.ToUpper(kind)], partitions)
	if err != nil {
		return electionFailed(s, err)
	}
	return printElection(s, strings.ToUpper(kind), results)
}

// electionFailed explains why no leader was elected.
func electionFailed(s Streams, err error) error {
	var e *client.Exception
	message := ""
	switch {
	case !errors.As(err, &e):
		return err
	case strings.HasSuffix(e.Class, ".TimeoutException"):
		message = "Timeout waiting for election results"
	case e.Code == protocol.ClusterAuthorizationFailed:
		message = "Not authorized to perform leader election"
	default:
		return client.Execution(client.Execution(err))
	}
	fmt.Fprintln(s.Out, message)
	return errors.New(message)
}

func printElection(s Streams, kind string, results map[client.TopicPartition]error) error {
	var order, failed []client.TopicPartition
	for p := range results {
		order = append(order, p)
	}
	client.SortPartitions(order)
	client.HashOrderFunc(order, 0, client.TopicPartition.HashCode)
	var elected, needless []string
	for _, p := range order {
		switch err := results[p]; {
		case err == nil:
			elected = append(elected, p.String())
		case client.Is(err, protocol.ElectionNotNeeded):
			needless = append(needless, p.String())
		default:
			failed = append(failed, p)
		}
	}
	if len(elected) > 0 {
		fmt.Fprintf(s.Out, "Successfully completed leader election (%s) for partitions %s\n",
			kind, strings.Join(elected, ", "))
	}
	if len(needless) > 0 {
		fmt.Fprintf(s.Out, "Valid replica already elected for partitions %s\n", strings.Join(needless, ", "))
	}
	if len(failed) == 0 {
		return nil
	}
	for _, p := range failed {
		fmt.Fprintf(s.Out, "Error completing leader election (%s) for partition: %s: %s\n",
			kind, p, client.Java(results[p]))
	}
	return fmt.Errorf("%d replica(s) could not be elected", len(failed))
}
