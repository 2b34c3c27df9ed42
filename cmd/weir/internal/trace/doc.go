// Package trace does the work of weir trace: it prints the requests that the brokers' consoles stream.
//
// Start reading at trace.go. login.go authenticates to a console with a Kafka client's credentials, and lists the
// invariants that protect them.
package trace
