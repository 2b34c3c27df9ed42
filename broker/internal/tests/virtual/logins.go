package virtual

import (
	"net"
	"strings"
	"sync/atomic"
)

// AllowFailedLogins is for a story that configures wrong credentials.
func (c *Cluster) AllowFailedLogins() { c.mayFailLogins = true }

// checkLogins fails a story with dedicated controllers in which a node has tried the wrong credentials. A network
// fault can also make an authentication time out.
func (c *Cluster) checkLogins() {
	if c.options.Controllers == 0 || c.mayFailLogins {
		return
	}
	for line := range strings.Lines(c.read(c.log)) {
		isFailure := strings.Contains(line, `msg="authentication failed"`) && !strings.Contains(line, "did not authenticate within")
		// A client that cancels a write and then closes skips a TLS record, which invalidates its closing alert.
		hasClientLeft := strings.Contains(line, "address="+clientsIP) && strings.Contains(line, "tls: bad record MAC")
		if isFailure && !hasClientLeft || strings.Contains(line, "this node's password") {
			c.Errorf("a failed authentication is logged: %s", line)
			return
		}
	}
}

type halfCloser interface {
	net.Conn
	CloseWrite() error
}

// tlsOnly is a connection of a node whose configuration has no plaintext listener.
type tlsOnly struct {
	halfCloser
	record     *record
	node       int32
	hasWritten atomic.Bool
}

func (c *tlsOnly) Write(b []byte) (int, error) {
	const tlsHandshake = 0x16
	if len(b) > 0 && !c.hasWritten.Swap(true) && b[0] != tlsHandshake {
		c.record.Errorf("node %d sends plaintext to %s", c.node, c.RemoteAddr())
	}
	return c.halfCloser.Write(b)
}
