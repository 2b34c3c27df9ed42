package interbroker

import (
	"fmt"
	"net"
	"strconv"
	"time"

	"weir/internal/net/handshake"
)

// connectTimeout limits an attempt to connect to a broker that does not answer.
const connectTimeout = 3 * time.Second

// dialBroker connects to the inter-broker listener of a broker.
func (b *Brokers) dialBroker(id int32, timeout time.Duration) (net.Conn, error) {
	other := b.Image().Broker(id)
	if other == nil {
		return nil, fmt.Errorf("broker %d is not registered", id)
	}
	e, ok := other.Endpoint(b.Listener)
	if !ok {
		return nil, fmt.Errorf("broker %d has no listener %s", id, b.Listener)
	}
	ctx, cancel := handshake.WithTimeout(b.Stop, min(timeout, connectTimeout))
	defer cancel()
	return b.Connect(ctx, "tcp", net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
}
