package remote

import (
	"context"

	"weir/protocol"
)

// Instance returns the id by which a broker's registry is recognized, or "" for any other server.
func (c *Client) Instance(ctx context.Context) (id string, err error) {
	if err = c.get(ctx, protocol.RegistryInstancePath, &id); statusOf(err) != 0 {
		return "", nil
	}
	return id, err
}

// CloseIdleConnections closes the connections that no request uses.
func (c *Client) CloseIdleConnections() { c.http.CloseIdleConnections() }
