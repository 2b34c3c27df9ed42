package decision

// Facts are what a node knows about itself and another cluster.
type Facts struct {
	Evidence Evidence

	State State
	Other Relation

	IsCompatible  bool // the node's cluster.id and logs allow it to be in the other cluster
	IsConfigured  bool // cluster.id is set, or the configs list a member of the other cluster
	CanSetAside   bool // false for a node that has started on Kafka's data, for example
	HasLogEntries bool // its metadata log is not empty

	PolicyContinues bool // lost.data.policy is continue, explicitly or by default
	OwnDirsGivenUp  bool // lost.data.directories lists all directories that the node has now

	StartedEmpty bool // this run began without metadata and logs
	HasMoved     bool // this run began with a move from another cluster
	IsYoung      bool // this run and the node's cluster are less than five minutes old
	IsExpendable bool // all its directories are expendable
	IsUnused     bool // its cluster has no topics, ACLs or users. It matters only if the other cluster is Older
}

// State says how much of a cluster's metadata the node has.
type State uint8

// The states of a node. Empty, Electing and Leaderless nodes have no committed metadata.
const (
	Unknown    State = iota // it may have committed metadata
	Empty                   // it has not started Raft
	Electing                // it has just started Raft, so a leader may be about to send the metadata
	Leaderless              // it has run Raft for several seconds without a leader
	Member                  // it has committed metadata
)

// Relation compares the other cluster with the node's own. For an Empty node, that is the cluster that it waits for.
type Relation uint8

// The relations of two clusters, by their origins.
const (
	Unrelated  Relation = iota // the node has no cluster
	Same                       // same id and origin
	SameOrigin                 // another id; clusters of early releases all have the zero origin
	Older
	Newer
)

// Evidence is how the node has learned of the other cluster: a JoinRequest or MovedVoters.
type Evidence interface{ isEvidence() }

// JoinRequest is a request from a node of the other cluster, to a member that it misses.
type JoinRequest struct {
	AddressMatches  bool // that member has this node's address
	IDMatches       bool // and its id
	HasNodeID       bool // this node's id is configured, and neither a default nor assigned by a cluster
	SharesZooKeeper bool // both nodes have the same zookeeper.connect
	NoQuorum        bool // the other cluster has no active controller
	LostDirsGivenUp bool // lost.data.directories lists all directories that the node had in the other cluster
}

// MovedVoters is the proof that the node's cluster has no quorum, because voters are in the other cluster or wait for it.
type MovedVoters struct {
	HaveQuorum  bool // some are members of the other cluster, and they are a majority or have an active controller
	HasSetAside bool // this node has set aside data of the other cluster
	HasWaited   bool // they have had several seconds to return
}

func (JoinRequest) isEvidence() {}
func (MovedVoters) isEvidence() {}

// Action is what the node does.
type Action uint8

// The actions. With the last three, the node stays, and names the directories that an operator can give up so that it joins.
const (
	Ignore   Action = iota
	Await           // note the sender as a member of the cluster that the node waits for
	Restart         // start again and wait for the other cluster; there is nothing to set aside
	SetAside        // set the node's data aside, and join the other cluster

	LetOtherJoin // the other cluster is newer, and joins this one if it can; otherwise the sender logs the remedy
	NeedsOwnDirs // the node's present directories
	NeedsAllDirs // those, and the ones that it had in the other cluster
)
