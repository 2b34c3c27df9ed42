package source

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/net/peer"
	"weir/internal/sys/steady"
	"weir/protocol"
	"weir/protocol/response"
)

// Config configures a Client.
type Config struct {
	// Seeds are the addresses (host:port) of some brokers of the source.
	Seeds []string
	// Dial connects to a broker, and logs in if the broker requires that. Its error can be a
	// protocol.Code. If that code is not retriable, the Client does not try again. A connection
	// whose login expires has the method RenewAt() time.Time.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// ClientID appears in the logs and quotas of the source.
	ClientID string
	// Timeout limits connecting, and each request. 0 means 30 s.
	Timeout time.Duration
	// Patience is how long a method tries again after errors that can pass. 0 means 15 s.
	Patience time.Duration
}

// Client reads a cluster. It is safe for concurrent use.
type Client struct {
	cfg  Config
	pool *peer.Pool

	mu       sync.Mutex
	brokers  map[int32]string // addresses
	topics   map[string]*Topic
	denied   map[string]bool    // topics that the source hides from this user
	versions map[int32]versions // of the brokers to which pool has connected
}

const (
	defaultTimeout  = 30 * time.Second
	defaultPatience = 15 * time.Second
)

// New returns a Client, which connects when it is used.
func New(c Config) *Client {
	if c.Timeout <= 0 {
		c.Timeout = defaultTimeout
	}
	if c.Patience <= 0 {
		c.Patience = defaultPatience
	}
	client := &Client{
		cfg:      c,
		brokers:  map[int32]string{},
		topics:   map[string]*Topic{},
		denied:   map[string]bool{},
		versions: map[int32]versions{},
	}
	client.pool = peer.NewPool(peer.Config{
		Dial:     client.dialForPool,
		ClientID: c.ClientID,
		MaxFrame: response.MaxSize,
		Timeout:  c.Timeout,
	})
	return client
}

// Close closes all connections, except those of Fetchers.
func (c *Client) Close() { c.pool.Close() }

// seedID returns the number that the Client gives to a seed, as the id of its broker is unknown.
func seedID(seed int) int32 { return int32(-1 - seed) }

// address returns the address of a broker or a seed.
func (c *Client) address(broker int32) (string, error) {
	if broker < 0 {
		return c.cfg.Seeds[-1-broker], nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	a, ok := c.brokers[broker]
	if !ok {
		return "", fmt.Errorf("broker %d is not in the metadata", broker)
	}
	return a, nil
}

// dial connects to a broker.
func (c *Client) dial(ctx context.Context, broker int32) (net.Conn, error) {
	address, err := c.address(broker)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	nc, err := c.cfg.Dial(ctx, "tcp", address)
	switch {
	case err == nil:
		return nc, nil
	case slices.Contains(c.cfg.Seeds, address):
		return nil, fmt.Errorf("connect to %s: %w", address, err)
	}
	// The address comes from the source, not from the settings of the user. Often only clients in
	// the same container can use it.
	return nil, fmt.Errorf("connect to %s, the advertised listener: %w", address, err)
}

// dialForPool implements peer.Dialer. Behind a new connection, the broker can have another release.
func (c *Client) dialForPool(broker int32, _ time.Duration) (net.Conn, error) {
	c.mu.Lock()
	delete(c.versions, broker)
	c.mu.Unlock()
	return c.dial(context.Background(), broker)
}

// request sends a request to a broker, in the newest version that both sides know.
func (c *Client) request(ctx context.Context, broker int32, q kmsg.Request) (kmsg.Response, error) {
	v, err := c.version(ctx, broker, q.Key())
	if err != nil {
		return nil, err
	}
	q.SetVersion(v)
	return c.send(ctx, broker, q)
}

// send sends a request in the version that it has. The error for a seed does not have the number of
// the seed, which means nothing to users.
func (c *Client) send(ctx context.Context, broker int32, q kmsg.Request) (kmsg.Response, error) {
	resp, err := c.pool.Request(ctx, broker, q)
	if cause := errors.Unwrap(err); broker < 0 && cause != nil {
		err = cause
	}
	return resp, err
}

// requestFromAny sends a request that every broker answers in the same way. It returns the first
// response. newRequest is called for each attempt.
func (c *Client) requestFromAny(
	ctx context.Context, newRequest func() kmsg.Request,
) (kmsg.Response, error) {
	var all error
	for _, broker := range c.anyBrokers() {
		resp, err := c.request(ctx, broker, newRequest())
		if err == nil {
			return resp, nil
		}
		if ctx.Err() != nil || !canPass(err) {
			return nil, err
		}
		if all != nil {
			err = fmt.Errorf("%w; %w", all, err)
		}
		all = err
	}
	if all == nil {
		return nil, errors.New("the source cluster has no address")
	}
	return nil, all
}

// anyBrokers returns all known brokers in random order, and then the seeds with other addresses.
func (c *Client) anyBrokers() []int32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make([]int32, 0, len(c.brokers)+len(c.cfg.Seeds))
	known := make(map[string]bool, len(c.brokers))
	for id, address := range c.brokers { // Go's order is random
		all = append(all, id)
		known[address] = true
	}
	for i, address := range c.cfg.Seeds {
		if !known[address] {
			all = append(all, seedID(i))
		}
	}
	return all
}

// brokerIDs returns the ids of all brokers in the newest metadata.
func (c *Client) brokerIDs() []int32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Keys(c.brokers))
}

// canPass reports whether another attempt can succeed after this error.
func canPass(err error) bool {
	var code protocol.Code
	if errors.As(err, &code) {
		return code.Retriable()
	}
	return !errors.Is(err, ErrUnsupported) && !errors.Is(err, peer.ErrClosed)
}

const (
	firstPause = 50 * time.Millisecond
	maxPause   = time.Second
)

// retry calls attempt until it reports that nothing is left to do. After the Client's patience, it
// returns the last error, which can be nil.
func (c *Client) retry(ctx context.Context, attempt func() (done bool, err error)) error {
	until := time.Now().Add(c.cfg.Patience)
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		done, err := attempt()
		switch {
		case done && err == nil:
			return nil
		case ctx.Err() != nil:
			return errors.Join(context.Cause(ctx), err)
		case err != nil && !canPass(err), time.Now().Add(pause).After(until):
			return err
		}
		_ = steady.Sleep(ctx, pause) // the next attempt sees that ctx is done
	}
}
