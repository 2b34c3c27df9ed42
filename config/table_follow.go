package config

// Follow is the setting of brokers with the cluster that they follow.
const Follow = "branch.follow"

// followTable has the settings of a cluster that follows another one. Kafka has none.
var followTable = []Setting{
	{Name: Follow, Type: List, Update: ClusterWide, Honoured: true, Weir: true,
		Rule: &hostsAndPorts,
		Doc: "Bootstrap servers of a cluster to migrate from. Its topics, records and committed " +
			"offsets are copied until weir branch detach. Give all nodes the same value."},
}

// The settings of a topic that follows the topic of another cluster. Only the broker sets them.
const (
	FollowState = "branch.state"    // Following or Detaching
	FollowedID  = "branch.topic.id" // the id that the topic has in the other cluster
)

// The values of FollowState.
const (
	Following = "following"
	Detaching = "detaching"
)

// followTopicTable has the settings of topics that follow another cluster.
var followTopicTable = []Setting{
	{Name: FollowState, Type: String, Null: true, Scope: TopicScope, Honoured: true, Weir: true,
		Internal: true, Fixed: true, Rule: &Rule{Words: []string{Following, Detaching}},
		Doc: "The topic follows a topic of another cluster, and rejects producers. detaching means " +
			"that it accepts them once all records are copied."},
	{Name: FollowedID, Type: String, Null: true, Scope: TopicScope, Honoured: true, Weir: true,
		Internal: true, Fixed: true,
		Doc: "The id that the topic has in the cluster that it follows."},
}
