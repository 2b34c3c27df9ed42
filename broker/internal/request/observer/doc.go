// Package observer collects the facts from which internal/report/findings explains the mistakes of clients,
// and evaluates its rules in rounds.
//
// Request handlers report facts through the methods in members.go, consumers.go and produce.go. These do not
// allocate in a steady state, and never wait for a disk or another broker. round.go evaluates the
// rules, and exchange.go fetches the facts that other brokers have. A round is due only while there
// are group members, open transactions or new facts. writers.go counts each client's records for
// internal/report/flow. Start with Observer in observer.go.
package observer
