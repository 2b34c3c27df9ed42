// Package doctor finds out why a Kafka client cannot connect to a cluster.
//
// Examine in examine.go connects like a client, with the client's settings, and records what
// happens: the Facts. Diagnose in diagnose.go does no I/O. It explains the facts as problems, each
// with the setting to change. Start reading at facts.go.
package doctor
