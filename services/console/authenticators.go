package console

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/security/web"
)

// newGate returns c.Gate, or the gate that the other fields describe.
func newGate(c Config) (_ *web.Gate, err error) {
	if c.Gate != nil {
		return c.Gate, nil
	}
	gate := web.GateConfig{Service: service, Audit: c.Audit}
	switch {
	case c.DialWith != nil:
		gate.Authenticator = &uploadedKeys{c}
	case c.NeedsLogin():
		gate.Authenticator, err = web.PassThrough(func(name string) (string, bool) {
			value, ok := c.Client[name]
			return value, ok
		}, c.Dial)
	default:
		gate.Authenticator = everybody{}
		_, err = client.Options(c.Client)
	}
	return web.NewGate(gate), cause(err)
}

// NeedsLogin reports whether users must authenticate.
func (c Config) NeedsLogin() bool {
	if c.Gate != nil {
		return !c.Gate.Methods().Anonymous
	}
	return c.DialWith != nil ||
		strings.HasPrefix(strings.ToUpper(c.Client["security.protocol"]), "SASL") && c.Client["sasl.jaas.config"] == ""
}

// isShared reports whether all visitors act with the credentials in c.Client, if it has any.
func (c Config) isShared() bool { return c.Gate == nil && !c.NeedsLogin() }

// everybody admits all visitors as one user.
type everybody struct{}

func (everybody) Methods() web.Methods { return web.Methods{Anonymous: true} }

func (everybody) Authenticate(_ context.Context, c web.Credentials) (*web.Caller, error) {
	return &web.Caller{Principal: web.Anonymous, Address: c.Address}, nil
}

// uploadedKeys lets the brokers check a user's certificate, with Config.DialWith.
type uploadedKeys struct{ config Config }

func (*uploadedKeys) Methods() web.Methods {
	return web.Methods{Certificate: true, NeedsCertificate: true}
}

func (u *uploadedKeys) Authenticate(ctx context.Context, c web.Credentials) (*web.Caller, error) {
	if c.Key == nil {
		return nil, u.Methods().Reject("")
	}
	pair := tls.Certificate{PrivateKey: c.Key, Leaf: c.Certificates[0]}
	for _, certificate := range c.Certificates {
		pair.Certificate = append(pair.Certificate, certificate.Raw)
	}
	principal, dial := "User:"+pair.Leaf.Subject.String(), u.config.DialWith(pair)
	// A client takes a rejected certificate for a lost connection, and retries for a long time.
	probe, err := connect(u.config.Client, dial, kgo.RequestRetries(0))
	if err != nil {
		return nil, err
	}
	defer probe.Close()
	if err := probe.Client.Client.Ping(ctx); err != nil {
		if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "remote error" {
			return nil, u.Methods().Reject("the certificate of " + principal + ": " + e.Error())
		}
		return nil, err
	}
	return &web.Caller{Principal: principal, User: principal, ID: fmt.Sprintf("%x", sha256.Sum256(pair.Leaf.Raw)),
		Address: c.Address, Expires: pair.Leaf.NotAfter, Bootstrap: u.config.Client["bootstrap.servers"], Dial: dial}, nil
}
