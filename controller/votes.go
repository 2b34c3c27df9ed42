package controller

import (
	"strconv"

	"weir/protocol"
)

// VoteConfig is the type of the resources that record who has decided about a node's vote. The name
// is the node id. No request can read or change them.
//
// They are configs and not a record type of their own, because every earlier version stores the
// configs of a type that it does not know. So they need no feature, and are kept during a rolling
// upgrade and by controllers that were not upgraded.
const VoteConfig int8 = 100

// VoteState is the last decision about a node's vote. It is committed before the voters change, so
// that the next controller can finish the change.
type VoteState string

// The states are stored in the metadata.
const (
	// VoteUnknown is the state of a new node, and of a voter from a version that recorded nothing.
	VoteUnknown  VoteState = ""
	VoteChosen   VoteState = "chosen"   // the cluster has given the vote, and may move it
	VoteReleased VoteState = "released" // the cluster takes the vote or has taken it, and may return it
	VoteAdded    VoteState = "added"    // by an operator, or possibly so
	VoteRemoved  VoteState = "removed"  // by an operator
	VoteLeaving  VoteState = "leaving"  // the node is unregistered
)

// Vote is the last decision about a node's vote.
type Vote struct {
	State VoteState
	Index int64 // the end of the metadata log at the decision
	// Incarnation is the process that VoteLeaving applies to. It is zero if none was known.
	Incarnation protocol.UUID
}

// Vote returns the last decision about a node's vote.
func (m *configTable) Vote(node int32) Vote {
	c := m.Config(VoteConfig, strconv.Itoa(int(node)))
	v := Vote{State: VoteState(c["state"])}
	// Both are zero for a node without a decision.
	v.Index, _ = strconv.ParseInt(c["index"], 10, 64)
	v.Incarnation, _ = protocol.ParseUUID(c["incarnation"])
	return v
}

// Records returns the records that store v for a node.
func (v Vote) Records(node int32) []Record {
	set := func(name, value string) Record {
		return &ConfigRecord{ResourceType: VoteConfig, ResourceName: strconv.Itoa(int(node)), Name: name, Value: &value}
	}
	return []Record{
		set("state", string(v.State)),
		set("index", strconv.FormatInt(v.Index, 10)),
		set("incarnation", v.Incarnation.String()),
	}
}
