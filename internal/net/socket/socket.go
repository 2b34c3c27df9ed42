package socket

import "net"

// Short is the largest number of bytes that Read and Send move in one call.
const Short = 16 << 10

// Plain makes a connection to this machine use the congestion control algorithm Reno. Some systems
// are set up for long distances with BBR, which measures the path and delays data. Over loopback,
// that costs a quarter as much as the sending itself. Plain does nothing for connections to other
// machines.
func Plain(nc net.Conn) {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return
	}
	if a, ok := tcp.RemoteAddr().(*net.TCPAddr); !ok || !a.IP.IsLoopback() {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(plain) // if this fails, the connection keeps the system's algorithm
	}
}
