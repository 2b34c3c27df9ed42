// Package balance plans where the replicas of a cluster belong. The controller, the commands and the
// console all use it. It is pure, and needs only counts and sizes.
//
// The goals, in order:
//
//  1. Empty the brokers that are being removed or are lost, and the log directories that are full or
//     have failed. Reach the wanted replication factor.
//  2. Spread each partition over the racks.
//  3. Keep disks below 80 % where another broker has space.
//  4. Spread each topic's replicas and leaders evenly, then all replicas and leaders, then bytes.
//  5. Vary the replica sets, so that the leaderships of a dead broker spread over many brokers.
//
// The limits of space.go rank above all goals.
//
// Plan changes a model of the cluster one replica at a time. Each change improves one goal and
// worsens no higher one, so the search ends. It ends only when no such change is left, so the result
// needs no further moves, except into the space and onto the brokers that its own moves vacate, or
// after maxMisfits.
// Goal 5 only chooses among equal changes: it moves no data by itself.
//
// Start reading at plan.go.
package balance
