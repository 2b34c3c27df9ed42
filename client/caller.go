package client

import (
	"context"
	"errors"
	"strings"
	"time"

	"weir/internal/sys/steady"
	"weir/protocol"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// caller sends requests to the node that each is for. If no node answers, it tries again.
type caller struct {
	// Client is not embedded: the compiler would then write its 150 methods again, twice for each
	// type that embeds a caller in its turn, which takes it half a minute.
	Client *kgo.Client

	apiTimeout time.Duration // default.api.timeout.ms
	endpoints  int8          // ControllerEndpoints after ToControllers
	handshakes *handshakes   // may be nil
}

// Close ends the connections.
func (c *caller) Close() { c.Client.Close() }

// Ping returns nil if a broker answers.
func (c *caller) Ping(ctx context.Context) error { return c.Client.Ping(ctx) }

// Broker returns the broker with this id, to send it requests.
func (c *caller) Broker(id int) *kgo.Broker { return c.Client.Broker(id) }

// Request sends a request once, to the broker that it is for.
func (c *caller) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return c.Client.Request(ctx, req)
}

// within returns a caller that waits at most for the given time for a response.
func (c *caller) within(most time.Duration) *caller {
	short := *c
	short.apiTimeout = min(c.apiTimeout, most)
	return &short
}

// Call sends a request. If no broker answers, it tries again until default.api.timeout.ms has
// passed. call is the name of the operation in Kafka's admin client, and appears in the error.
func (c *caller) Call(ctx context.Context, call string, req kmsg.Request) (kmsg.Response, error) {
	if err := c.brokersOnly(); err != nil {
		return nil, err
	}
	return c.retry(ctx, call, func(ctx context.Context) (kmsg.Response, error) { return c.Request(ctx, req) })
}

// CallBroker is Call for the broker with this id.
func (c *caller) CallBroker(ctx context.Context, id int32, call string, req kmsg.Request) (kmsg.Response, error) {
	identify(req)
	return c.retry(ctx, call, func(ctx context.Context) (kmsg.Response, error) {
		return c.Broker(int(id)).RetriableRequest(ctx, req)
	})
}

// callAdmin is Call for an operation of kadm, which returns error codes as errors. Of these, it retries
// only those of a coordinator that is not ready: the first request for any group makes Kafka create
// the coordinators' topic, which takes seconds.
func (c *caller) callAdmin(ctx context.Context, call string, send func(context.Context, *kadm.Client) error) error {
	_, err := c.retry(ctx, call, func(ctx context.Context) (kmsg.Response, error) {
		err := send(ctx, kadm.NewClient(c.Client))
		if k, ok := errors.AsType[*kerr.Error](err); ok && !moved(protocol.Code(k.Code)) {
			return nil, unavailable(call, err)
		}
		return nil, err
	})
	return err
}

// identify fills in the name of the client, without which brokers refuse ApiVersions.
func identify(req kmsg.Request) {
	if r, ok := req.(*kmsg.ApiVersionsRequest); ok {
		r.ClientSoftwareName = "weir"
		r.ClientSoftwareVersion = "4.4.0"
	}
}

func (c *caller) retry(
	ctx context.Context, call string, send func(context.Context) (kmsg.Response, error),
) (kmsg.Response, error) {
	limited, cancel := context.WithTimeout(ctx, c.apiTimeout)
	defer cancel()
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		resp, err := send(limited)
		if err == nil {
			return resp, nil
		}
		if final := permanent(err); final != nil {
			return nil, final
		}
		if steady.Sleep(limited, pause) == nil {
			continue
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, unavailable(call, err)
	}
}

// APITimeout returns default.api.timeout.ms.
func (c *caller) APITimeout() time.Duration { return c.apiTimeout }

// IsPermanent reports whether another attempt cannot solve an error.
func IsPermanent(err error) bool { return permanent(err) != nil }

// permanent returns the exception for an error that another attempt cannot solve, and nil for other
// errors.
func permanent(err error) error {
	var k *kerr.Error
	var handshake *tlsError
	if e, ok := err.(*Exception); ok {
		return e
	}
	switch {
	case errors.As(err, &k) && !k.Retriable:
		e := Failure(k.Code, nil).(*Exception)
		if text, ok := strings.CutSuffix(err.Error(), ": "+k.Error()); ok {
			e.Message = text
		}
		e.Cause = err
		return e
	case errors.As(err, &handshake):
		return &Exception{Class: "org.apache.kafka.common.errors.SslAuthenticationException",
			Message: "SSL handshake failed", Cause: handshake.error}
	case errors.Is(err, errLogin):
		return &Exception{Class: "org.apache.kafka.common.errors.SaslAuthenticationException",
			Message: err.Error(), Cause: err}
	case strings.HasPrefix(err.Error(), "broker is too old"), err.Error() == "request key is unknown":
		// kgo does not export these two errors.
		return &Exception{Class: unsupportedClient, Message: "The node does not support the request.",
			Code: protocol.UnsupportedVersion, Cause: err}
	}
	return nil
}
