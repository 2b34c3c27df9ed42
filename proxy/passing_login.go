package proxy

import (
	"crypto/x509"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
	"weir/security"
	"weir/security/sasl"
)

// passingLogin is the state of logins at the broker, which pass through the proxy unchanged. The
// proxy reads who the user is, for the filters.
//
// The request goroutine reads the client's messages, and the goroutine for responses the answers.
// After each message the request goroutine waits for the answer, so they never use the state at the
// same time. Later requests cost nothing.
type passingLogin struct {
	watched      *sasl.Watched // nil if no login is in progress
	isUnanswered bool          // awaitLoginAnswer has to be called before the next request
	hasAccepted  bool          // the broker has accepted the login
	hasRefused   bool
	certificate  filter.Identity // the user of the client's certificate
}

// nameCertificate returns the user of a client's certificate, as a broker names it.
func nameCertificate(shown *x509.Certificate, rules *security.PrincipalMapper) (filter.Identity, error) {
	var who filter.Identity
	name, err := security.DistinguishedName(shown.RawSubject)
	if err == nil && rules != nil {
		name, err = rules.Name(name)
	}
	if err != nil {
		return who, fmt.Errorf("%w: %w", errLogin, err)
	}
	who.User = name
	who.HasUnknownGroups = true
	// Existing rules can have the subject as Go prints it, with its parts in a fixed order.
	if sorted := shown.Subject.String(); rules == nil && sorted != name {
		who.OtherNames = []string{sorted}
	}
	return who, nil
}

// readLogin reads a message of a login that is about to be forwarded. It does nothing with other
// requests.
func (c *conn) readLogin(request *pendingRequest, decoded kmsg.Request) {
	switch r := decoded.(type) {
	case *kmsg.SASLHandshakeRequest:
		readers := c.cluster.config().PassingLogins
		if readers.Owner == nil {
			readers.Owner = c.findTokenOwner
		}
		c.forgetLogin()
		c.passing.watched = sasl.Watch(r.Mechanism, readers)
		c.passing.isUnanswered = true // the answer says whether tokens without headers follow
	case *kmsg.SASLAuthenticateRequest:
		c.readLoginToken(request, r.SASLAuthBytes)
	}
}

// readLoginToken reads a SASL token of the client.
func (c *conn) readLoginToken(request *pendingRequest, token []byte) {
	if c.passing.watched == nil {
		return // the broker refuses it
	}
	c.passing.watched.Client(token)
	c.passing.isUnanswered = true
	request.isLogin = true
}

// forwardLoginToken forwards a SASL token without a header, of size bytes.
func (c *conn) forwardLoginToken(size int) error {
	request := pendingRequest{headless: true, undecodable: true}
	if size <= peekBytes-4 {
		b, err := c.fromClient.peek(4 + size)
		if err != nil {
			return err
		}
		c.readLoginToken(&request, b[4:4+size])
	} else {
		c.forgetLogin()
	}
	_, err := c.forwarder.forwardUnread(request, size)
	return err
}

// readLoginAnswer reads the broker's answer to a message of a login, without taking it.
func (d *directForwarder) readLoginAnswer(request *pendingRequest, size int) error {
	login := &d.conn.passing
	if size > peekBytes-4 { // no broker sends so much
		login.hasRefused = true
		return nil
	}
	b, err := d.fromBroker.peek(4 + size)
	if err != nil {
		return err
	}
	token := b[4 : 4+size]
	if !request.headless {
		resp, _, err := decodeResponse(request.key, request.version, token, nil)
		if err != nil {
			return err
		}
		answer := resp.(*kmsg.SASLAuthenticateResponse)
		token = answer.SASLAuthBytes
		login.hasRefused = answer.ErrorCode != int16(protocol.None)
	}
	login.hasAccepted = !login.hasRefused && login.watched.Server(token)
	if login.hasAccepted {
		d.conn.isAuthenticating.Store(false)
	}
	return nil
}

// awaitLoginAnswer waits for the answer to the latest message of a login. If the login is complete,
// it sets the user of the client.
func (c *conn) awaitLoginAnswer() error {
	if err := c.fromClient.flush(); err != nil {
		return err
	}
	c.forwarder.(*directForwarder).queue.awaitEmpty()
	if c.ctx.Err() != nil {
		return errClosing
	}
	login := &c.passing
	login.isUnanswered = false
	switch {
	case login.hasRefused: // the broker may keep the connection, and the earlier user
		c.forgetLogin()
	case login.hasAccepted:
		who := login.watched.User()
		c.forgetLogin()
		if who != nil {
			c.client.Identify(filter.Identity{
				User:       who.Name,
				LoginName:  who.LoginName,
				Groups:     who.Groups,
				OtherNames: append([]string{login.certificate.User}, login.certificate.OtherNames...),

				HasUnknownGroups: who.HasUnknownGroups,
				PossibleGroups:   who.PossibleGroups,
			})
		}
	}
	return nil
}

// forgetLogin ends a login. The proxy then knows the client's certificate, but not which user the
// broker sees.
func (c *conn) forgetLogin() {
	who := c.passing.certificate
	c.passing = passingLogin{certificate: who}
	who.HasUnknownLogin = true
	c.client.Identify(who)
}
