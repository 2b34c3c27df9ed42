package config

// replicationTable has the settings of replication, sorted by name.
var replicationTable = []Setting{
	{Name: "alter.log.dirs.replication.quota.window.num", Type: Int, Default: "11", Honoured: true,
		Rule: &atLeast1,
		Doc:  "Number of samples that measure moves between log directories."},
	{Name: "alter.log.dirs.replication.quota.window.size.seconds", Type: Int, Default: "1",
		Honoured: true, Rule: &atLeast1,
		Doc: "Duration of each sample that measures moves between log directories."},
	{Name: "follower.replication.throttled.rate", Type: Long, Null: true, Update: ClusterWide,
		Internal: true, Honoured: true, Rule: &atLeast0,
		Doc: "Maximum bytes per second that this broker fetches for its throttled replicas. " +
			"Default: no limit."},
	{Name: "leader.replication.throttled.rate", Type: Long, Null: true, Update: ClusterWide,
		Internal: true, Honoured: true, Rule: &atLeast0,
		Doc: "Maximum bytes per second that this broker sends to throttled replicas of its " +
			"partitions. Default: no limit."},
	{Name: "num.replica.alter.log.dirs.threads", Type: Int, Null: true,
		Doc: "Threads that move replicas between log directories. Default: one for each directory."},
	{Name: "num.replica.fetchers", Type: Int, Default: "1", Update: ClusterWide, Honoured: true,
		Rule: &atLeast1,
		Doc:  "Connections to each leader through which this broker fetches replicas."},
	{Name: "replica.alter.log.dirs.io.max.bytes.per.second", Type: Long, Null: true,
		Update: ClusterWide, Internal: true, Honoured: true, Rule: &atLeast0,
		Doc: "Maximum bytes per second that this broker moves between log directories. " +
			"Default: no limit."},
	{Name: "replica.fetch.backoff.ms", Type: Int, Default: "1000", Honoured: true, Rule: &atLeast0,
		Doc: "Delay before a follower repeats a failed fetch."},
	{Name: "replica.fetch.max.bytes", Type: Int, Default: "1048576", Honoured: true,
		Rule: &atLeast0,
		Doc: "Bytes that a follower requests for each partition. A larger batch is still " +
			"returned whole. Unless this config or replica.fetch.response.max.bytes is set, both adapt to the link."},
	{Name: "replica.fetch.min.bytes", Type: Int, Default: "1", Honoured: true,
		Doc: "Minimum size of the response that a follower waits for."},
	{Name: "replica.fetch.response.max.bytes", Type: Int, Default: "10485760", Honoured: true,
		Rule: &atLeast0,
		Doc: "Maximum size of a fetch response to a follower. Unless this config or " +
			"replica.fetch.max.bytes is set, both adapt to the link."},
	{Name: "replica.fetch.wait.max.ms", Type: Int, Default: "500", Honoured: true,
		Doc: "Maximum time that the leader waits for new records before it responds to a follower. " +
			"While none of the follower's partitions changes, it waits up to ten times as long."},
	{Name: "replica.high.watermark.checkpoint.interval.ms", Type: Long, Default: "5000",
		Honoured: true,
		Doc:      "How often high watermarks are saved to disk."},
	{Name: "replica.lag.time.max.ms", Type: Long, Default: "30000", Honoured: true,
		Doc: "Time after which a follower that has not caught up is removed from the in-sync " +
			"replicas."},
	{Name: "replica.selector.class", Type: String, Null: true, Honoured: true,
		Rule: &replicaSelectors,
		Doc: "The Java class that selects the replica a consumer reads from. Weir supports " +
			"only org.apache.kafka.common.replica.RackAwareReplicaSelector. Default: consumers " +
			"read from the leader."},
	{Name: "replica.socket.receive.buffer.bytes", Type: Int, Default: "65536",
		Doc: "Socket receive buffer of connections that fetch replicas. -1 is the default of " +
			"the operating system."},
	{Name: "replica.socket.timeout.ms", Type: Int, Default: "30000", Honoured: true,
		Doc: "How long a follower waits for a response."},
	{Name: "replication.quota.window.num", Type: Int, Default: "11", Honoured: true,
		Rule: &atLeast1,
		Doc:  "Number of samples that measure throttled replication."},
	{Name: "replication.quota.window.size.seconds", Type: Int, Default: "1", Honoured: true,
		Rule: &atLeast1,
		Doc:  "Duration of each sample that measures throttled replication."},
}
