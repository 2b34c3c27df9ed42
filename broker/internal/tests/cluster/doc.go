// Package cluster tests whole clusters: joining, voters, replication, failover and recovery.
// Start reading at cluster_test.go.
package cluster
