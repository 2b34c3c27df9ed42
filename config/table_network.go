package config

import "math"

// networkTable has the settings of connections and requests, sorted by name.
var networkTable = []Setting{
	{Name: "connections.max.idle.ms", Type: Long, Default: "600000", Honoured: true,
		Doc: "Time after which an idle connection is closed. A negative value means never."},
	{Name: "delete.records.purgatory.purge.interval.requests", Type: Int, Default: "1",
		Needless: noPurge,
		Doc: "Housekeeping of waiting DeleteRecords requests in Kafka. Weir does not need it " +
			"and ignores this."},
	{Name: "fetch.max.bytes", Type: Int, Default: "57671680", Honoured: true,
		Rule: &Rule{Min: 1024, Max: math.MaxInt64},
		Doc:  "Maximum size of a fetch response, even if the client requests more."},
	{Name: "fetch.purgatory.purge.interval.requests", Type: Int, Default: "1000", Needless: noPurge,
		Doc: "Housekeeping of waiting fetches in Kafka. Weir does not need it and ignores this."},
	{Name: "max.connection.creation.rate", Type: Int, Default: "2147483647", Update: ClusterWide,
		Honoured: true, Rule: &atLeast0,
		Doc: "Maximum number of new connections per second. With a listener's prefix, it " +
			"applies to that listener."},
	{Name: "max.connections", Type: Int, Default: "2147483647", Update: ClusterWide, Honoured: true,
		Rule: &atLeast0,
		Doc: "Maximum number of connections. With a listener's prefix, it applies to that " +
			"listener."},
	{Name: "max.connections.per.ip", Type: Int, Default: "2147483647", Update: ClusterWide,
		Honoured: true, Rule: &atLeast0,
		Doc: "Maximum number of connections from one IP address."},
	{Name: "max.connections.per.ip.overrides", Type: String, Update: ClusterWide, Honoured: true,
		Rule: &connectionLimits,
		Doc:  "Limits for single IP addresses that replace max.connections.per.ip, as host:number."},
	{Name: "max.incremental.fetch.session.cache.slots", Type: Int, Default: "1000", Honoured: true,
		Rule: &atLeast0,
		Doc:  "Maximum number of fetch sessions (KIP-227)."},
	{Name: "max.request.partition.size.limit", Type: Int, Default: "2000", Honoured: true,
		Rule: &atLeast1,
		Doc:  "Maximum number of partitions in a request that lists partitions."},
	{Name: "num.io.threads", Type: Int, Default: "8", Update: ClusterWide, Rule: &atLeast1,
		Needless: noThreads,
		Doc:      "Threads that serve requests in Kafka. Weir has no thread pools and ignores this."},
	{Name: "num.network.threads", Type: Int, Default: "3", Update: ClusterWide, Rule: &atLeast1,
		Needless: noThreads,
		Doc: "Threads that read and write connections in Kafka. Weir has no thread pools and " +
			"ignores this."},
	{Name: "producer.purgatory.purge.interval.requests", Type: Int, Default: "1000",
		Needless: noPurge,
		Doc: "Housekeeping of waiting produce requests in Kafka. Weir does not need it and " +
			"ignores this."},
	{Name: "queued.max.request.bytes", Type: Long, Default: "-1", Honoured: true,
		Doc: "Total size of requests in memory above which the broker reads no more requests. " +
			"-1 means 512 MiB, or less under a memory limit."},
	{Name: "queued.max.requests", Type: Int, Default: "500", Rule: &atLeast1, Needless: noQueue,
		Doc: "Number of waiting requests above which the broker reads no more requests."},
	{Name: "request.timeout.ms", Type: Int, Default: "30000", Honoured: true,
		Doc: "How long the broker waits for responses to its own requests."},
	{Name: "share.fetch.purgatory.purge.interval.requests", Type: Int, Default: "1000",
		Needless: noPurge,
		Doc: "Housekeeping of waiting share fetches in Kafka. Weir does not need it and " +
			"ignores this."},
	{Name: "socket.connection.setup.timeout.max.ms", Type: Long, Default: "30000",
		Doc: "Maximum time that the broker waits for a connection to another node, after " +
			"several failures."},
	{Name: "socket.connection.setup.timeout.ms", Type: Long, Default: "10000",
		Doc: "How long the broker first waits for a connection to another node."},
	{Name: "socket.listen.backlog.size", Type: Int, Default: "50", Honoured: true, Rule: &atLeast1,
		Doc: "Maximum number of connections that wait to be accepted."},
	{Name: "socket.receive.buffer.bytes", Type: Int, Default: "102400", Honoured: true,
		Doc: "Socket receive buffer of client connections. -1 is the default of the operating " +
			"system."},
	{Name: "socket.request.max.bytes", Type: Int, Default: "104857600", Honoured: true,
		Rule: &atLeast1,
		Doc:  "Maximum size of a request. The broker closes a connection that sends a larger one."},
	{Name: "socket.send.buffer.bytes", Type: Int, Default: "102400", Honoured: true,
		Doc: "Socket send buffer of client connections. -1 is the default of the operating system."},
}
