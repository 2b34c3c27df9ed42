package partition

import "weir/protocol"

// Effects are the actions that a step requires. The caller carries them out after it has released
// the partition's lock. Steps add to the same Effects until the caller reuses it with Reset, so
// that Produce and Fetch do not allocate.
type Effects struct {
	Wake []Waiter     // call Wake on each
	Done []Completion // call Complete on each
	// Alter is sent to the controller unless it is nil. The response is passed to AlterAnswered.
	Alter *Proposal
	// SyncUpTo is the offset up to which the log must be synced; then call Synced. 0 if no sync is
	// needed.
	SyncUpTo int64
	// SaveCopy asks to make the whole log and the high watermark durable; then call CopySaved.
	SaveCopy bool
	Snapshot bool // call SaveSnapshot soon
	Policy   bool // the log's policy has changed with the configuration
	HWMoved  bool // the high watermark has moved
	Cut      bool // the log was truncated, and a copy of it may contain the removed records
	// MoveStart asks to move the start of the log to Fetched.LogStart; then call Retained.
	MoveStart bool
	// EndMirrored asks for EndMirroredTxns before other records are appended.
	EndMirrored bool
}

// Reset clears e and keeps its memory for the next steps.
func (e *Effects) Reset() {
	clear(e.Wake)
	clear(e.Done)
	*e = Effects{Wake: e.Wake[:0], Done: e.Done[:0]}
}

// Completer receives the result of a Produce or DeleteRecords request that had to wait. Complete is
// called exactly once, without locks.
type Completer interface{ Complete(code protocol.Code) }

// Completion is a result for a Completer.
type Completion struct {
	To   Completer
	Code protocol.Code
}

// Proposal is a change of the ISR that the leader proposes to the controller, as part of an
// AlterPartition request.
type Proposal struct {
	ID             ID
	LeaderEpoch    int32
	PartitionEpoch int32
	ISR            []Member
	Recovering     bool // the proposed leader recovery state
}

// Member is a replica in the proposed ISR.
type Member struct {
	ID    int32
	Epoch int64 // the broker epoch of its last fetch; -1 if unknown
}

// Answer is the controller's response to a Proposal, or the error of the request.
type Answer struct {
	Code           protocol.Code
	LeaderEpoch    int32
	PartitionEpoch int32
	ISR            []int32
	Recovering     bool
}

// Brokers provides what a leader needs to know about other brokers, from the newest metadata.
type Brokers interface {
	// Broker returns the epoch of a registered broker, or -1. alive is set if the broker is not
	// fenced. eligible is set if it may join an ISR: it is neither fenced nor shutting down.
	Broker(id int32) (epoch int64, alive, eligible bool)
}
