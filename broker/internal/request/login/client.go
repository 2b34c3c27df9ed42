package login

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"weir/config"
	"weir/security"
	"weir/security/connect"
	"weir/security/jaas"
	"weir/security/kerberos"
	"weir/security/sasl"
	"weir/security/tokens"
)

// NodeClientID is the client id of a node that logs in to another node. A starting node uses it to
// tell nodes from clients, because it answers nodes before it can serve clients.
const NodeClientID = "weir-node"

// Dial opens a connection to host:port.
type Dial = connect.Dial

// client connects this node to a listener of other nodes. It uses the key store and the login of
// this node's own listener with the same name.
type client struct{ connect.Client }

// client reads the settings to connect to a listener of other nodes. This node may not have such a
// listener itself: a broker, for example, has no controller listener.
func (x *Logins) client(name string, isController bool) (*client, error) {
	p, err := x.cfg.Settings.ProtocolOf(name, isController)
	if err != nil {
		return nil, err
	}
	// All versions of Weir answer version 2 of SaslAuthenticate. A starting node answers only
	// requests for a login.
	c := &client{connect.Client{ClientID: NodeClientID, Version: 2, Now: x.cfg.Now}}
	own := x.listeners[name]
	if own == nil {
		own = &Listener{logins: x, endpoint: config.Listener{Name: name, Protocol: p}}
	}
	layers := &config.Layers{Static: x.cfg.Settings}
	if p == config.SSL || p == config.SASLSSL {
		ssl := own.ssl
		if ssl == nil {
			if ssl, err = security.NewSSL(layers.ForListener(name)); err != nil {
				return nil, err
			}
			if x.clientStores == nil {
				x.clientStores = map[string]*security.SSL{}
			}
			x.clientStores[name] = ssl
		}
		if err := ssl.CheckTrust(); err != nil {
			return nil, fmt.Errorf("nodes cannot verify each other on listener %s: %w", name, err)
		}
		c.TLS = ssl.Client
	}
	if !usesSASL(p) {
		return c, nil
	}
	r := &reader{own, layers.ForListener(name)}
	key := "sasl.mechanism.inter.broker.protocol"
	if isController {
		key = "sasl.mechanism.controller.protocol"
	}
	mechanism, _ := r.get(key)
	if isController && !x.cfg.Settings.IsSet(key) {
		mechanism = r.onlyMechanism(mechanism)
	}
	if moduleOf[mechanism] == "" {
		return nil, fmt.Errorf("%s=%s is not supported for authentication between nodes: use one of %s",
			key, mechanism, strings.Join(supported, ", "))
	}
	if enabled, _ := r.get("sasl.enabled.mechanisms"); !isController &&
		!containsFold(splitList(enabled), mechanism) {
		return nil, fmt.Errorf("%s=%s must be one of sasl.enabled.mechanisms (%s)", key,
			mechanism, enabled)
	}
	module, err := r.module(mechanism)
	if err != nil {
		return nil, fmt.Errorf("%s=%s: %w", key, mechanism, err)
	}
	c.Mechanism, err = r.credentials(mechanism, module)
	return c, err
}

// onlyMechanism returns the mechanism of a listener that has one. Otherwise it returns fallback.
func (r *reader) onlyMechanism(fallback string) string {
	enabled, _ := r.get("sasl.enabled.mechanisms")
	if all := splitList(enabled); len(all) == 1 {
		return all[0]
	}
	return fallback
}

func containsFold(list []string, item string) bool {
	for _, l := range list {
		if strings.EqualFold(l, item) {
			return true
		}
	}
	return false
}

// credentials returns what a node logs in with at other nodes: the user of its own login module, or
// bearer tokens. A listener that no other node has needs no user, so its lack is an error of the
// login.
func (r *reader) credentials(mechanism string, m jaas.Module) (security.Mechanism, error) {
	if mechanism == kerberos.Mechanism {
		return kerberos.NewClient(kerberos.Config{
			Get: r.get, Module: m, Property: connect.SystemProperty,
		})
	}
	if mechanism == sasl.OAuthBearer {
		from, err := tokens.Open(tokens.Config{
			Get: r.get, Module: m, Allowed: connect.SystemProperty, Log: r.l.logins.cfg.Log,
			Now: r.l.logins.cfg.Now,
		})
		if errors.Is(err, tokens.ErrUnsigned) {
			return unable{mechanism, err}, nil
		}
		if err != nil {
			return nil, err
		}
		return connect.Bearer(from), nil
	}
	user := m.Options["username"]
	password := m.Options["password"]
	if user == "" || password == "" {
		return unable{mechanism, errors.New("the JAAS login module of this listener needs a username and a " +
			"password, because nodes use them to authenticate to each other")}, nil
	}
	return &passwordLogin{
		Credentials: &security.Credentials{Mechanism: mechanism, User: user, Password: password},
		logins:      r.l.logins,
		place:       r.modulePlace(mechanism),
	}, nil
}

// unable is a mechanism without credentials. Each login fails with the reason.
type unable struct {
	mechanism string
	reason    error
}

// Name implements security.Mechanism.
func (u unable) Name() string { return u.mechanism }

// Authenticate implements security.Mechanism.
func (u unable) Authenticate(context.Context, string) (security.Conversation, []byte, error) {
	return nil, nil, u.reason
}
