// Package workload runs franz-go clients against a cluster while a test injects faults, and checks
// what they were told against what the cluster finally contains. It works in real time and, with the
// build tag synctests, under testing/synctest. Its checks use none of the broker's code.
//
// [Start] and [Workload.Finish] check the clients' guarantees; each kind of client has its own file.
// [InSync], [CompareReplicas] and [CompareFiles] check that the brokers agree with each other.
// [AwaitMetadata] waits until they have the controller's metadata.
//
// The checks allow for what Kafka does not guarantee:
//
//  1. A request without a successful response may take effect at any later time, even after its retry.
//  2. During a fault, a broker may respond to a read from stale state.
//
// The package is not a stable API. It is outside internal because the module compat-tests imports it.
package workload
