// Package meeting lets the brokers with the same zookeeper.connect form one cluster. ZooKeeper only
// introduces them: a cluster that has formed does not need it.
//
// Every broker is in the ordered list of package zookeeper. Invariants:
//
//  1. A broker with data never waits for ZooKeeper, which never changes its cluster. It registers in
//     the background, and reports the members of other clusters. It connects only to nodes that its
//     own quorum lists.
//  2. An empty broker joins the cluster of a registered member. If there is none, the first broker of
//     the list claims the right to bootstrap.
//  3. A claim is written before the list is read, and holds only if the list has no other claim or
//     member. Of two claimants, at least the later one sees the other.
//  4. A claim ends with its session, so it is confirmed in the same way after the bootstrap. Until
//     then, the claimant serves no client, and nobody joins it. If it stops before that,
//     its next start discards the cluster, and is that of an empty broker.
//  5. An empty broker starts alone if ZooKeeper is unusable or does not respond in time, but never
//     after it has seen a claim, a member, or a broker that is ahead of it.
//  6. The active controller imports the SCRAM credentials that tools have left in ZooKeeper. It deletes
//     them there first, so a user who is deleted later never returns. The users that Kafka's own tool
//     has stored in /config/users are only reported, and their znodes are never changed.
//
// Start reading at Meet.
package meeting
