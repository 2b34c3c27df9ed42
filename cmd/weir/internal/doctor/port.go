package doctor

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"

	"weir/internal/sys/syserr"
	"weir/security"
	"weir/security/connect"
)

// port explains a failure after the TCP connection. led explains how the client got the address. It
// is "" for the bootstrap server.
func (f *Facts) port(c *Contact, led string) Problem {
	p := f.listens(c)
	if p.Cause == "" && f.Client.TLS != nil && c.Seen.Kind == TLS {
		p = f.tls(c)
	}
	if p.Cause == "" {
		p = f.login(c)
	}
	if p.Cause == "" {
		p = unclear(c)
	}
	if led != "" {
		p.What = led + p.What
		p.Change += fmt.Sprintf(" The same configuration works for %s. So advertised.listeners of broker %d may "+
			"specify the port of a listener meant for other clients.", f.Bootstrap.Address, c.Node)
	}
	return p
}

// listens explains a mismatch between the client and the port: only one of them uses TLS, or the
// port does not belong to Kafka.
func (f *Facts) listens(c *Contact) Problem {
	uses := f.Client.protocol()
	login := len(c.Seen.Mechanisms) > 0
	switch {
	case c.Seen.Kind == HTTP:
		return Problem{NotKafka,
			fmt.Sprintf("A web server responds at %s, not a Kafka broker.", c.Address),
			"Correct the port in bootstrap.servers: it must be a port in the broker's listeners config."}
	case c.Seen.Kind == Plain && f.Client.TLS != nil:
		return Problem{TLSOnPlainPort,
			fmt.Sprintf("The client uses TLS (security.protocol=%s), and the listener at %s "+
				"does not.",
				uses, c.Address),
			fmt.Sprintf("In the client's properties, set security.protocol=%s. Or connect to "+
				"the port of a listener "+
				"with TLS.", protocolOf(false, login))}
	case c.Seen.Kind == TLS && f.Client.TLS == nil:
		right := protocolOf(true, login)
		if c.Seen.Mechanisms == nil && f.Client.Mechanism != "" {
			right = "SASL_SSL"
		}
		return Problem{PlainOnTLSPort,
			fmt.Sprintf("The listener at %s uses TLS, and the client does not "+
				"(security.protocol=%s).",
				c.Address, uses),
			fmt.Sprintf("In the client's properties, set security.protocol=%s, and ssl.truststore.location unless a "+
				"public CA signed the certificate.", right)}
	case errors.Is(c.Err, errNoMetadata):
		return Problem{ControllerPort,
			fmt.Sprintf("%s is the port of a controller, which serves no clients.",
				c.Address),
			"Connect to one of the broker's listeners that is not in controller.listener.names. Tools that connect " +
				"to controllers take --bootstrap-controller."}
	}
	return Problem{}
}

// tls explains why the handshake failed, between a client and a listener that both use TLS. A
// broker refuses the client's certificate at the end of the handshake or right after it.
func (f *Facts) tls(c *Contact) Problem {
	var authority x509.UnknownAuthorityError
	var name x509.HostnameError
	var invalid x509.CertificateInvalidError
	switch {
	case errors.As(c.Err, &authority):
		signer := ""
		if c.Seen.Shown != nil {
			signer = fmt.Sprintf(" It is signed by %q.", c.Seen.Shown.Issuer)
		}
		return Problem{Untrusted,
			fmt.Sprintf("The client does not trust the certificate of %s.%s", c.Address, signer),
			"In the client's properties, set ssl.truststore.location to a truststore that has that CA's certificate."}
	case errors.As(c.Err, &name):
		return Problem{CertificateName,
			fmt.Sprintf("The certificate of %s is not for %q, but for %s.",
				c.Address, c.Host, certified(c.Seen.Shown)),
			"Connect by a name that the certificate has, in bootstrap.servers and in the broker's " +
				"advertised.listeners. Or give the broker a certificate with this name. An empty " +
				"ssl.endpoint.identification.algorithm in the client's properties disables hostname verification, " +
				"and with it the proof that this is the right server."}
	case errors.As(c.Err, &invalid) && invalid.Reason == x509.Expired:
		return Problem{CertificateDates, fmt.Sprintf("The certificate of %s is not valid now: %s.",
			c.Address, invalid.Detail),
			"Give the broker a new certificate (ssl.keystore.location). If the dates look right, correct this " +
				"machine's clock."}
	case refusedByTLS(c.Err) && (strings.Contains(c.Err.Error(), "protocol version") ||
		strings.Contains(c.Err.Error(), "handshake failure")):
		return Problem{TLSVersions,
			fmt.Sprintf("%s accepts none of the client's TLS versions and ciphers.", c.Address),
			"Compare ssl.enabled.protocols and ssl.cipher.suites in the client's properties " +
				"with those of the broker."}
	case refusedByTLS(c.Err):
		return Problem{ClientCertificate,
			fmt.Sprintf("%s requires a client certificate, and rejected what it received (%v).",
				c.Address, reason(c.Err)),
			"In the client's properties, set ssl.keystore.location to a keystore with a certificate that the " +
				"broker's ssl.truststore.location trusts. The broker asks for one because of ssl.client.auth=required."}
	}
	return Problem{}
}

// certified lists the names that a certificate is for.
func certified(c *x509.Certificate) string {
	if c == nil {
		return "others"
	}
	names := c.DNSNames
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	if len(names) == 0 {
		names = []string{c.Subject.CommonName}
	}
	return strings.Join(names, ", ")
}

// login explains why the broker did not accept the login, or the lack of one.
func (f *Facts) login(contact *Contact) Problem {
	mechanism := f.Client.Mechanism
	offers := strings.Join(contact.Seen.Mechanisms, ", ")
	if unprepared, ok := errors.AsType[*connect.UnpreparedError](contact.Err); ok {
		return Problem{LoginUnprepared,
			fmt.Sprintf("The client cannot start authenticating with %s: %v.", mechanism, unprepared),
			"Correct the sasl.* configs in the client's properties, or start the server that provides the credentials."}
	}
	switch {
	case mechanism == "" && len(contact.Seen.Mechanisms) > 0:
		return Problem{LoginMissing,
			fmt.Sprintf("The listener at %s requires SASL authentication, and the client does not use it "+
				"(security.protocol=%s).", contact.Address, f.Client.protocol()),
			fmt.Sprintf("In the client's properties, set security.protocol=%s, sasl.mechanism "+
				"to one of %s, and "+
				"sasl.jaas.config with the user name and the password.",
				protocolOf(f.Client.TLS != nil, true), offers)}
	case errors.Is(contact.Err, errNoLogin):
		return Problem{LoginUnexpected,
			fmt.Sprintf("The client uses SASL authentication (security.protocol=%s), and the listener at %s does not.",
				f.Client.protocol(), contact.Address),
			fmt.Sprintf("In the client's properties, set security.protocol=%s. Or connect to "+
				"the port of a listener "+
				"with SASL.", protocolOf(f.Client.TLS != nil, false))}
	case errors.Is(contact.Err, errMechanism):
		return Problem{LoginMechanism,
			fmt.Sprintf("The client authenticates with %s, and the listener at %s accepts only %s.",
				mechanism, contact.Address, offers),
			"In the client's properties, set sasl.mechanism to one of these. Or add the " +
				"mechanism to " +
				"sasl.enabled.mechanisms of the broker."}
	case errors.Is(contact.Err, errRefused):
		who := ""
		if credentials, ok := f.Client.Login.(*security.Credentials); ok {
			who = fmt.Sprintf(" of %q", credentials.User)
		}
		return Problem{LoginRefused, fmt.Sprintf("%s rejected the credentials%s for %s (%s).",
			contact.Address, who, mechanism,
			strings.TrimPrefix(reason(contact.Err).Error(), errRefused.Error()+": ")),
			f.Client.correctUser()}
	case errors.Is(contact.Err, errUntested):
		return Problem{Unclear,
			fmt.Sprintf("The listener at %s accepts authentication with %s. weir doctor does not support this "+
				"mechanism, so it cannot check further.", contact.Address, mechanism),
			"Try again with a user of another mechanism, if there is one."}
	}
	return Problem{}
}

// correctUser returns the advice for a client whose credentials are refused.
func (c *Client) correctUser() string {
	if c.Mechanism == "OAUTHBEARER" {
		return "Compare the claims of the client's token with the broker's sasl.oauthbearer.expected.audience and " +
			"sasl.oauthbearer.expected.issuer. The broker logs why it rejects a token."
	}
	return "Correct the user name and the password in sasl.jaas.config of the client, or in its sasl.username and sasl.password. Or " +
		"create the user: for SCRAM with kafka-configs --entity-type users, for PLAIN in " +
		"sasl.jaas.config of the broker's listener."
}

// unclear explains a failure that no rule above matches.
func unclear(c *Contact) Problem {
	switch {
	case c.Failed == Versions && c.Seen.Kind == Silent, late(c.Err):
		return Problem{NoAnswer,
			fmt.Sprintf("%s accepts connections but does not respond.", c.Address),
			"If the broker has just started, try again. If not, look for errors in its log, " +
				"and check that the port " +
				"is that of a Kafka listener."}
	case c.Failed <= Versions && closed(c.Err):
		return Problem{ClosedAtOnce,
			fmt.Sprintf("%s accepts connections and closes them immediately.", c.Address),
			"If it is a proxy, it cannot reach its brokers, or they reject its credentials: see its log, or " +
				"run weir proxy check with --from. " +
				"If it is a container's published port, that may lead to nothing: let the " +
				"broker listen on all " +
				"addresses of the container (listeners=PLAINTEXT://0.0.0.0:9092), and publish " +
				"the port that it " +
				"listens on. Otherwise check that the port is that of a Kafka listener."}
	}
	return Problem{Unclear, fmt.Sprintf("%s: %s: %v.", c.Address, steps[c.Failed], reason(c.Err)),
		"Look for this connection in the broker's log."}
}

// late reports whether a time limit has passed.
func late(err error) bool {
	var n net.Error
	return errors.As(err, &n) && n.Timeout()
}

// steps describes the failures of the steps.
var steps = [...]string{
	Resolve:   "the name does not resolve",
	Connect:   "cannot connect",
	Handshake: "the TLS handshake failed",
	Versions:  "no response to the first request",
	Login:     "authentication failed",
	Metadata:  "no response to the Metadata request",
	Done:      "",
}

// closed reports whether the other side closed the connection.
func closed(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || syserr.IsReset(err)
}

// reason returns the part of an error that helps the user. It leaves out local addresses and the
// names of system calls.
func reason(err error) error {
	var dns *net.DNSError
	var number syscall.Errno
	switch {
	case errors.As(err, &dns):
		return errors.New(dns.Err)
	case errors.As(err, &number):
		return number
	case late(err):
		return errors.New("timed out")
	}
	return err
}
