package syserr

import (
	"errors"
	"slices"
	"syscall"
)

// Errors that Weir returns in place of the system.
const (
	ErrNoSpace      = syscall.ENOSPC
	ErrDevice       = syscall.EIO
	ErrAddressInUse = syscall.EADDRINUSE
	ErrInUse        = syscall.EACCES // as a Linux container sees an open file of Windows

	ErrRefused             = syscall.ECONNREFUSED
	ErrReset               = syscall.ECONNRESET
	ErrTimedOut            = syscall.ETIMEDOUT
	ErrAddressNotAvailable = syscall.EADDRNOTAVAIL
)

// class is a list of errors with the same meaning. syserr_windows.go adds the errors of that system.
type class []syscall.Errno

func (c class) matches(err error) bool {
	return err != nil && slices.ContainsFunc(c, func(e syscall.Errno) bool { return errors.Is(err, e) })
}

var (
	refused      = class{syscall.ECONNREFUSED}
	reset        = class{syscall.ECONNRESET}
	brokenPipe   = class{syscall.EPIPE}
	addressInUse = class{syscall.EADDRINUSE}
	noSpace      = class{syscall.ENOSPC, syscall.EDQUOT}
	fileTooLarge = class{syscall.EFBIG}
	exhausted    = class{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM}
	descriptors  = class{syscall.EMFILE, syscall.ENFILE}
	device       = class{syscall.EIO}
	readOnly     = class{syscall.EROFS}
	inUse        = class{syscall.EACCES, syscall.EBUSY}
	locked       = class{syscall.EWOULDBLOCK, syscall.EACCES}
)

// IsRefused reports whether a connection was refused, because nothing listens on the address.
func IsRefused(err error) bool { return refused.matches(err) }

// IsReset reports whether the other end has closed or reset a connection.
func IsReset(err error) bool { return reset.matches(err) || brokenPipe.matches(err) }

// IsBrokenPipe reports whether a write has failed because the reader of a pipe has left.
func IsBrokenPipe(err error) bool { return brokenPipe.matches(err) }

// IsAddressInUse reports whether another socket has the address.
func IsAddressInUse(err error) bool { return addressInUse.matches(err) }

// IsNoSpace reports whether the disk or the user's quota is full.
func IsNoSpace(err error) bool { return noSpace.matches(err) }

// IsOverSpaceLimit is like IsNoSpace, but includes a limit on the size of files.
func IsOverSpaceLimit(err error) bool { return noSpace.matches(err) || fileTooLarge.matches(err) }

// IsExhausted reports whether the process or the system is out of descriptors or memory.
func IsExhausted(err error) bool { return exhausted.matches(err) }

// IsOutOfDescriptors is like IsExhausted, but only for the limits of open files on Unix.
func IsOutOfDescriptors(err error) bool { return descriptors.matches(err) }

// IsDevice reports whether the disk itself has failed.
func IsDevice(err error) bool { return device.matches(err) }

// IsReadOnly reports whether the file system cannot be written.
func IsReadOnly(err error) bool { return readOnly.matches(err) }

// IsInUse reports whether a file may have been open when it could not be renamed or removed. The
// file system decides that, not the operating system: Docker Desktop and WSL pass the rules of NTFS
// on to Linux, as EACCES (microsoft/WSL#1529) or EBUSY (docker/for-win#5565). A missing permission
// gives the same errors, so the caller must return the error if it lasts.
func IsInUse(err error) bool { return inUse.matches(err) }

// IsCrossDevice reports whether a rename was rejected because it would leave a file system. overlayfs
// says so for every directory of a lower layer, such as one that is part of a container's image.
func IsCrossDevice(err error) bool { return errors.Is(err, syscall.EXDEV) }

// IsStale reports whether an open file has lost its FUSE or NFS server's counterpart for good.
func IsStale(err error) bool {
	return errors.Is(err, syscall.ENOTCONN) || errors.Is(err, syscall.ESTALE)
}

// IsLocked reports whether a call that locks a file has failed because of another lock.
func IsLocked(err error) bool { return locked.matches(err) }

// WouldBlock reports whether a call on a non-blocking descriptor has to wait.
func WouldBlock(err error) bool { return errors.Is(err, syscall.EAGAIN) }

// IsInterrupted reports whether a signal has interrupted a system call, which must be repeated.
func IsInterrupted(err error) bool { return errors.Is(err, syscall.EINTR) }

// IsRejectedCall reports whether Linux, an emulator or a sandbox does not offer or permit a system call.
func IsRejectedCall(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.EINVAL)
}

// IsBeyondData reports whether a seek for data has found only a hole up to the end of the file.
func IsBeyondData(err error) bool { return errors.Is(err, syscall.ENXIO) }
