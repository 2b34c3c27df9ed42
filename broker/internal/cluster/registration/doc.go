// Package registration keeps a broker registered with the active controller, and reports changes on
// this broker to the controller.
//
//   - Registration sends the registration and the heartbeats. Before the broker stops, it moves the
//     leadership of partitions to other brokers. (Kafka's BrokerLifecycleManager.)
//   - ISRChanges sends the changes of in-sync replicas that leaders propose. (Kafka's
//     AlterPartitionManager.)
//   - Placements reports the log directory of each partition. (Kafka's AssignmentsManager.)
//
// Start with Registration.Start. ISRChanges and Placements are independent of it, in isrchanges.go
// and placements.go.
package registration
