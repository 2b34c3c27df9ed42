package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/login"
	"weir/protocol"
	"weir/security/acl"
)

// loginTimeout limits the time for the TLS handshake and the login of a client. Kafka only has
// connections.max.idle.ms for that.
const loginTimeout = 30 * time.Second

// setUpSecurity prepares a connection to a secured listener.
func (c *conn) setUpSecurity() {
	if config := c.security.TLS(); config != nil {
		socket := &tlsSocket{Conn: c.nc, records: c.sender.records}
		c.tls = tls.Server(socket, config)
		c.reader.transport = c.tls
		c.reader.raw = nil
		c.sender.conn = c.tls
		c.sender.raw = nil
		c.sender.tlsSocket = socket
	}
	if c.security.HasSASL() {
		c.login = &saslLogin{conn: c, security: c.security}
		c.session.Login = c.login
		c.reader.max = min(c.reader.max, c.security.MaxReceive)
		c.reader.limit = "sasl.server.max.receive.size"
	}
}

// transport returns what requests are read from.
func (c *conn) transport() net.Conn {
	if c.tls != nil {
		return c.tls
	}
	return c.nc
}

// authenticate does the TLS handshake and the SASL login of a connection to a secured listener. It
// returns false when the connection is over.
func (c *conn) authenticate() bool {
	c.nc.SetDeadline(time.Now().Add(loginTimeout))
	if c.tls != nil {
		if err := c.handshakeTLS(); err != nil {
			c.logRefusal(err)
			return false
		}
	}
	for c.login != nil && c.login.state != loggedIn {
		if err := c.answerLoginRequest(); err != nil {
			c.logRefusal(err)
			return false
		}
	}
	c.reader.max = c.srv.maxFrame
	c.reader.limit = requestLimit
	c.nc.SetDeadline(time.Time{})
	return c.ctx.Err() == nil
}

// handshakeTLS does the TLS handshake. On an SSL listener the client's certificate names its
// principal.
func (c *conn) handshakeTLS() error {
	if err := c.tls.HandshakeContext(c.ctx); err != nil {
		return explainTLSError(err)
	}
	if c.login != nil {
		return nil
	}
	who, err := c.security.Principal(c.tls.ConnectionState().PeerCertificates)
	c.session.Principal = who
	return err
}

// answerLoginRequest reads and answers one request of a client that has not logged in. A client
// waits until the broker is ready, another node does not.
func (c *conn) answerLoginRequest() error {
	if first, err := c.reader.peekByte(); err == nil && c.srv.streams.Accept != nil &&
		first == c.srv.streams.Prefix {
		return errNodeLogin
	}
	frame, err := c.reader.nextFrame()
	if err != nil {
		return err
	}
	defer c.reader.releaseFrame()
	c.markUsed()
	if c.login.tokensOnly {
		return c.login.answerToken(frame)
	}
	h, _, _ := protocol.ParseHeader(frame)
	// Nodes do not ask for versions, which only a broker that is ready can answer.
	node := string(h.ClientID) == login.NodeClientID && h.Key != int16(kmsg.ApiVersions)
	if c.api == nil && !node {
		if !c.waitForBroker(isServedEarly(h)) {
			return net.ErrClosed
		}
		c.nc.SetDeadline(time.Now().Add(loginTimeout))
	}
	return c.handleRequest(frame)
}

// errNodeLogin ends the connection of a node that has not logged in. While nodes meet, they do not
// know yet which of their listeners has an address. They try again, and log what keeps failing.
var errNodeLogin = errors.New("a node opened a stream before authenticating")

// logRefusal logs why the TLS handshake or the login of a client has failed.
func (c *conn) logRefusal(err error) {
	if told := c.login.failure(); told != nil { // even if the client did not wait for the response
		c.auditFailure("", told)
		return
	}
	switch {
	case c.ctx.Err() != nil || errors.Is(err, net.ErrClosed):
		return
	case errors.Is(err, errNodeLogin) || errors.Is(err, errEarlyLogin):
		c.srv.log.Debug(err.Error(), "remote", c.nc.RemoteAddr().String(),
			"listener", c.session.ListenerName)
		return
	case timedOut(err):
		err = fmt.Errorf("the client did not authenticate within %v", loginTimeout)
	case connectionLost(err):
		// Health checks connect and say nothing, and clients that end reset their connections.
		c.srv.log.Debug("connection lost before authentication", "remote", c.nc.RemoteAddr().String(),
			"listener", c.session.ListenerName)
		return
	}
	c.auditFailure("", err)
}

// connectionLost reports whether a connection has ended or failed. A TLS alert is no such error.
func connectionLost(err error) bool {
	var failed *os.SyscallError
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, &failed)
}

func timedOut(err error) bool {
	var t net.Error
	return errors.Is(err, context.DeadlineExceeded) || errors.As(err, &t) && t.Timeout()
}

// explainTLSError says in the words of an operator why a TLS handshake failed.
func explainTLSError(err error) error {
	var record tls.RecordHeaderError
	var invalid x509.CertificateInvalidError
	var unknown x509.UnknownAuthorityError
	text := err.Error()
	switch {
	case errors.As(err, &record):
		return errors.New("the client does not use TLS: its security.protocol must be SSL or SASL_SSL")
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return fmt.Errorf("client certificate %q is valid only from %s to %s",
			invalid.Cert.Subject,
			invalid.Cert.NotBefore.UTC().Format(time.RFC3339), invalid.Cert.NotAfter.UTC().Format(time.RFC3339))
	case errors.As(err, &unknown) && unknown.Cert != nil && strings.Contains(text, "insecure algorithm"):
		return fmt.Errorf("client certificate %q or one of its issuers is signed with SHA-1 or MD5, which is "+
			"insecure: sign it again with SHA-256", unknown.Cert.Subject)
	case errors.As(err, &unknown) && unknown.Cert != nil &&
		strings.Contains(text, "possibly because of"):
		// The authority is trusted, but the signature or the authority is not valid.
		return fmt.Errorf("client certificate %q was rejected: %w",
			unknown.Cert.Subject, unknown)
	case errors.As(err, &unknown) && unknown.Cert != nil:
		return fmt.Errorf("client certificate %q is not signed by a CA "+
			"in ssl.truststore.location", unknown.Cert.Subject)
	case strings.Contains(text, "failed to parse client certificate"):
		_, reason, _ := strings.Cut(text, "failed to parse client certificate: ")
		return fmt.Errorf("the client certificate is invalid, so Go rejects it (%s): replace it", reason)
	case strings.Contains(text, "didn't provide a certificate"):
		return errors.New("the client presented no certificate, but ssl.client.auth=required")
	case strings.Contains(text, "remote error"):
		return fmt.Errorf("the client aborted the TLS handshake (%w): check that it trusts the "+
			"broker's certificate", err)
	}
	return fmt.Errorf("TLS handshake: %w", err)
}

// mayJoin reports whether the other end of a stream may act as a node. As in Kafka, it needs the
// permission ClusterAction. A cluster.key proves as much, and is checked by the stream itself.
func (c *conn) mayJoin() bool {
	if c.srv.streams.Keyed {
		return true
	}
	select {
	case <-c.srv.ready:
		return c.srv.api.Authorizer.Authorize(&c.session, acl.ClusterAction, acl.Cluster,
			acl.ClusterName)
	default:
		// An invalid address matches no ACL that names a host.
		host, _ := netip.ParseAddr(c.session.RemoteHost)
		return c.srv.logins == nil || c.srv.logins.MayJoin(acl.Client{
			Principal: c.session.Principal,
			Host:      host,
		})
	}
}
