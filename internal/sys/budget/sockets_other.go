//go:build !linux

package budget

import "net"

// LimitSocket does nothing, because this system does not charge socket buffers to the process.
func (Limits) LimitSocket(net.Conn, int) {}
