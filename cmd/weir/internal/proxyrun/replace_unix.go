//go:build unix

package proxyrun

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
)

// canReplace reports whether processes can hand over sockets.
const canReplace = true

// sendSocket sends a copy of a listening socket to another process, together with one byte.
func sendSocket(to *net.UnixConn, l net.Listener) error {
	c, ok := l.(syscall.Conn)
	if !ok {
		return fmt.Errorf("%s is not a socket", l.Addr())
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) {
		_, _, failed = to.WriteMsgUnix([]byte{1}, syscall.UnixRights(int(fd)), nil)
	})
	return errors.Join(err, failed)
}

// receiveSocket receives what sendSocket has sent. It reads a single byte, so the system returns
// one socket at a time.
func receiveSocket(from *net.UnixConn) (*os.File, error) {
	rights := make([]byte, syscall.CmsgSpace(4))
	_, n, _, _, err := from.ReadMsgUnix(make([]byte, 1), rights)
	if err != nil {
		return nil, err
	}
	all, err := syscall.ParseSocketControlMessage(rights[:n])
	if err != nil || len(all) != 1 {
		return nil, errors.Join(errors.New("a socket is missing"), err)
	}
	fds, err := syscall.ParseUnixRights(&all[0])
	if err != nil || len(fds) != 1 {
		return nil, errors.Join(errors.New("a socket is missing"), err)
	}
	return os.NewFile(uintptr(fds[0]), "socket"), nil
}
