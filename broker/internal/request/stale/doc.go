// Package stale recognizes what consumers keep from before a reset of the broker: positions, offsets to
// commit, and numbers of partitions. The new logs reuse the old offsets. Leader epochs never fall
// (controller/continuity.go), so a request with an epoch says which log it means, but many clients send
// none. The evidence is then what the broker has delivered to whom. Only the client id links a consumer's
// connections. Start reading at Tracker.
//
// A test that creates its own clients, and closes them before the reset, needs none of this. That is what
// docs/test/fixtures.md recommends first, because some cases cannot be decided. The rules below are guesses, and each
// new one has caused another wrong case. So add none: such a test needs a new broker or new clients.
//
// # Positions (positions.go)
//
// A Fetch is stale if it continues where its connection stopped in the old log, or where its client id
// stopped on a connection that it has left, or if it starts at a committed offset that a member had asked for
// just before the reset, or any client during it. It gets OFFSET_OUT_OF_RANGE. If its consumer then asks for the
// latest offset within lookupWithin, it gets the log's end as of the reset, and so skips no later record.
// So does a member from before the reset that has just rejoined, and finds no committed offset. A lookup by
// time that follows the error returns the start of the new log.
// Until its next Fetch, such a consumer cannot seek to its old position or into its last response.
//
// # Commits (commits.go)
//
// A stale commit succeeds without being stored, as if the reset had removed it. A commit with a current
// epoch, or of an offset that no old log had, is never stale. Otherwise it needs evidence:
//
//  1. Its epoch is below the floor. Epoch 0 is also what programs send that set none, so it is no evidence.
//     It only settles a doubt about the second kind, after the first reset.
//  2. Its member was in the group before the reset, or its client id read the partition for that group
//     (uses.go). It is then stale unless the new log has been delivered to that client id up to the offset.
//  3. Such a member commits a partition that does not exist, or retries a commit that failed for that reason.
//  4. It repeats a stale commit at another broker, as clients do after NOT_COORDINATOR.
//
// Any other sender may be an administrator, who can commit anything. A commit that overlaps a reset, or that a
// fault delays until one, is always stale.
//
// # Disconnected consumers (clients.go, sessions.go)
//
// A client that an injected fault has hit keeps its members and positions for a moment, and so do the positions
// on a stopped broker. A reset removes any other member without a connection, but keeps its positions for its
// session timeout, unless it has left or is static. If it returns later and skips records, Tracker.Skipped reports that.
//
// # Assignments (assignments.go)
//
// The leader of a classic group from before the reset must rejoin if a topic now has another number of
// partitions than it has assigned, or more than a member's metadata has. The coordinator notices a changed
// number itself for the other types of groups.
//
// # What cannot be decided
//
// Without an epoch, an old offset passes in these cases:
//
//   - The application commits an old record's offset after its client has prefetched the new log that far.
//   - The same happens when a client retries a commit, unless it has failed twice for a missing partition, or
//     at a former coordinator after the reset. Otherwise the next test's commit of that offset looks the same.
//   - Two consumers of a partition share a client id, and only one has noticed the reset. A new commit can
//     then be dropped too.
//   - A consumer without a group has no open connection during the reset.
//   - A consumer asks for the end offset, which happens to be its old position, and continues there.
//   - A consumer with manual assignment has neither fetched nor committed its group's offset before the reset.
//   - A transaction commits without a member id, and its producer's client id is not the consumer's.
//   - In a branch, the offset is within the source's records, which a reset does not change.
//
// The evidence is kept in memory, in tables that forget when they are full. If the broker's process has
// restarted since the reset, an old commit is stored even if it has an epoch. The stored floor is no
// evidence: each deletion since the reset has raised it, also above the epochs of topics that still exist.
//
// Conversely, a client looks like a consumer from before the reset in these cases:
//
//   - It has the client id of one that has closed since, or of a member that was killed within its session timeout,
//     and seeks to that consumer's position.
//   - It is an administrator with the client id of a connected reader, and sets a higher offset than it
//     did before the reset, when that reader had already passed both.
package stale
