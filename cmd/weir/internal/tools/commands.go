package tools

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

// release is the release of Kafka whose tools this package copies. The tools print it for
// --version.
const release = "4.4.0"

// Streams has the standard streams of a command. Err must be safe for concurrent use, like a file,
// because clients write warnings from their own goroutines.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
}

// Command is one of Kafka's tools. Run takes the arguments after the command's name, and returns
// the exit code. It returns early when the context ends.
type Command struct {
	Name  string
	Short string // what it does, for the help of weir
	Run   func(ctx context.Context, args []string, s Streams) int
}

// All lists the commands.
var All = []Command{
	{"kafka-acls", "List, add and remove ACLs", runACLs},
	{"kafka-broker-api-versions", "Show which versions of Kafka's APIs the brokers support", runBrokerAPIVersions},
	{"kafka-client-metrics", "Subscribe to client metrics", runClientMetrics},
	{"kafka-cluster", "Show the nodes of a cluster, and remove lost ones", runCluster},
	{"kafka-configs", "Show and change the configs of topics, brokers, users and others", runConfigs},
	{"kafka-console-consumer", "Print the records of topics", runConsoleConsumer},
	{"kafka-console-producer", "Produce lines to a topic", withBrokerList(runConsoleProducer)},
	{"kafka-console-share-consumer", "Print the records that a share group delivers", runConsoleShareConsumer},
	{"kafka-consumer-groups", "List, describe and delete consumer groups, and reset their offsets", runConsumerGroups},
	{"kafka-consumer-perf-test", "Measure consumer throughput", withBrokerList(runConsumerPerf)},
	{"kafka-delegation-tokens", "Create, renew, expire and list delegation tokens", runDelegationTokens},
	{"kafka-delete-records", "Delete the oldest records of partitions", runDeleteRecords},
	{"kafka-dump-log", "Print the records and indexes in Weir's segments", runDumpLog},
	{"kafka-e2e-latency", "Measure end-to-end latency from a producer to a consumer", runLatency},
	{"kafka-features", "Show and change the feature levels of a cluster", runFeatures},
	{"kafka-get-offsets", "Show offsets of partitions", withBrokerList(runGetOffsets)},
	{"kafka-groups", "List groups of all types", runGroups},
	{"kafka-leader-election", "Elect leaders for partitions", runLeaderElection},
	{"kafka-log-dirs", "Show the log directories of brokers", runLogDirs},
	{"kafka-metadata-quorum", "Show and change the metadata quorum", runMetadataQuorum},
	{"kafka-metadata-shell", "List the registered brokers; it has only the command ls /brokers", runMetadataShell},
	{"kafka-producer-perf-test", "Measure producer throughput and latency", runProducerPerf},
	{"kafka-reassign-partitions", "Reassign partitions to other brokers or log directories", runReassign},
	{RunClass, "Run the broker or one of these commands by its Java class name", runClass},
	{"kafka-server-start", "Run a broker with a properties file", runServerStart},
	{"kafka-server-stop", "Stop the brokers of this machine", runServerStop},
	{"kafka-share-consumer-perf-test", "Measure share consumer throughput", runShareConsumerPerf},
	{"kafka-share-groups", "List, describe and delete share groups, and reset their offsets", runShareGroups},
	{"kafka-storage", "Format the log directories of a server, and create its first users", runStorage},
	{"kafka-streams-application-reset", "Reset a Kafka Streams application to reprocess its input", runStreamsReset},
	{"kafka-streams-groups", "List, describe and delete streams groups, and reset their offsets", runStreamsGroups},
	{"kafka-topics", "Create, list, describe, change and delete topics", runTopics},
	{"kafka-transactions", "Show transactions, and abort those that hang", runTransactions},
}

// Find returns the command with a name. The name may have a directory and the suffix of a script,
// as in bin/kafka-topics.sh.
func Find(name string) (Command, bool) {
	name = strings.TrimSuffix(filepath.Base(name), ".exe")
	name = strings.TrimSuffix(strings.TrimSuffix(name, ".sh"), ".bat")
	for _, c := range All {
		if c.Name == name {
			return c, true
		}
	}
	return Command{}, false
}

// begin handles --help, --version and a command line without arguments. If done is true, the
// command ends with the exit code.
func (s Streams) begin(o *flags.Options, help, version *flags.Option, about string) (code int, done bool) {
	switch {
	case o.Empty() || help.Given():
		return s.misuse(o.Misuse("%s", about)), true
	case version.Given():
		fmt.Fprintln(s.Out, release)
		return 0, true
	}
	return 0, false
}

// misuse prints an error in the command line, and returns the exit code. After a *flags.Misuse it
// also prints the usage.
func (s Streams) misuse(err error) int {
	if m, ok := err.(*flags.Misuse); ok {
		m.Print(s.Err)
	} else {
		s.report(err)
	}
	return 1
}

// printFailure prints why a tool failed, on standard output. If a signal has ended the tool, it
// prints nothing, like Kafka's tools: a script would take the line for a result.
func (s Streams) printFailure(ctx context.Context, about string, err error) {
	if ctx.Err() == nil {
		fmt.Fprintln(s.Out, about, err)
	}
}

// report prints an error and its causes on standard error.
func (s Streams) report(err error) {
	said := err.Error()
	fmt.Fprintln(s.Err, said)
	for {
		e, ok := err.(*client.Exception)
		if !ok || e.Cause == nil {
			return
		}
		if err = e.Cause; !strings.Contains(said, err.Error()) {
			said = client.Java(err)
			fmt.Fprintln(s.Err, "Caused by:", said)
		}
	}
}
