// Package metrics counts the work of a broker, and writes metrics in Prometheus' text format.
//
// A request only increments atomic counters (counters.go, latency.go). Everything else happens
// during a scrape: the broker collects a Snapshot, and Write computes the metrics from it. Start
// reading at Write in write.go.
//
// A scrape must finish while a disk hangs. Whatever touches a disk, or takes a lock that is held
// during I/O, runs inside Collect.
//
// To add a metric, add a Family to weir.go, which lists Weir's metrics, or to kafka.go, which lists
// the metrics with Kafka's names. If Snapshot lacks the value, add a field, and set it in the
// Measure of the package that knows the value (broker/internal/request/server, broker/internal/replication/replica or
// broker/internal/request/coordinators), or in WriteMetrics in broker/internal/node/metrics.go. Then update
// docs/reference/metrics.md:
//
//	go test ./broker/metrics -run TestDocs -rewrite
package metrics
