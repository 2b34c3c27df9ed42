// Package remotelogtest has the older part of a partition in memory, for tests. It can be slow and
// fail.
package remotelogtest
