// Package old runs clients from the time before Kafka 2.1, which Kafka 4 refuses. It contains only
// tests, which make compat runs: they need Java 25, Maven, Node.js, Python 3 and kcat.
//
// Each client writes in every compression that it supports, and reads what all others wrote. Start
// reading at old_test.go. clients_test.go lists the clients. The folders java, node and python have
// a small program for each library, and record_test.go explains how these programs get and print
// records.
package old
