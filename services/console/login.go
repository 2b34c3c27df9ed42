package console

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net/http"
	"strings"

	"weir/internal/report/audit"
	"weir/security/web"
)

// errNoLogin is the error of a visitor who has not tried to authenticate.
var errNoLogin = &failure{http.StatusUnauthorized, "Log in first."}

// enter returns the cluster as the sender of a request may use it, until release is called.
func (s *Console) enter(r *http.Request) (_ *cluster, release func(), err error) {
	s.idle.Reset(idleConsole)
	caller, session, err := s.identify(r)
	if err != nil {
		return nil, nil, err
	}
	pooled, unuse, err := s.pool.Acquire(caller)
	if errors.Is(err, web.ErrTooManyCallers) {
		err = &failure{http.StatusServiceUnavailable, sentence(err.Error())}
	}
	if err != nil {
		return nil, nil, err
	}
	k := &cluster{clients: pooled, caller: caller, session: session, request: audit.RequestLine(r)}
	k.lacks = k.newLacks(r)
	return k, func() { unuse(); s.idle.Reset(idleConsole) }, nil
}

// identify authenticates a request by its session, or else by its own credentials.
func (s *Console) identify(r *http.Request) (*web.Caller, *session, error) {
	var ended error
	if secret := s.sessions.secretOf(r); secret != "" {
		found, first, err := s.sessions.use(secret)
		if ended = err; ended == nil {
			if found.isRenewable && first.HasExpired() {
				return nil, nil, errNotRenewed
			}
			caller, err := s.gate.Authenticate(r.Context(), presentedBy(r, first.Credentials))
			if !web.IsRejection(err) {
				return caller, found, err
			}
			ended = whyRejected(first)
			found.end(ended)
		}
	}
	caller, err := s.gate.Caller(r)
	if rejection, ok := errors.AsType[*web.Rejection](err); ok {
		if err = cmp.Or[error](ended, errNoLogin); ended == nil && rejection.Reason != "" {
			err = s.explainRejection(rejection, web.CredentialsOf(r))
		}
	}
	return caller, nil, err
}

// presentedBy returns what a user has entered, with the address and TLS certificate of a request.
func presentedBy(r *http.Request, entered web.Credentials) web.Credentials {
	c := web.CredentialsOf(r)
	c.User, c.Password, c.Token = entered.User, entered.Password, entered.Token
	if entered.Key != nil {
		c.Certificates, c.Key, c.Verified = entered.Certificates, entered.Key, false
	}
	return c
}

func (s *Console) explainRejection(r *web.Rejection, c web.Credentials) error {
	text := sentence(r.Error())
	switch m := s.gate.Methods(); {
	case r.Public != m.Reject("").Public: // it says more than what is required
	case c.Token == "" && !c.HasPassword() && c.Certificates != nil && m.Certificate:
		text = "The broker does not accept this certificate."
	case m.NeedsCertificate:
	case c.Token != "" && m.Token:
		text = "Authentication failed: the brokers do not accept the token."
	case c.HasPassword() && m.Password:
		text = "Authentication failed: wrong user name or password."
	}
	return &failure{http.StatusUnauthorized, text}
}

type loginForm struct {
	To, User, Problem string
	Password, Token   bool
	OIDC              bool
	IsUnsent          bool // the page is the response to another form
	Certificate       bool // an uploaded certificate is enough
	WithCertificate   bool // one must be uploaded with the password or token
}

// loginPage returns the form with the reason why it appears, or an error page if logging in would not
// help. It has no challenge, for which browsers would open a dialog of their own.
func (s *Console) loginPage(r *http.Request, next string, why error) *page {
	if p := failed(why); p.Status != http.StatusUnauthorized {
		return p
	}
	m := s.gate.Methods()
	// DialWith needs the private key, which a TLS handshake does not reveal.
	uploads := len(web.CredentialsOf(r).Certificates) == 0 || s.config.Gate == nil
	f := loginForm{To: next, User: r.PostForm.Get("user"), Password: m.Password, Token: m.Token, OIDC: s.offersOIDC(),
		Certificate: uploads && m.Certificate, WithCertificate: uploads && m.NeedsCertificate}
	f.IsUnsent = r.Method == http.MethodPost && r.URL.Path != "/login"
	if !errors.Is(why, errNoLogin) {
		f.Problem = safeText(why.Error())
	} else if !hasLogin(m) {
		f.Problem = sentence(m.Reject("").Public)
	}
	return &page{Template: "login", Title: "Log in", Status: http.StatusUnauthorized, Data: f}
}

func hasLogin(m web.Methods) bool { return m.Password || m.Token || m.Certificate }

// isOpen reports whether all visitors are anonymous.
func (s *Console) isOpen() bool {
	m := s.gate.Methods()
	return m.Anonymous && !hasLogin(m)
}

func (s *Console) showLogin(w http.ResponseWriter, r *http.Request) {
	if s.isOpen() {
		s.redirect(w, r, "/")
		return
	}
	p := s.loginPage(r, "/", errNoLogin)
	p.Status = http.StatusOK
	s.render(w, nil, p)
}

func (s *Console) logIn(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, 64<<10)
	next := local(r.PostFormValue("to"))
	if !s.isOpen() {
		entered, err := readCredentials(r)
		if err == nil {
			err = s.startSession(w, r, entered, s.formCookie(r), nil)
		}
		if err != nil {
			s.render(w, nil, s.loginPage(r, next, err))
			return
		}
	}
	s.redirect(w, r, next)
}

// startSession authenticates what a user has entered, and sets the cookie. renew is nil unless the entered
// token can be refreshed.
func (s *Console) startSession(w http.ResponseWriter, r *http.Request, entered web.Credentials, cookie *http.Cookie, renew *renewal) error {
	ctx, cancel := context.WithTimeout(r.Context(), patience)
	defer cancel()
	presented := presentedBy(r, entered)
	caller, err := s.gate.Authenticate(ctx, presented)
	if rejection, ok := errors.AsType[*web.Rejection](err); ok {
		return s.explainRejection(rejection, presented)
	}
	if err != nil || caller.Principal == web.Anonymous {
		return err
	}
	s.sessions.remove(s.sessions.secretOf(r), errEnded)
	added := s.sessions.add(caller, renew != nil)
	if renew != nil {
		go s.keepRenewed(added, caller, renew)
	}
	s.config.Audit.Granted(audit.Event{Principal: caller.Principal, Address: caller.Address, Listener: service,
		Operation: "Login", Request: audit.RequestLine(r), Service: service})
	cookie.Value = added.secret
	http.SetCookie(w, cookie)
	return nil
}

// readCredentials reads the login form, whose length is limited.
func readCredentials(r *http.Request) (web.Credentials, error) {
	c := web.Credentials{User: r.PostFormValue("user"), Password: r.PostFormValue("password"),
		Token: strings.TrimPrefix(strings.TrimSpace(r.PostFormValue("token")), "Bearer ")}
	if r.MultipartForm == nil || len(r.MultipartForm.File["certificate"]) == 0 {
		return c, nil
	}
	var text bytes.Buffer
	for _, head := range r.MultipartForm.File["certificate"] {
		f, err := head.Open()
		if err != nil {
			return c, err
		}
		_, err = io.Copy(&text, f)
		f.Close()
		if err != nil {
			return c, err
		}
		text.WriteByte('\n')
	}
	pair, err := tls.X509KeyPair(text.Bytes(), text.Bytes()) // checks that the key is the leaf's
	if err == nil {
		c.Key = pair.PrivateKey
		c.Certificates, err = x509.ParseCertificates(bytes.Join(pair.Certificate, nil))
	}
	if err != nil {
		return c, &failure{http.StatusUnauthorized,
			"Choose PEM files with a certificate and its private key, which must not be encrypted."}
	}
	return c, nil
}

func (s *Console) logOut(w http.ResponseWriter, r *http.Request) {
	s.sessions.remove(s.sessions.secretOf(r), errLoggedOut)
	cookie := s.formCookie(r)
	cookie.MaxAge = -1
	http.SetCookie(w, cookie)
	s.redirect(w, r, "/")
}

// formCookie returns the session cookie for the sender of a form, without a value.
func (s *Console) formCookie(r *http.Request) *http.Cookie {
	origin := r.Header.Get("Origin")
	c := &http.Cookie{Name: s.sessions.cookie, Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode,
		Secure: web.IsSecure(r) || strings.HasPrefix(origin, "https://")}
	// Only browsers send an origin. Commands reach the broker's port without the prefix.
	if origin != "" {
		c.Path = cmp.Or(s.public.Path, "/")
	}
	return c
}

// local returns the path of a page of this console, "/" for anything else.
func local(address string) string {
	page, _, _ := strings.Cut(address, "?")
	if page != cleanPath(page) || strings.ContainsAny(address, "\\\r\n\t") {
		return "/"
	}
	return address
}
