package replica

import (
	"time"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// Leader is a connection to a broker that leads partitions. Only one goroutine may use it, except
// for Close, which any goroutine may call to abort the current request.
type Leader interface {
	// Fetch sends a Fetch request and calls use for every partition of the response. The argument
	// of use is only valid during the call. The connection cannot be used after an error.
	Fetch(q *FetchRequest, use func(p *protocol.FetchedPartition)) (protocol.FetchedHead, error)
	// ListOffset returns the offset of a special timestamp, with the rights of a replica.
	ListOffset(
		topic string, partition int32, timestamp int64, leaderEpoch int32,
	) (partition.OffsetResult, error)
	Close() error
}

// LinkedLeader is a Leader on a network. Other Leaders get requests of the configured sizes, and are
// closed when a request is outdated.
type LinkedLeader interface {
	Leader
	// Wake makes a concurrent Fetch call IsOutdated again. Any goroutine may call it. It does not block.
	Wake()
	Link() Link
}

// Link is what the responses so far have shown about the connection to a leader.
type Link struct {
	RoundTrip time.Duration
	Rate      float64 // bytes per second of consecutive requests, including their round trips
	MaxBytes  int     // of a response, to stay within the memory budget
}

// FetchRequest is a follower's request to a leader.
type FetchRequest struct {
	ReplicaID     int32
	BrokerEpoch   int64
	MaxWait       time.Duration
	MinBytes      int32
	MaxBytes      int32
	SessionID     int32 // of the fetch session (KIP-227); 0 without one
	SessionEpoch  int32
	Want          []FetchWant
	Forget        []partition.ID
	SmallestFirst bool // see protocol.SmallestFirst
	// IsOutdated, if set, reports whether the request should stop waiting at the leader.
	IsOutdated func() bool
	// IsResumed says that the connection was unused, so a firewall may have forgotten it.
	IsResumed bool
}

// FetchWant is one partition of a FetchRequest.
type FetchWant struct {
	ID          partition.ID
	Offset      int64
	LogStart    int64
	Compacted   int64 // the follower has compacted its log up to here
	LeaderEpoch int32
	LastEpoch   int32 // of the newest batch; -1 without one
	MaxBytes    int32
}
