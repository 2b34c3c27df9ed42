// Package memnet is an in-memory network of hosts with TCP-like streams and UDP-like datagrams. It
// works in real time and inside a testing/synctest bubble, where every call that waits is durably
// blocked. A Network must be created in the bubble that uses it.
//
// One mutex guards the whole network, and nothing waits while holding it. There are no long-lived
// goroutines: each link has a timer that moves its packets.
//
// It differs from TCP in these ways: there is no congestion control; acknowledgments are free and
// instant, so a blocked link does not stall the opposite direction until keep-alive fails; and held
// bytes move as soon as a link is unblocked. The only host name is localhost.
//
// Start reading at network.go, then link.go.
package memnet
