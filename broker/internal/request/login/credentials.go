package login

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"weir/security"
	"weir/security/connect"
	"weir/security/sasl"
)

// ErrPassword reports a name and a password that no mechanism of a listener accepts.
var ErrPassword = errors.New("invalid username or password")

// maxSteps limits the messages of a login with a password. SCRAM has two in each direction.
const maxSteps = 4

// FindPassword returns the user with this name and password, and the mechanism that has accepted them. It tries all
// mechanisms that have passwords, which are PLAIN and SCRAM.
func (l *Listener) FindPassword(ctx context.Context, name, password string) (*sasl.Identity, security.Mechanism, error) {
	for _, mechanism := range security.Mechanisms {
		client := &security.Credentials{Mechanism: mechanism, User: name, Password: password}
		if who, err := l.Authenticate(ctx, client); err == nil {
			return who, client, nil
		}
	}
	return nil, nil, ErrPassword
}

// Authenticate runs both sides of a SASL exchange.
func (l *Listener) Authenticate(ctx context.Context, client security.Mechanism) (*sasl.Identity, error) {
	var exchange sasl.Exchange
	if l.HasSASL() {
		exchange = l.Begin(client.Name())
	}
	if exchange == nil {
		return nil, errors.New(client.Name() + " is not enabled")
	}
	conversation, token, err := client.Authenticate(ctx, "")
	for i := 0; err == nil && i < maxSteps; i++ {
		challenge, who, rejected := exchange.Step(token)
		if rejected != nil || who != nil {
			return who, rejected
		}
		_, token, err = conversation.Challenge(challenge)
	}
	return nil, cmp.Or(err, errors.New("the SASL exchange did not end"))
}

// AcceptsUnsignedTokens reports whether a SASL listener has OAUTHBEARER without a validator.
func (l *Listener) AcceptsUnsignedTokens() bool {
	m := l.sasl.Load()
	i := slices.Index(m.names, sasl.OAuthBearer)
	return i >= 0 && m.all[i].keys == nil
}

// CheckCertificate verifies a client's chain as the TLS handshake of the listener would.
func (l *Listener) CheckCertificate(chain []*x509.Certificate) error {
	if err := l.ssl.VerifyClient(chain); err != nil {
		return fmt.Errorf("client certificate %q: %w", chain[0].Subject, err)
	}
	return nil
}

// AsClient returns a client for this listener of other brokers that has a user's credentials, and none
// of this broker's. Both may be nil.
func (l *Listener) AsClient(m security.Mechanism, key *tls.Certificate) *connect.Client {
	c := &connect.Client{Mechanism: m, ClientID: "weir", Version: 2}
	if l.ssl != nil {
		c.TLS = func(host string) *tls.Config {
			config := l.ssl.Client(host)
			config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
				return cmp.Or(key, &tls.Certificate{}), nil
			}
			return config
		}
	}
	return c
}
