// Package ports decides which cluster of the proxy has which port. Clients return to the port of a
// broker after the proxy has restarted, and many of them do not notice another cluster there. So a
// port must never go from one cluster to another.
//
// Start reading at Book in book.go. free.go finds other ports for a cluster.
//
// If the ports of two clusters overlap, the later cluster in the file is not served. If they are closer than
// 100 and the proxy has no state directory, the later one is also not served until the earlier one is
// reachable. A broker whose port is taken by a bootstrap address or the status endpoints gets a port 5000
// higher.
package ports
