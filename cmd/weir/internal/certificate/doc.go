// Package certificate makes certificates for tests: an authority, a key store for each broker and
// user, and properties files that use them. All of them are PEM files, which Kafka and its clients
// read too.
//
// Start with Write in write.go.
package certificate
