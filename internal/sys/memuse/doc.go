// Package memuse measures what really holds the memory of a process with a limit, whether or not a
// budget counts it.
//
// Measure in use.go is cheap, and Watch calls it regularly. Use.Holders in holders.go also reads
// the runtime's heap profile.
package memuse
