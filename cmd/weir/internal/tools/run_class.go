package tools

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// RunClass is the name of the command that runs the others by their Java class.
const RunClass = "kafka-run-class"

const runClassUsage = "USAGE: " + RunClass + " [-daemon] [-name servicename] [-loggc] classname [opts]"

// toolPackages are the Java packages that Kafka's tools have moved between. Their classes kept their
// simple names.
var toolPackages = []string{
	"kafka.admin.", "kafka.tools.", "org.apache.kafka.tools.", "org.apache.kafka.tools.consumer.",
	"org.apache.kafka.tools.consumer.group.", "org.apache.kafka.tools.reassign.", "org.apache.kafka.tools.streams.",
	"org.apache.kafka.shell.",
}

type runFunc = func(context.Context, []string, Streams) int

var toolClasses = map[string]runFunc{
	"AclCommand":                runACLs,
	"BrokerApiVersionsCommand":  runBrokerAPIVersions,
	"ClientMetricsCommand":      runClientMetrics,
	"ClusterTool":               runCluster,
	"ConfigCommand":             runConfigs,
	"ConsoleConsumer":           runConsoleConsumer,
	"ConsoleProducer":           withBrokerList(runConsoleProducer),
	"ConsoleShareConsumer":      runConsoleShareConsumer,
	"ConsumerGroupCommand":      runConsumerGroups,
	"ConsumerPerformance":       withBrokerList(runConsumerPerf),
	"DelegationTokenCommand":    runDelegationTokens,
	"DeleteRecordsCommand":      runDeleteRecords,
	"DumpLogSegments":           runDumpLog,
	"EndToEndLatency":           runLatency,
	"FeatureCommand":            runFeatures,
	"GetOffsetShell":            withBrokerList(runGetOffsets),
	"GroupsCommand":             runGroups,
	"LeaderElectionCommand":     runLeaderElection,
	"LogDirsCommand":            runLogDirs,
	"MetadataQuorumCommand":     runMetadataQuorum,
	"MetadataShell":             runMetadataShell,
	"ProducerPerformance":       runProducerPerf,
	"ReassignPartitionsCommand": runReassign,
	"ShareConsumerPerformance":  runShareConsumerPerf,
	"ShareGroupCommand":         runShareGroups,
	"StorageTool":               runStorage,
	"StreamsGroupCommand":       runStreamsGroups,
	"StreamsResetter":           runStreamsReset,
	"TopicCommand":              runTopics,
	"TransactionsCommand":       runTransactions,
}

// withBrokerList makes a tool accept the name that its --bootstrap-server also had before Kafka 4.
func withBrokerList(run runFunc) runFunc {
	return func(ctx context.Context, args []string, s Streams) int {
		args = slices.Clone(args)
		for i, arg := range args {
			if name, _, _ := strings.Cut(arg, "="); name == "--broker-list" {
				args[i] = "--bootstrap-server" + arg[len(name):]
			}
		}
		return run(ctx, args, s)
	}
}

// runClass runs the broker or a tool. It skips the options that name the JVM's logs.
func runClass(ctx context.Context, args []string, s Streams) int {
	var daemon []string
	for ; len(args) > 0 && strings.HasPrefix(args[0], "-"); args = args[1:] {
		switch {
		case args[0] == "-daemon":
			daemon = args[:1]
		case args[0] == "-name" && len(args) > 1:
			args = args[1:]
		case args[0] != "-loggc":
			s.printLine(runClassUsage)
			return 1
		}
	}
	if len(args) == 0 {
		s.printLine(runClassUsage)
		return 1
	}
	class, args := args[0], args[1:]
	if class == "kafka.Kafka" {
		return runServerStart(ctx, slices.Concat(daemon, args), s)
	}
	simple := strings.LastIndexByte(class, '.') + 1
	run := toolClasses[class[simple:]]
	switch {
	case run == nil || !slices.Contains(toolPackages, class[:simple]):
		fmt.Fprintf(s.Err, "Error: Could not find or load main class %s\n"+
			"Weir has no JVM. It runs kafka.Kafka, and the classes of the tools in weir --help.\n", class)
		return 1
	case daemon != nil:
		fmt.Fprintf(s.Err, "-daemon works only with kafka.Kafka: start %s as a background job of the shell\n", class)
		return 1
	}
	return run(ctx, args, s)
}
