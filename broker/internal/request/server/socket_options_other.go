//go:build !unix

package server

// setDescriptorOptions keeps the system's backlog and buffers.
func setDescriptorOptions(fd uintptr, backlog, receive, send int) error { return nil }
