package proxyrun

// hideSocketFromOthers does nothing: on Windows, the permissions of the directory apply to the file
// of the socket.
func hideSocketFromOthers(uintptr) {}
