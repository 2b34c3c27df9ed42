package resolve

import (
	"cmp"
	"context"
	"net"
	"time"
)

// Dial is like net.Dialer.DialContext.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// fallbackDelay is how long one address of a name may take before the next is tried too, as in net.Dialer.
const fallbackDelay = 300 * time.Millisecond

// Dialer returns a Dial that passes only IP addresses to dial. A nil Cache returns dial itself.
func (c *Cache) Dialer(dial Dial) Dial {
	if c == nil {
		return dial
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		host, port, _ := net.SplitHostPort(address)
		if !isName(host) {
			return dial(ctx, network, address)
		}
		ips, err := c.Lookup(ctx, host)
		if len(ips) == 0 {
			return nil, &net.OpError{Op: "dial", Net: network, Err: cmp.Or[error](err, net.InvalidAddrError(address))}
		}
		return dialFirst(ctx, len(ips), func(ctx context.Context, i int) (net.Conn, error) {
			return dial(ctx, network, net.JoinHostPort(ips[i].String(), port))
		})
	}
}

// dialFirst returns the first connection of n staggered attempts, or the error of attempt 0.
func dialFirst(ctx context.Context, n int, attempt func(ctx context.Context, i int) (net.Conn, error)) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	connected, failed, returned := make(chan net.Conn), make(chan struct{}, n), make(chan struct{})
	defer close(returned)
	errs := make([]error, n)
	for begun, ended := 0, 0; ended < n; {
		var next <-chan time.Time
		if i := begun; i < n {
			begun, next = i+1, time.After(fallbackDelay)
			go func() {
				var nc net.Conn
				if nc, errs[i] = attempt(ctx, i); errs[i] != nil {
					failed <- struct{}{}
					return
				}
				select {
				case connected <- nc:
				case <-returned:
					nc.Close()
				}
			}()
		}
		select {
		case nc := <-connected:
			return nc, nil
		case <-failed:
			ended++
		case <-next:
		}
	}
	return nil, errs[0]
}
