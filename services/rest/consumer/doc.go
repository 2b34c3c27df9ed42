// Package consumer runs the consumers of clients that speak HTTP. Such a client creates an
// instance, and sends the instance's name with each later request. An instance is a member of a
// group, or reads partitions that the client has chosen.
//
// Start with Pool in pool.go, which finds instances and closes those that are not used. An Instance
// has what the client has asked for; its session, in session.go, is the connection to the cluster,
// and begins when the client first reads.
package consumer
