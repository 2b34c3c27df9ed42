// Package quorum decides which nodes belong to the metadata quorum and which of them vote.
//
// The leader of the quorum is the active controller. It admits nodes (Quorum.Admit), at first
// without a vote. plan.go decides who votes, and Quorum.KeepVoters carries that out. Every other node
// regularly sends a Presence to the leader, with its address and how much of the metadata it has
// (Quorum.Attend). The leader answers with an Admission. Administrators see and change the voters
// with Kafka's DescribeQuorum, AddRaftVoter and RemoveRaftVoter (describe.go, voters.go).
// survey.go and recovery.go serve the recovery of a lost quorum.
//
// Package controller/raft implements the consensus. Package broker/internal/cluster/bootstrap lets an empty node
// find a cluster to join. Start with Quorum.Admit.
//
// A broker that is cut off from the active controller closes its client connections within
// broker.session.timeout.ms (outdated.go). If the cluster has no active controller at all, brokers continue
// with the metadata that they have, but one that reaches no other node may consider itself cut off.
package quorum
