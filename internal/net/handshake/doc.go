// Package handshake has timeouts that do not count the handshakes of new connections. TCP, TLS and SASL
// take about seven round trips, so a fixed timeout either fails on a long link or notices a dead host
// late. Decision 0034 lists where they apply.
package handshake
