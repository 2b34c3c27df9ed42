// Package findings has the rules by which a broker explains the mistakes of its clients. It is pure:
// broker/internal/request/observer collects the facts, and passes them with the time.
//
// A rule claims only what its facts prove, so a missing fact suppresses a finding. All state is
// bounded, and no fact or finding contains the key or value of a record.
//
// Start with Finding in finding.go and Rules in rules.go. facts.go describes the present state
// without thresholds, and report.go combines the results of all brokers.
// docs/test/troubleshooting.md describes the findings, and decision 0029 which broker evaluates each.
//
// # Facts
//
//   - disconnected-member: the group waits for a member whose connection is closed.
//   - missing-topic: a member subscribes to a topic that does not exist, or a client asked for one in the last
//     10 minutes.
//   - unnoticed-topic: a member joined without a topic that did not exist yet. Only the control API reports this.
//   - unassigned-partitions: no member has these partitions. Usually they were created after the last rebalance.
//   - open-transaction: a consumer waits for an open transaction, which has records of its partition or offsets
//     of its group.
//   - repeated-delivery: a consumer has got the same uncommitted offset at least 3 times.
//   - uncommitted-delivery: a member got a record at least findings.stall.ms ago, and has not committed since.
//   - commit-off-by-one: a group's commits always stop at the offset of the newest record, instead of the next one.
//     Only a broker with the control API reports this.
//   - nothing-committed: an assigned partition has records and no committed offset.
//   - rejected-requests: in the last 10 minutes, the broker rejected a client's request or denied it access. The
//     control API adds the rejections of the schema registry and the REST proxy since the last reset.
//   - dropped-commit: a commit was not stored, because its offset is from before a reset.
//   - mixed-partitioners: one key is in two partitions, but there are too few keys for the warning.
package findings
