// Package security tests authentication, certificates and secrets in whole brokers and clusters.
// Start reading at secured_cluster_test.go.
package security
