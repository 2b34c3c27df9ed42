// Package cutover moves topics and clients from one cluster to another. It decides when producers
// may write to the new cluster, so that no record is lost or doubled. Both clusters may be in use.
//
// Start reading at Run in switch.go, which moves the clients of a proxy, or at Detach in detach.go,
// which ends the following of another cluster. Package mirror copies the records, and package proxy
// holds the clients while the last ones are copied.
//
// A proxy that is killed during a switch completes it after its restart only if it was already detaching the
// standby.
package cutover
