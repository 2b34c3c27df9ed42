// Package fetchwake works around a lost wake-up in franz-go 1.22.4, after which a consumer never
// fetches again.
//
// SetOffsets, RemoveConsumePartitions and the PurgeTopics methods replace the client's consumer
// session. A fetch loop (loopFetch in franz-go's source.go) loads the session before it registers
// as a worker. If the session is replaced in between, the loop sees that the old one has ended, and
// discards the wake-up of the new one when it exits. Call Start for every client on which one of
// these methods is used.
package fetchwake
