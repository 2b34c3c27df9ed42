package proxy

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"weir/internal/net/socket"
	"weir/security/connect"
)

// Dialer returns a function that connects to brokers as the proxy does for the cluster v: through
// Via, with UpstreamTLS, and with the login of the proxy. The connections are ready for requests.
// If a login expires, they have the method RenewAt of those of connect.New.
func Dialer(v Cluster) (connect.Dial, error) {
	if err := v.checkUpstream(); err != nil {
		return nil, err
	}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		client := connect.Client{Mechanism: v.upstreamLogin(), ClientID: "weir-proxy"}
		to, serverName := v.dialAddress(addr)
		if v.UpstreamTLS != nil {
			secured, err := v.upstreamTLS(addr, serverName)
			if err != nil {
				return nil, err
			}
			client.TLS = func(string) *tls.Config { return secured }
		}
		first := to
		if v.Via != nil {
			first = v.Via.Host
		}
		nc, err := new(net.Dialer).DialContext(ctx, network, first)
		if err != nil {
			return nil, err
		}
		socket.Plain(nc)
		if v.Via != nil {
			stop := context.AfterFunc(ctx, func() { nc.Close() })
			err = connectThroughProxy(ctx, nc, v.Via, to)
			if !stop() && err == nil {
				err = context.Cause(ctx)
			}
		}
		if err != nil {
			nc.Close()
			return nil, fmt.Errorf("connect to %s through proxy %s: %w", to, first, err)
		}
		return client.Secure(ctx, nc, addr)
	}, nil
}
