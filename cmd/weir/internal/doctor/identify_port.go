package doctor

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"weir/protocol"
)

// identifyPort finds out what listens at an address where a client has failed. It connects twice
// more, without TLS and with TLS.
func (p *prober) identifyPort(ctx context.Context, c *Contact, failed *wire, address string) Port {
	if ctx.Err() != nil {
		return Port{}
	}
	if bytes.HasPrefix(failed.first, httpStart) {
		return Port{Kind: HTTP}
	}
	seen := Port{}
	if p.client.TLS == nil && c.Failed == Versions && late(c.Err) {
		seen.Kind = Silent // another attempt would also wait until the time limit
	} else {
		p.visitAgain(ctx, address, func(w *wire) { seen = w.plain() })
	}
	if seen.Kind == Unknown || seen.Kind == Silent {
		p.visitAgain(ctx, address, func(w *wire) {
			if w.isWeb() {
				seen.Kind = HTTP
			}
		})
	}
	if seen.Kind == Plain || seen.Kind == HTTP {
		return seen
	}
	p.visitAgain(ctx, address, func(w *wire) {
		// The certificate need not be valid, because the doctor only sends an ApiVersions request.
		err := w.secure(ctx, &tls.Config{ServerName: c.Host, InsecureSkipVerify: true})
		if err != nil && !refusedByTLS(err) {
			return
		}
		seen.Kind = TLS
		if err != nil {
			return
		}
		if shown := w.Conn.(*tls.Conn).ConnectionState().PeerCertificates; len(shown) > 0 {
			seen.Shown = shown[0]
		}
		if _, err := w.versions(); err == nil {
			seen.Mechanisms = offers(w)
		}
	})
	return seen
}

// plain finds out whether Kafka answers without TLS.
func (w *wire) plain() Port {
	_, err := w.versions()
	switch {
	case err == nil:
		return Port{Kind: Plain, Mechanisms: offers(w)}
	case bytes.HasPrefix(w.first, httpStart):
		return Port{Kind: HTTP}
	case len(w.first) == 0 && late(err):
		return Port{Kind: Silent}
	}
	return Port{}
}

// isWeb sends an HTTP request. A web server does not answer a request of Kafka, because it waits
// for the end of an HTTP request.
func (w *wire) isWeb() bool {
	if err := w.SetDeadline(time.Now().Add(w.limit)); err != nil {
		return false
	}
	if _, err := io.WriteString(w, "HEAD / HTTP/1.0\r\n\r\n"); err != nil {
		return false
	}
	_, err := io.ReadFull(w, make([]byte, len(httpStart)))
	return err == nil && bytes.HasPrefix(w.first, httpStart)
}

var httpStart = []byte("HTTP/")

// refusedByTLS reports whether the other side speaks TLS and refused the handshake.
func refusedByTLS(err error) bool {
	var alert tls.AlertError
	var op *net.OpError
	return errors.As(err, &alert) || errors.As(err, &op) && op.Op == "remote error"
}

func (p *prober) visitAgain(ctx context.Context, address string, visit func(*wire)) {
	ctx, cancel := context.WithTimeout(ctx, 2*p.limit)
	defer cancel()
	nc, err := p.Dial(ctx, "tcp", address)
	if err != nil {
		return
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	visit(&wire{Conn: nc, limit: p.limit})
}

// offers returns the SASL mechanisms of a listener, or none if the listener has no SASL. It
// requests a mechanism that does not exist, because brokers then return a list of their mechanisms.
func offers(w *wire) []string {
	offered, code, err := w.handshake("WEIR-DOCTOR")
	if err != nil || code == protocol.IllegalSaslState {
		return nil
	}
	return offered
}
