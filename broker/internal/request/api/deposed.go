package api

import (
	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// mayBeDeposed reports whether another broker may lead this one's partitions without its knowledge. A
// consumer can then be ahead of this broker's log, and must not be made to reset its position.
func (s *Server) mayBeDeposed() bool { return s.MayLackMetadata != nil && s.MayLackMetadata() }

// outOfRangeCode returns the error for a consumer's offset that the log does not have. Records before
// the start of the log are deleted, whoever leads.
func (s *Server) outOfRangeCode(id partition.ID, offset int64) protocol.Code {
	if !s.mayBeDeposed() {
		return protocol.OffsetOutOfRange
	}
	start := s.Replicas.ListOffset(id, earliestTimestamp, partition.ReadUncommitted, -1, false)
	if start.Code == protocol.None && offset < start.Offset {
		return protocol.OffsetOutOfRange
	}
	return protocol.NotLeaderOrFollower
}
