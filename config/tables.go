package config

import "math"

const (
	minutes = 60 * 1000
	hours   = 60 * minutes
)

// Rules that several settings share.
var (
	atLeastMinus2 = Rule{Min: -2, Max: math.MaxInt64}
	atLeastMinus1 = Rule{Min: -1, Max: math.MaxInt64}
	atLeast0      = Rule{Min: 0, Max: math.MaxInt64}
	atLeast1      = Rule{Min: 1, Max: math.MaxInt64}
	nonEmpty      = Rule{NonEmpty: true}

	gzipLevel = Rule{
		Custom:       checkGzipLevel,
		CustomAllows: "-1 or an integer from 1 to 9",
	}
	throttledReplicas = Rule{
		Custom:       checkThrottled,
		CustomAllows: "* or a list of partition:broker, separated by commas",
	}
	quorumVoters = Rule{
		Custom:       checkVoters,
		CustomAllows: "a list of id@host:port, separated by commas",
	}
	nodeIDs = Rule{
		Custom:       checkNodeIDs,
		CustomAllows: "a list of node ids, separated by commas",
	}
	hostsAndPorts = Rule{
		Custom:       checkHostPorts,
		CustomAllows: "a list of host:port, separated by commas",
	}
	shareReset = Rule{
		Custom:       checkShareReset,
		CustomAllows: "latest, earliest or by_duration:PnDTnHnMn.nS",
	}
	connectionLimits = Rule{
		Custom:       checkConnectionLimits,
		CustomAllows: "a list of host:number, separated by commas",
	}
	compressionID = Rule{
		Custom:       checkCodec,
		CustomAllows: "0 (none), 1 (gzip), 2 (snappy), 3 (lz4) or 4 (zstd)",
	}
	clusterKey = Rule{Custom: checkClusterKey, CustomAllows: "at least 16 characters"}
	clusterID  = Rule{
		Custom: checkClusterID,
		CustomAllows: "printable ASCII without spaces, such as the output of kafka-storage " +
			"random-uuid",
	}
)

// Reasons why Weir does not need a setting.
const (
	noThreads  = "there are no thread pools: Weir starts goroutines as needed"
	noClasses  = "Weir loads no Java classes"
	goTLS      = "TLS is Go's, which has no providers"
	noKerberos = "a node renews its Kerberos ticket when authentication needs it, without kinit"
	noWarmups  = "like Kafka 4.4, Weir assigns no warm-up tasks yet"
	noPurge    = "completed requests are removed immediately"
	smallIndex = "an index has an entry about every 32 KiB, and a segment has at most 64 MiB"
	smallFiles = "a segment has at most 64 MiB and grows with its records"
	openFiles  = "readers keep a deleted segment open, and its space is freed after the last read"
	lazyLogs   = "a log is recovered when it is first used, not at start"
	atOnce     = "checkpoints are written when the data is safe on disk, not periodically"
	noQueue    = "each connection handles its own requests, at most 128 ahead of their " +
		"responses: there is no shared queue"
)

// The tables of settings. Each is sorted, so that nothing has to be built when the process starts.
var (
	brokerTables = [...][]Setting{
		listenersTable, networkTable, clusterTable, logTable, topicsTable, replicationTable,
		groupsTable, coordinatorsTable,
		transactionsTable, securityTable, saslTable, remoteTable, metricsTable, httpTable,
		restTable, loggerTable, schemasTable, emulationTable, branchTable,
		followTable, findingsTable, consoleTable,
	}
	topicTables = [...][]Setting{topicTable, schemaTopicTable, branchTopicTable,
		followTopicTable}
	groupTables   = [...][]Setting{groupTable}
	metricsTables = [...][]Setting{clientMetricsTable}
)

func tables(scope Scope) [][]Setting {
	switch scope {
	case BrokerScope:
		return brokerTables[:]
	case TopicScope:
		return topicTables[:]
	case GroupScope:
		return groupTables[:]
	case ClientMetricsScope:
		return metricsTables[:]
	}
	return nil
}

const topologiesPlugin = "group.streams.topology.description.plugin.class"

// InMemoryTopologies is the value of group.streams.topology.description.plugin.class with which the
// group coordinator keeps descriptions of topologies.
const InMemoryTopologies = "org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin"
