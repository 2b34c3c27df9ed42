// Package branch shows the topics of another cluster, the source, as they were at one moment, the
// branch point. It implements remotelog.Part: the records stay at the source until a client reads them,
// and are then kept in a local cache.
//
// Start reading at Point, which is what a branch knows of its source from the beginning. ReadPoint
// reads it from the source. A Branch then has a part for each partition: part.go answers clients
// from the cache, and stream.go fetches what is missing there. Partitions with few records share
// their requests (shared_request.go) and their files (pack.go).
//
// The first write to a compacted partition makes broker/internal/replication/replica copy the source's records into the
// partition's own log. From then on, retention deletes those records too if cleanup.policy is changed to
// delete.
package branch
