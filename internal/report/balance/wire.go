package balance

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/reach"
	"weir/internal/report/tagged"
	"weir/protocol"
)

// Clients reach the controller's part of balancing through Kafka's reassignment APIs, with their
// ACLs. A tagged field carries JSON in the request and in the response. Stock clients never see it.
// Apache Kafka and earlier versions of Weir ignore it, so a response without it means that the
// cluster has no such part.

// Mode is the value of cluster.balance.
type Mode string

// The modes.
const (
	Off        Mode = "off"
	RepairOnly Mode = "repair"
	Auto       Mode = "auto"
)

// Status is what the controller adds to a ListPartitionReassignments response if the request has a
// tagged field, with any content.
type Status struct {
	Mode Mode
	// Waiting says why no automatic moves start now, or is empty.
	Waiting string `json:",omitempty"`
	// DrainWaiting says why not even a drain can start moves, or is empty.
	DrainWaiting string `json:",omitempty"`
	// DiskPercent is cluster.balance.max.disk.percent. Earlier versions have no limit, and omit it.
	DiskPercent int `json:",omitempty"`
	// Brokers have no sizes: DescribeLogDirs has current ones.
	Brokers []Broker
	// Replicas counts the replicas by broker, also those of topics that the client may not see.
	Replicas map[int32]int
	// Placed has the partitions that a client has placed. Its keys are topic ids, because a proxy may
	// hide or change names.
	Placed  map[string][]int32 `json:",omitempty"`
	Shrinks []string           `json:",omitempty"` // the topics with Topic.Shrinks
	// Unreachable are the failed connections between brokers in service.
	Unreachable []reach.Failure `json:",omitempty"`
}

// Command is the tagged field of an AlterPartitionReassignments request. The reassignments in such a
// request are Weir's own: they do not count as placed by a client, run under the internal rate limit,
// and end with the election of the preferred leader. Automatic moves wait for one interval
// after it. The response repeats the field.
type Command struct {
	// Remove starts to drain these brokers. The controller continues by itself, in every Mode, and
	// avoids them for new partitions until they are unregistered or in Keep.
	Remove []int32 `json:",omitempty"`
	// Keep ends the drain of these brokers, and cancels its running moves.
	Keep []int32 `json:",omitempty"`
}

// Attach sets the tagged field of a request or response.
func Attach[T Status | Command | struct{}](tags *kmsg.Tags, v T) {
	tagged.SetJSON(tags, protocol.BalanceTag, v)
}

// Attached returns the tagged field of a request or response, or nil if it has none.
func Attached[T Status | Command](tags *kmsg.Tags) (*T, error) {
	return tagged.JSON[T](tags, protocol.BalanceTag)
}

// IsAttached reports whether a request or response has the tagged field.
func IsAttached(tags *kmsg.Tags) bool { return tagged.Has(tags, protocol.BalanceTag) }
