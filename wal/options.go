package wal

// This file contains the errors and options that callers of the package use.

import (
	"errors"
	"log/slog"
	"time"

	"weir/internal/report/nodehealth"
	"weir/internal/sys/budget"
	"weir/wal/vfs"
)

var (
	// ErrOffline is wrapped by all errors of a directory that is offline after a failed write or
	// fsync.
	ErrOffline = errors.New("log directory is offline")
	// ErrNoSpace is wrapped in addition to ErrOffline if the directory is full. It comes back
	// online when there is free space.
	ErrNoSpace = errors.New("no space")
	// ErrOffsetOutOfRange is returned by Read for an offset below Start or above End.
	ErrOffsetOutOfRange = errors.New("offset out of range")
	// ErrCorrupt is wrapped by errors about data on disk that is not what was written.
	ErrCorrupt = errors.New("corrupt log")
	// ErrLocked is returned by OpenDir if another process has locked the directory.
	ErrLocked = errors.New("log directory is locked by another process")
	// ErrClosed is returned by all methods of a log that was removed or whose directory was closed.
	ErrClosed = errors.New("log is closed")
)

// DefaultMaxOpen fits the usual minimum of 1,024 open files for a process.
const DefaultMaxOpen = 800

// Options configure a log directory. The zero value is usable.
type Options struct {
	FS     vfs.FS           // nil uses the file system of the operating system
	Now    func() time.Time // nil uses time.Now
	Logger *slog.Logger     // nil discards messages
	// MaxOpen limits the number of files that are kept open for writing and for reading. 0 uses
	// DefaultMaxOpen.
	MaxOpen int
	// Budget also limits the open files and the caches, together with those of other directories.
	// It may be nil.
	Budget *budget.Budget
	// OnOffline is called when the directory goes offline, and again when a full directory
	// (ErrNoSpace) fails for good. OnOnline is called when a full directory is online again. Both
	// are called without locks.
	OnOffline func(dir string, err error)
	OnOnline  func(dir string)
	// OnDamage is called when a log has found damage, or has some left after a repair. It may be
	// called with locks held, and must not block or use the log.
	OnDamage func(log string, lacksRecords bool)
	// ReserveBytes is the minimum of free space. Below it, appends fail with an error that wraps
	// syscall.ENOSPC. 0 uses 64 MiB or 1% of the file system, whichever is less; 5% if its space is
	// memory. A negative value disables the limit.
	ReserveBytes int64
	// Disk is told of writes, syncs and appends that do not fit. It may be nil.
	Disk *nodehealth.Disk

	// CutTailRetention is how long the batches that recovery or SetAsideFrom cuts off a log are
	// kept. 0 uses a week, and a negative value keeps them for ever.
	CutTailRetention time.Duration

	publicOnly    bool          // for tests: avoid the internals of tidwall/wal (library.go)
	probeInterval time.Duration // for tests: how often a full directory checks for free space
	// For tests: with publicOnly, the maximum size of all tails in memory, in bytes.
	tailBudget int64
}

// Policy contains the topic settings that determine when a new file is started. It applies from the
// next append and can be changed at any time.
type Policy struct {
	SegmentBytes int64 // a file has at most min(SegmentBytes, 64 MiB)
	SegmentMs    int64
	// A new file is started up to JitterMs earlier than SegmentMs requires. The time differs from
	// file to file.
	JitterMs int64
	// UsesReserve lets appends use the reserve of a directory whose space is memory
	// (vfs.Space.IsMemory). It is for the small logs without which consumers cannot continue.
	UsesReserve bool
}

// Retention limits what Retain may delete. A negative value disables a limit.
type Retention struct {
	Bytes int64 // keep at least this many of the newest bytes
	Ms    int64 // delete segments whose newest record is older
	Upto  int64 // keep all offsets at or above this one, the high watermark
	// HasCopy tells that the records below Upto are also in tiered storage. Ms then counts from the
	// last write of a segment whose newest timestamp is in the future.
	HasCopy bool
}
