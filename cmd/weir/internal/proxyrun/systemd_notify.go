package proxyrun

import (
	"fmt"
	"net"
	"os"
)

// notifyServiceManager tells systemd that this process is ready, and that it is the main process of
// the service. It does nothing if no service manager wants to know.
func notifyServiceManager() error {
	name := os.Getenv("NOTIFY_SOCKET")
	if name == "" {
		return nil
	}
	conn, err := net.Dial("unixgram", name)
	if err != nil {
		return fmt.Errorf("cannot notify the service manager that the proxy is ready: %w", err)
	}
	defer conn.Close()
	_, err = fmt.Fprintf(conn, "READY=1\nMAINPID=%d", os.Getpid())
	return err
}
