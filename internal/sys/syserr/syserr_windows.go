package syserr

import "golang.org/x/sys/windows"

// The meanings are in Microsoft's "System Error Codes" and "Windows Sockets Error Codes".
func init() {
	refused = append(refused, windows.WSAECONNREFUSED, windows.ERROR_CONNECTION_REFUSED)
	reset = append(reset, windows.WSAECONNRESET, windows.WSAECONNABORTED, windows.ERROR_NETNAME_DELETED,
		windows.ERROR_CONNECTION_ABORTED)
	brokenPipe = append(brokenPipe, windows.ERROR_BROKEN_PIPE, windows.ERROR_NO_DATA, windows.WSAESHUTDOWN)
	// A socket with SO_EXCLUSIVEADDRUSE causes WSAEACCES.
	addressInUse = append(addressInUse, windows.WSAEADDRINUSE, windows.WSAEACCES)
	noSpace = append(noSpace, windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL,
		windows.ERROR_DISK_QUOTA_EXCEEDED)
	fileTooLarge = append(fileTooLarge, windows.ERROR_FILE_TOO_LARGE)
	exhausted = append(exhausted, windows.ERROR_TOO_MANY_OPEN_FILES, windows.ERROR_NOT_ENOUGH_MEMORY,
		windows.ERROR_OUTOFMEMORY, windows.ERROR_NO_SYSTEM_RESOURCES, windows.WSAEMFILE)
	device = append(device, windows.ERROR_IO_DEVICE, windows.ERROR_CRC, windows.ERROR_WRITE_FAULT,
		windows.ERROR_READ_FAULT, windows.ERROR_DEVICE_HARDWARE_ERROR)
	readOnly = append(readOnly, windows.ERROR_WRITE_PROTECT)
	inUse = append(inUse, windows.ERROR_SHARING_VIOLATION, windows.ERROR_ACCESS_DENIED)
	locked = append(locked, windows.ERROR_LOCK_VIOLATION)
}

// IsEndOfFile reports whether a read began at or after the end of the file.
func IsEndOfFile(err error) bool { return class{windows.ERROR_HANDLE_EOF}.matches(err) }

// IsNoService reports whether the service manager has not started this process.
func IsNoService(err error) bool {
	return class{windows.ERROR_FAILED_SERVICE_CONTROLLER_CONNECT}.matches(err)
}
