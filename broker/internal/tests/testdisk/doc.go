// Package testdisk is the disk of one node whose real broker runs in a test, also in virtual time.
// It keeps real files, tracks what is durable without calling fsync, and crashes, fills up or fails
// on request. It needs a system that can rename open files. Start reading at disk.go.
//
// # What a power failure leaves
//
// Every image is one that a real crash could leave. Where the model is unsure, it keeps the data.
//
//  1. A change of names is atomic, and durable after a sync of a directory that it touches. Of the
//     other changes, none, the oldest, or any survive. Changes to the same name keep their order.
//  2. Unsynced appends are lost, cut or zeroed, from the synced size or from a sector boundary.
//  3. Unsynced overwrites and truncations of a file are undone together, or not at all.
//  4. Names directly in Disk.Dir are durable, like mount points.
//  5. Whatever bypasses the file system is durable, except appends that pass vfs.Gate.
//
// vfs.Fault does not serve here: it knows neither overwrites nor the renames of libraries, and
// cannot take an image while libraries write.
//
// # What cannot be injected
//
//   - A crash inside one call of a library: a truncation of the metadata log, or the completion of a
//     Raft snapshot. A missing sync after such a call goes unnoticed.
//   - Errors in reads of the metadata, in reads by file descriptor, and in code that uses vfs.OS.
//   - Short writes, slow or hung operations, and data that the kernel drops after a failed sync.
package testdisk
