// Package wal stores the log of a partition, using tidwall/wal for the data files. It adds a sparse
// index of offsets and timestamps, recovery, retention, compaction and group commit.
//
// The package knows nothing of topics, leaders or producers, which are in broker/internal/replication/partition. Of
// Kafka's formats it knows only the record batch, and only compaction decodes records. The
// weaknesses of tidwall/wal (see docs/contributing/decisions) are hidden here, each with a test. Start reading
// at dir.go, which manages a log directory, then log.go, which manages the log of a partition.
// Compaction is in clean.go, and the repair of damage in repair.go.
//
// The layer has the log and the file system below it. It may import protocol/record and internal.
//
// # Lock order
//
// A goroutine takes locks in this order, and those of only one log:
//
//  1. Log.cleaning, which is only tried, or Dir.checkpointing.
//  2. The right to sync: flusher.busy, which flusher.blockSyncs takes.
//  3. Log.side and Log.mu. Only a goroutine that has 2 may hold both, and so in either order:
//     compaction takes side first, saveAll takes mu first. Then flusher.snapshots.
//  4. A slot of Dir.loads, then segment.load.
//  5. pins.mu, then segment.fdMu, then clockCache.admitting.
//  6. Log.syncing, then Dir.rootSync.
//  7. flusher.mu.
//  8. journal.syncMu, then journal.mu, then journal.inUse.
//  9. The rest, under which no goroutine waits for another lock: Log.names, Dir.mu, and the mutexes
//     of abortedIndex, hints, health, cutTails, workQueue and clockCache. A slot of briefFS comes last.
//
// A clockCache evicts against this order, so it only tries Log.mu, pins.mu and segment.fdMu. A reader only
// tries Log.mu to complete an index. The callbacks OnOffline and OnOnline run on a goroutine of
// their own, without locks.
//
// A cut tail is the directory cut-MS in the log's directory, where MS is the time of the truncation. A
// follower needs free space for one segment to keep it. Discarding damaged records replaces them with empty
// batches, and keeps each original segment there as NNN.damaged.
package wal
