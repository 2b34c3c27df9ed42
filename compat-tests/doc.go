// Package compat runs stock Kafka clients against a broker. What these clients need is what
// "compatible" means.
//
// It is a Go module of its own, so that the broker never depends on the clients. This package
// contains the harness (broker.go starts, stops, kills and restarts a broker) and three Go clients
// behind one interface (client.go). Its tests need nothing but Go.
//
// The packages below it need more: tools needs kcat, Java and disk space for big files, image needs
// a Docker daemon, and differential sends the same requests to Apache Kafka and to this broker.
// internal/clients has the table of stock clients in all languages, with their default configs.
//
// All tests also run against Apache Kafka, and a test that fails there is wrong.
// WEIR_COMPAT_KAFKA=4.4.0 starts that version for each test; WEIR_COMPAT_BROKER=host:port uses a
// broker that is already running.
package compat
