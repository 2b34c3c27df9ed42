// Package remotelogtest has the remote log of a partition in memory, for tests. It can be slow and
// fail.
package remotelogtest
