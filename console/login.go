package console

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// A session ends when its user has not opened a page for idleSession.
const (
	idleSession = time.Hour
	maxSessions = 200
)

// sessions are the users that have logged in. Each has a connection of its own, so that the brokers
// check every action.
type sessions struct {
	cookie string // browsers send cookies to all ports of a host, so the name tells consoles apart

	lock sync.Mutex
	all  map[string]*session
}

type session struct {
	*cluster
	end *time.Timer
}

func newSessions(servers string) *sessions {
	h := sha256.Sum256([]byte(servers))
	return &sessions{cookie: "weir-" + hex.EncodeToString(h[:4]), all: map[string]*session{}}
}

// login reports whether users have to log in.
func (s *Console) login() bool {
	return s.config.DialWith != nil || strings.HasPrefix(strings.ToUpper(s.config.Client["security.protocol"]),
		"SASL") && s.config.Client["sasl.jaas.config"] == ""
}

// find returns the connection of the user who sends a request, nil if there is none.
func (s *sessions) find(r *http.Request) *cluster {
	c, err := r.Cookie(s.cookie)
	if err != nil {
		return nil
	}
	s.lock.Lock()
	defer s.lock.Unlock()
	found := s.all[c.Value]
	if found == nil {
		return nil
	}
	found.end.Reset(idleSession)
	return found.cluster
}

// add returns the secret that the browser sends from now on. It closes k if there are too many
// sessions.
func (s *sessions) add(k *cluster) (string, error) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if len(s.all) >= maxSessions {
		k.Close()
		return "", &failure{http.StatusServiceUnavailable, "Too many users have logged in. Try again later."}
	}
	secret := rand.Text()
	s.all[secret] = &session{k, time.AfterFunc(idleSession, func() { s.remove(secret) })}
	return secret, nil
}

func (s *sessions) remove(secret string) {
	s.lock.Lock()
	found := s.all[secret]
	delete(s.all, secret)
	s.lock.Unlock()
	if found != nil {
		found.end.Stop()
		found.Close()
	}
}

func (s *sessions) close() {
	s.lock.Lock()
	all := maps.Clone(s.all)
	s.lock.Unlock()
	for secret := range all {
		s.remove(secret)
	}
}

type loginForm struct {
	To, User, Problem string
	Certificate       bool // users log in with certificates, not with passwords
}

func (s *Console) loginPage(next, user, problem string) *page {
	return &page{Template: "login", Title: "Log in",
		Status: http.StatusUnauthorized, Data: loginForm{
			To:          next,
			User:        user,
			Problem:     problem,
			Certificate: s.config.DialWith != nil,
		}}
}

func (s *Console) logIn(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, 64<<10)
	ctx, cancel := context.WithTimeout(r.Context(), patience)
	defer cancel()
	next := local(r.PostFormValue("to"))
	if !s.login() {
		http.Redirect(w, r, s.root+next, http.StatusSeeOther)
		return
	}
	user := r.PostFormValue("user")
	var k *cluster
	var err error
	if s.config.DialWith != nil {
		k, err = s.certified(ctx, r)
	} else {
		k, err = s.connect(ctx, user, r.PostFormValue("password"))
	}
	secret := ""
	if err == nil {
		secret, err = s.sessions.add(k)
	}
	if err != nil {
		p := failed(err)
		if again, ok := errors.AsType[*denial](err); ok {
			p = s.loginPage(next, user, again.text)
		} else if denied(err) {
			p = s.loginPage(next, user, "Authentication failed: wrong user name or password.")
		}
		s.render(w, nil, p)
		return
	}
	http.SetCookie(w, &http.Cookie{Name: s.sessions.cookie, Value: secret, Path: "/",
		HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: r.TLS != nil})
	http.Redirect(w, r, s.root+next, http.StatusSeeOther)
}

func (s *Console) logOut(w http.ResponseWriter, r *http.Request) {
	if c, err := r.Cookie(s.sessions.cookie); err == nil {
		s.sessions.remove(c.Value)
	}
	http.SetCookie(w, &http.Cookie{Name: s.sessions.cookie, Path: "/", MaxAge: -1})
	http.Redirect(w, r, s.root+"/", http.StatusSeeOther)
}

// local returns the path of a page of this console, "/" for anything else.
func local(address string) string {
	if !strings.HasPrefix(address, "/") || strings.HasPrefix(address, "//") ||
		strings.ContainsAny(address, "\\\r\n\t") {
		return "/"
	}
	return address
}

// connect logs a user in with the first mechanism that the brokers accept.
func (s *Console) connect(ctx context.Context, user, password string) (k *cluster, err error) {
	config := s.config
	config.Client = maps.Clone(config.Client)
	config.Client["security.protocol"] = strings.TrimPrefix(strings.ToUpper(config.Client["security.protocol"]),
		"SASL_")
	if config.RegistryLogin {
		config.Client[registryUser] = user + ":" + password
		config.schemas = newRegistry(config.Client)
	}
	secret := scram.Auth{User: user, Pass: password}
	var denial error
	for _, m := range []sasl.Mechanism{secret.AsSha512Mechanism(), secret.AsSha256Mechanism(),
		plain.Auth{User: user, Pass: password}.AsMechanism()} {
		if k, err = newCluster(config, user, kgo.SASL(m)); err != nil {
			return nil, err
		}
		if _, err = k.Brokers(ctx); err == nil {
			return k, nil
		}
		k.Close()
		switch {
		case errors.Is(err, kerr.UnsupportedSaslMechanism):
		case denied(err):
			denial = err
		default:
			return nil, err
		}
	}
	if denial != nil {
		return nil, denial
	}
	return nil, &failure{http.StatusBadGateway, "The brokers enable no password mechanism: the console can " +
		"authenticate with SCRAM-SHA-512, SCRAM-SHA-256 or PLAIN."}
}

// denied reports whether a broker has refused a name and a password.
func denied(err error) bool { return errors.Is(err, kerr.SaslAuthenticationFailed) }
