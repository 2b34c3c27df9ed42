// Package tier keeps the older records of topics in an object store (tiered storage, KIP-405). The
// leader of a partition uploads finished segments, and every replica reads them through the
// interface remotelog.Part.
//
// The bucket is the only list of the objects, so a broker has nothing to lose. It only remembers
// which offsets the objects had, to notice when some are missing (known.go). Start reading at
// store.go, which runs the periodic work, then copy.go for uploads, and read.go for reads. Package
// object has the format, and package s3 the client. rollback.go detects restored metadata, and fence.go
// excludes the objects that a recovery has abandoned.
//
// If the newest objects of a partition are missing, uploads wait, so that a wrong bucket gets no records. The
// active segment is rolled when all its records exceed local.retention.ms, so that an idle topic is uploaded
// too.
//
// Abandoned objects are not served, and stay until their topic is deleted or stops using tiered storage.
package tier
