package broker

import (
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"strconv"

	"weir/broker/internal/node"
	"weir/broker/internal/request/api"
	"weir/broker/internal/request/login"
	"weir/broker/internal/request/server"
	"weir/config"
	"weir/security/acl"
)

// Local is what other servers in the process of a broker need from it: its users, and connections
// that need no user.
type Local struct{ broker *Broker }

// NewLocal returns the Local of a broker.
func NewLocal(b *Broker) *Local { return &Local{b} }

// Origin returns a number that changes when the broker sets its data aside and joins another cluster
// (lost.data.policy), even one with the same cluster id. What was read from the broker is then obsolete.
func (l *Local) Origin() uint64 { return node.Of(l.broker).Raft().Image().Origin().ID }

// User is a user of another protocol than Kafka's, such as HTTP. The authorizer of the broker
// decides what the user may do.
type User struct {
	authority authority
}

// authority hides a brokerSession, whose api.Session leads to the node's generic types.
type authority interface {
	allows(op acl.Operation, kind acl.Resource, name string) bool
}

type brokerSession struct {
	session *api.Session
	broker  *Broker
}

func (s brokerSession) allows(op acl.Operation, kind acl.Resource, name string) bool {
	return node.Of(s.broker).Authorizer().Authorize(s.session, op, kind, name)
}

// ErrPassword is the error of LogIn for a wrong name or password.
var ErrPassword = login.ErrPassword

// LogIn checks a name and a password by the rules of a listener, and returns the user. host is the
// user's IP address.
func (l *Local) LogIn(listener, name, password, host string) (*User, error) {
	rules := node.Of(l.broker).Logins().Listener(listener)
	if rules == nil || !rules.HasSASL() {
		return nil, fmt.Errorf("listener %s does not use password authentication", listener)
	}
	who, err := rules.CheckPassword(name, password)
	if err != nil {
		return nil, err
	}
	return l.user(listener, "User:"+who.Name, host), nil
}

// CertifiedUser returns the user to whom a certificate belongs by the rules of an SSL listener. The
// caller has verified the certificate. Without a certificate, and on other listeners, the user is
// anonymous.
func (l *Local) CertifiedUser(
	listener string, shown []*x509.Certificate, host string,
) (*User, error) {
	rules := node.Of(l.broker).Logins().Listener(listener)
	if rules == nil || rules.Protocol() != config.SSL || len(shown) == 0 {
		return l.user(listener, login.Anonymous, host), nil
	}
	principal, err := rules.Principal(shown)
	if err != nil {
		return nil, err
	}
	return l.user(listener, principal, host), nil
}

func (l *Local) user(listener, principal, host string) *User {
	return &User{brokerSession{
		&api.Session{ListenerName: listener, Principal: principal, RemoteHost: host},
		l.broker,
	}}
}

// May reports whether the user may do an operation on a resource.
func (u *User) May(op acl.Operation, kind acl.Resource, name string) bool {
	return u.authority.allows(op, kind, name)
}

// interBroker returns the listener that other brokers connect to, or nil if this node is not a
// broker.
func (l *Local) interBroker() *server.Listener {
	for _, own := range node.Of(l.broker).Listeners() {
		if own.Endpoint.InterBroker {
			return own
		}
	}
	return nil
}

// Address returns where other brokers reach this one, as host:port. It is "" if this node is not a
// broker.
func (l *Local) Address() string {
	own := l.interBroker()
	if own == nil {
		return ""
	}
	return net.JoinHostPort(own.Endpoint.AdvertisedHost,
		strconv.Itoa(int(own.Endpoint.AdvertisedPort)))
}

// Dial connects to any broker of the cluster as this node does: on the listener between brokers,
// and with the login of the node. It reaches this broker itself where it listens, because the
// advertised address may be for other machines only.
func (l *Local) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	dial := func(ctx context.Context, network, to string) (net.Conn, error) {
		if to == l.Address() {
			to = reachable(l.interBroker().Addr())
		}
		return node.Of(l.broker).Config().Dial(ctx, network, to)
	}
	return node.Of(l.broker).Logins().Brokers(dial)(ctx, network, address)
}

// reachable returns an address for connections to a socket that may listen on all interfaces. Such
// a socket also accepts IPv4, and containers often have no IPv6.
func reachable(bound net.Addr) string {
	tcp, isTCP := bound.(*net.TCPAddr)
	if !isTCP || !tcp.IP.IsUnspecified() {
		return bound.String()
	}
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(tcp.Port))
}
