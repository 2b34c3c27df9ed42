package socket

import "errors"

// Direct reports whether Read and Send work on this system. Windows has no non-blocking calls for
// sockets that the Go runtime polls, so callers use net.Conn there.
const Direct = false

func Read(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }
func Send(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }
func plain(uintptr)                     {}
