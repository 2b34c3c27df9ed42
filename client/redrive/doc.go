// Package redrive returns dead letters to their original topics. Start with Run.
//
// Invariants:
//
//  1. Records are committed in one transaction with the progress that covers them. Progress is a
//     group's offset, whose metadata lists the earlier offsets that have failed.
//  2. A run fences earlier runs before it reads the progress, and never acquires another producer
//     epoch. So it cannot commit on the basis of outdated progress.
//  3. A record counts as failed only if it was certainly not appended. Any doubt ends the run
//     without a commit.
//  4. Neither a rejected record nor a cancellation aborts a transaction, because consumers read
//     aborted records by default, and would get them again from the next run.
//
// kgo's producer keeps neither 2 nor 4, so this package sends the transactional requests itself.
package redrive
