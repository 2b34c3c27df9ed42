package zookeeper

import (
	"io"
	"net"
	"time"
)

const standInGreeting = "Weir runs no ZooKeeper here.\n"

// ServeStandIn tells each client that there is no ZooKeeper to wait for, until the listener fails.
func ServeStandIn(l net.Listener) error {
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer c.Close()
			_ = c.SetDeadline(time.Now().Add(time.Second)) // a failed connection concerns only its client
			_, _ = io.WriteString(c, standInGreeting)
			_, _ = io.Copy(io.Discard, c) // closing with unread input would reset the connection
		}()
	}
}
