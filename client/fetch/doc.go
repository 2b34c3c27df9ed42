// Package fetch is the one reader of records without a consumer group. It serves weir consume, the console's pages
// and downloads, and redrives.
//
// Start with Reader in reader.go. Its Bounds finds the offsets of partitions, Fetch reads a part of one, and
// StreamTopics in stream.go reads many to their ends, in these steps:
//
//	poll.go     chooses the partitions of a stream's next request
//	request.go  fetches many partitions in one request
//	chunk.go    checks the batches, leaves out the aborted ones, and keeps the others as they arrived
//	position.go tracks how far each partition was read, and decides on retries
//	cursor.go   decompresses a batch when its turn has come, and reads its records in place
//	merge.go    orders the partitions by time
//	evict.go    keeps a merge within its memory, with the file of spill.go
//
// Invariants:
//
//  1. Every partition that was requested has a result or an error. A partition that cannot be read never looks
//     empty or complete.
//  2. A position advances only over offsets that a broker has returned, or that are known to have no records.
//  3. Each batch is fetched and decompressed once, unless a merge has neither memory nor a file for it. A merge may
//     compress the records that wait again, in pieces.
package fetch
