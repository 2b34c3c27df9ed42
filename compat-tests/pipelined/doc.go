// Package pipelined checks that requests on one connection take effect in order. It sends random
// pairs of requests without waiting for the first response, and compares the outcome with the same
// pair sent one after the other, and with Kafka.
//
// It contains only tests. Start reading at pairs_test.go.
package pipelined
