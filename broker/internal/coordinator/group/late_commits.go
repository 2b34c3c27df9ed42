package group

import "weir/protocol"

// A consumer can commit a position in lost records after their partition has continued without them. The commit's
// leader epoch shows that, but some clients always send 0, or the epoch that they have fetched. So that those make
// progress, the epoch counts only for members that predate this coordinator, which each loss replaces, and only for a while.

// lateMs is the default of max.poll.interval.ms. A consumer that has polled again knows of the loss.
const lateMs = 300_000

// LateLimit returns the highest valid position after a record of a leader epoch, by a partition's losses since a time.
type LateLimit func(topic protocol.UUID, partition, epoch int32, sinceMs int64) (end int64, known bool)

// UseLateLimit makes the machine limit new commits that refer to lost records.
func (m *Machine) UseLateLimit(limit LateLimit) { m.lateLimit = limit }
