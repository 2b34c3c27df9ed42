// Package pipelined checks that requests on one connection take effect in order. It sends random
// pairs of requests without waiting for the first response, and compares the outcome with the same
// pair sent one after the other, and with Kafka.
//
// It contains only tests. WEIR_COMPAT_PAIRS_SEED repeats a run. Start reading at pairs_test.go.
package pipelined
