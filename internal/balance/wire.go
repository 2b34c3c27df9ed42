package balance

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Clients reach the controller's part of balancing through Kafka's reassignment APIs, with their
// ACLs. A tagged field carries JSON in the request and in the response. Stock clients never see it.
// Apache Kafka and earlier versions of Weir ignore it, so a response without it means that the
// cluster has no such part.
const tag = 10_000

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
	// Brokers have no sizes: DescribeLogDirs has current ones.
	Brokers []Broker
	Placed  map[string][]int32 `json:",omitempty"` // by topic, the partitions that a client has placed
	Own     map[string][]int32 `json:",omitempty"` // by topic, Weir's own running moves
	Shrinks []string           `json:",omitempty"` // the topics with Topic.Shrinks
	Growing []string           `json:",omitempty"` // internal topics that get more replicas by themselves
	Rate    int64              // bytes per second that a broker copies for Weir's own moves
}

// Command is the tagged field of an AlterPartitionReassignments request. The reassignments in such a
// request are Weir's own: they do not count as placed by a client, run under the internal rate limit,
// and end with the election of the preferred leader. The response repeats the field.
type Command struct {
	// Remove starts to drain these brokers. The controller continues by itself, in every Mode, and
	// places no new replicas on them until they are unregistered or in Keep.
	Remove []int32 `json:",omitempty"`
	// Keep ends the drain of these brokers, and cancels its running moves.
	Keep []int32 `json:",omitempty"`
}

// Attach sets the tagged field of a request or response.
func Attach[T Status | Command | struct{}](tags *kmsg.Tags, v T) {
	text, _ := json.Marshal(v) // these types cannot fail
	tags.Set(tag, text)
}

// Attached returns the tagged field of a request or response, or nil if it has none.
func Attached[T Status | Command | struct{}](tags *kmsg.Tags) (v *T, err error) {
	tags.Each(func(key uint32, text []byte) {
		if key == tag {
			v = new(T)
			err = json.Unmarshal(text, v)
		}
	})
	return v, err
}
