package proxyrun

import (
	"errors"
	"net"
	"os"
)

// canReplace reports whether processes can hand over sockets.
const canReplace = false

var errNoSockets = errors.New("processes cannot hand over sockets on Windows")

func sendSocket(*net.UnixConn, net.Listener) error { return errNoSockets }

func receiveSocket(*net.UnixConn) (*os.File, error) { return nil, errNoSockets }
