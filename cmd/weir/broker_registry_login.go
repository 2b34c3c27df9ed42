package main

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"weir/broker"
	"weir/config"
	"weir/internal/steady"
	"weir/registry"
	"weir/registry/confluent"
	"weir/security/acl"
)

// registryAccess says how clients log in to a broker's schema registry. Its users are those of one
// listener of the broker.
type registryAccess struct {
	settings  *config.Static
	listener  string
	passwords bool // clients log in with a name and a password, and otherwise with certificates
	// exposes means that TLS protects passwords on the way to the broker, but not to the registry.
	exposes bool
	reader  string // name:password with which this process reads schemas
	open    func(path string) bool
}

// chooseAccess chooses the listener whose users may use the registry. Clients that must log in to
// the broker must also log in to the registry, unless the settings of the registry say otherwise.
func chooseAccess(s *config.Static, r *confluent.Registry) (*registryAccess, error) {
	endpoints, err := config.Listeners(s)
	if err != nil {
		return nil, err
	}
	a := &registryAccess{settings: s, open: r.Login.IsOpen, reader: "broker:" + rand.Text()}
	var certified, anonymous string
	for _, l := range endpoints {
		asks, _ := (&config.Layers{Static: s}).ForListener(l.Name)("ssl.client.auth")
		switch {
		case l.Controller:
		case l.Protocol == config.SASLPlaintext || l.Protocol == config.SASLSSL:
			if a.listener == "" {
				a.listener = l.Name
				a.passwords = r.Login.Method != "NONE"
				a.exposes = a.passwords && l.Protocol == config.SASLSSL && hasPlainHTTP(r)
			}
		case l.Protocol == config.SSL && strings.EqualFold(asks, "required"):
			certified = l.Name
		default:
			anonymous = l.Name
		}
	}
	switch {
	case a.listener != "":
		return a, nil
	case r.Login.Method == "BASIC":
		return nil, errors.New("clients of this broker have no passwords: add a SASL_PLAINTEXT or SASL_SSL listener, " +
			"or remove schema.registry.authentication.method")
	case anonymous != "" || r.Login.Method == "NONE":
		a.listener = anonymous
		return a, nil
	case certified != "" && !hasPlainHTTP(r) && r.TLS["ssl.client.auth"] == "required":
		a.listener = certified
		return a, nil
	}
	return nil, errors.New("clients of this broker authenticate with certificates: use https addresses, and set " +
		"schema.registry.ssl.client.authentication=REQUIRED")
}

// processUser is the broker itself. It reads schemas to check records.
type processUser struct{}

// May implements registry.User.
func (processUser) May(op acl.Operation, _ acl.Resource, _ string) bool {
	return op == acl.Read || op == acl.Describe
}

func hasPlainHTTP(r *confluent.Registry) bool {
	for _, l := range r.Listeners {
		if !l.Secured {
			return true
		}
	}
	return false
}

// logIn returns the function that finds the user of a request.
func (a *registryAccess) logIn(now *running) func(*http.Request) (registry.User, error) {
	passwords := newPasswords()
	return func(r *http.Request) (registry.User, error) {
		started, err := now.await(r.Context())
		if err != nil {
			return nil, err
		}
		b := broker.NewLocal(started)
		host, _, _ := net.SplitHostPort(r.RemoteAddr)
		if a.passwords && !a.open(r.URL.Path) {
			name, password, given := r.BasicAuth()
			if !given {
				return nil, registry.ErrLogin
			}
			if hmac.Equal([]byte(name+":"+password), []byte(a.reader)) {
				return processUser{}, nil
			}
			user, err := passwords.check(name, password, host, func() (*broker.User, error) {
				return b.LogIn(a.listener, name, password, host)
			})
			if err != nil {
				_ = steady.Sleep(r.Context(), a.settings.Duration("connection.failed.authentication.delay.ms"))
				return nil, registry.ErrLogin
			}
			return user, nil
		}
		if r.TLS == nil {
			return b.CertifiedUser(a.listener, nil, host)
		}
		return b.CertifiedUser(a.listener, r.TLS.PeerCertificates, host)
	}
}

const (
	passwordValid = time.Minute // until a password is checked again
	maxPasswords  = 1000        // that are remembered
)

// passwords remembers the passwords that were right. HTTP clients send the password with each
// request, and SCRAM makes each check expensive.
type passwords struct {
	secret   []byte
	checking sync.Mutex // one check at a time, so that wrong passwords take at most one processor

	mu    sync.Mutex
	valid map[string]validPassword // by the HMAC of the address, the name and the password
}

type validPassword struct {
	user  *broker.User
	until time.Time
}

func newPasswords() *passwords {
	return &passwords{secret: []byte(rand.Text()), valid: map[string]validPassword{}}
}

func (p *passwords) check(
	name, password, host string, logIn func() (*broker.User, error),
) (*broker.User, error) {
	sum := hmac.New(sha256.New, p.secret)
	fmt.Fprintf(sum, "%q %q %q", host, name, password)
	key := string(sum.Sum(nil))
	if user := p.find(key); user != nil {
		return user, nil
	}
	p.checking.Lock()
	defer p.checking.Unlock()
	if user := p.find(key); user != nil { // checked while this request has waited
		return user, nil
	}
	user, err := logIn()
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.valid) >= maxPasswords {
		clear(p.valid)
	}
	p.valid[key] = validPassword{user, time.Now().Add(passwordValid)}
	return user, nil
}

func (p *passwords) find(key string) *broker.User {
	p.mu.Lock()
	defer p.mu.Unlock()
	if found := p.valid[key]; time.Now().Before(found.until) {
		return found.user
	}
	return nil
}
