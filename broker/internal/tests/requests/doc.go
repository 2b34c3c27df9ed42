// Package requests tests and benchmarks the requests of clients on whole brokers: quotas, dynamic
// configs, schemas, share groups and old versions. Start reading at reconfigure_test.go.
package requests
