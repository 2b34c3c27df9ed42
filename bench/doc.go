// Command bench compares Weir with Apache Kafka on one machine, and writes docs/benchmarks.md.
//
// A run at full scale stores the figures of each phase in its own file in bench/results. Any other
// run only prints its figures. The page has a selection of the figures, as medians, and all its
// phases must come from one commit and one machine. The flag -report prints all stored figures with
// their targets.
//
// The command is a Go module of its own, because it generates load with franz-go, which the broker
// does not need.
//
// Figures of different days or machines are not comparable. On a virtual machine, not even figures
// of the same hour are. Therefore the brokers take turns with the same work, several times each
// after a warm-up.
//
// Before each load, the benchmark writes and removes a file of the same size. The first write to
// memory that the host has not yet assigned to the virtual machine takes several times as long as
// the copy itself.
//
// Start reading at suite.go. Loads for one broker are in load.go, latency.go, compressed.go,
// securedphases.go, starts.go, containers.go, groups.go and transactions.go, that for the schema
// registry in schemas.go, those for three brokers in replicas.go and failover.go, those for the
// proxy in proxies.go, and ten times the usual work in large.go. reading.go compares a consumer
// with an earlier commit, and confluent.go the registry and the REST proxy with Confluent's.
// disks.go fills and freezes a leader's disk, and repair.go damages a replica and measures the scrub.
// moves.go measures producers while a replica moves, and steady.go small batches among idle partitions.
// smallbatches.go measures fsync and backlogs with batches of one record.
// idle.go measures clusters without clients. limits.go has the loads for a small container,
// limited.go sets its limits, and cheapclients.go has their clients.
// network_linux.go measures clusters whose packets links_linux.go delays.
// tiered.go and branches.go read older records, search.go uses the console, and firstbuild.go
// compiles the broker. languages.go runs programs in other languages. plaincopy.go has the plain
// copy that the throughput is compared with. bars.go holds the bars, results.go stores results,
// report.go compares them, and published.go selects those for page.go and chart.go.
package main
