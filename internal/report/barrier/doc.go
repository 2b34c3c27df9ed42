// Package barrier defines what AwaitMetadata means in all test harnesses: every live node has published
// the metadata that the active controller had at the call, so its responses reflect that metadata.
//
//  1. A node is live while it runs and the controller has not fenced it. So a node that is isolated or
//     frozen delays the barrier until it is fenced.
//  2. If a controller is being elected, the new one gives the offset. A later failover does not change
//     the offset, because it is committed.
//  3. The barrier does not cover what follows from metadata, such as loading a coordinator, or changes
//     that the controller has yet to make, such as fencing a killed broker.
//
// Start with Await. Package broker/internal/node calls it for nodes in this process, and
// internal/testkit/workload for those that only a client can reach.
package barrier
