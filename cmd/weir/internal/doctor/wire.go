package doctor

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/net/peer"
	"weir/protocol"
	"weir/protocol/response"
	"weir/security/connect"
)

// wire is a connection that stores the first bytes from the other side. If the other side is not a
// Kafka broker, these bytes show what it is.
type wire struct {
	net.Conn
	limit time.Duration
	first []byte // at most 8 bytes
	kafka *peer.Conn
}

func (w *wire) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	if room := 8 - len(w.first); room > 0 {
		w.first = append(w.first, b[:min(n, room)]...)
	}
	return n, err
}

// secure negotiates TLS. The first bytes stay those of the TCP connection.
func (w *wire) secure(ctx context.Context, c *tls.Config) error {
	ctx, cancel := context.WithTimeout(ctx, w.limit)
	defer cancel()
	under := &wire{Conn: w.Conn, limit: w.limit}
	tc := tls.Client(under, c)
	err := tc.HandshakeContext(ctx)
	w.Conn = tc
	w.first = append(under.first, make([]byte, 8-len(under.first))...)
	return err
}

// sendRequest sends a request and returns the response.
func (w *wire) sendRequest(q kmsg.Request) (kmsg.Response, error) {
	if w.kafka == nil {
		w.kafka = peer.NewConn(w, "weir-doctor", response.MaxSize)
	}
	body, err := w.kafka.Exchange(q, w.limit)
	if err != nil {
		return nil, err
	}
	return peer.Read(q, body)
}

// versions asks for the API versions. Every broker since Kafka 0.10 serves version 0 of the
// request.
func (w *wire) versions() (map[int16]Range, error) {
	answer, err := w.sendRequest(kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return nil, err
	}
	r := answer.(*kmsg.ApiVersionsResponse)
	if r.ErrorCode != 0 {
		return nil, protocol.Code(r.ErrorCode)
	}
	apis := map[int16]Range{}
	for _, k := range r.ApiKeys {
		apis[k.ApiKey] = Range{k.MinVersion, k.MaxVersion}
	}
	return apis, nil
}

// The failures of a login that need different remedies.
var (
	errMechanism = errors.New("the broker does not enable the SASL mechanism")
	errNoLogin   = errors.New("the listener does not use SASL")
	errRefused   = errors.New("the broker rejected the credentials")
	errUntested  = errors.New("weir doctor cannot authenticate with this mechanism")
)

// handshake announces a SASL mechanism and returns those that the broker offers.
func (w *wire) handshake(mechanism string) ([]string, protocol.Code, error) {
	err := connect.Handshake(mechanism, w.sendRequest)
	if refused, ok := errors.AsType[*connect.MechanismError](err); ok {
		return refused.Offered, refused.Code, nil
	}
	return nil, protocol.None, err
}

func (w *wire) login(ctx context.Context, c *Client, address string, apis map[int16]Range) error {
	offered, code, err := w.handshake(c.Mechanism)
	switch {
	case err != nil:
		return err
	case code == protocol.IllegalSaslState:
		return errNoLogin
	case code == protocol.UnsupportedSaslMechanism:
		return fmt.Errorf("%w: %s; it offers %.200q", errMechanism, c.Mechanism, offered)
	case code != protocol.None:
		return code
	case c.Login == nil:
		return errUntested
	}
	limited, cancel := context.WithTimeout(ctx, w.limit)
	defer cancel()
	conversation, first, err := c.Login.Authenticate(limited, address)
	if err != nil {
		return &connect.UnpreparedError{Err: err}
	}
	newest := kmsg.NewPtrSASLAuthenticateRequest().MaxVersion()
	version := min(apis[int16(kmsg.SASLAuthenticate)].Max, newest)
	lost := false
	_, err = connect.Converse(conversation, first, version, func(q kmsg.Request) (kmsg.Response, error) {
		answer, err := w.sendRequest(q)
		lost = err != nil
		return answer, err
	})
	if err == nil || lost {
		return err
	}
	return fmt.Errorf("%w: %w", errRefused, err)
}
