// Command bench compares Weir with Apache Kafka on one machine, and writes docs/reference/benchmarks.md
// and the README.md with its method.
//
// A run at full scale stores the figures of each phase in its own file in bench/results. Any other
// run only prints its figures. The page has a selection of the figures, as medians. The phases of
// each table must come from one commit and one machine, and the README has only the first table. The
// flag -report prints all stored figures with their targets.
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
// A phase exists only if the page shows its figures, or if it checks a memory limit or the growth of
// costs at ten times the size.
//
// Two costs have no cheap remedy:
//
//   - With many small producers, decoding, validation, producer state and the log each take at most a
//     twentieth of the CPU time. Neither profile-guided optimization nor fewer clock reads and key samples
//     gain more than the noise.
//   - Backlogs of small batches are copied, so they have no CPU target. Rewriting segments costs more than a
//     few replays save (decision 0009). Memory mappings, vmsplice and more read-ahead gain little for a single
//     replay. Only repeated replays from a kept mapping gain much, which does not justify handling its
//     faults and lifetime.
//
// Produce throughput is bound by a slow disk: there, the commit that leads on a fast disk is no faster than
// later ones. results/profiles.json has the profiles.
//
// Start reading at suite.go, which lists the phases. large.go has those for growth. limits.go has the
// loads for a small container, limited.go sets its limits, and cheapclients.go has their clients.
// testtime.go measures an application's tests, with the clients in testtime/.
// interfaces.go measures the commands, services and test packages, with the workers in packages/.
// network_linux.go measures clusters whose packets links_linux.go delays. bare.go has the server that
// shows the least cost of a Produce request. bars.go holds the bars, results.go stores results,
// report.go compares them, and published.go selects those for page.go and chart.go.
package main
