package console

import (
	"cmp"
	"errors"
	"net/http"

	"weir/internal/report/audit"
	"weir/security/web"
	"weir/services/console/openid"
)

const (
	oidcPath     = "/login/oidc"
	callbackPath = oidcPath + "/callback"
)

func (s *Console) offersOIDC() bool { return s.config.OIDC != nil && s.gate.Methods().Token }

// callback is the redirect URI. It never depends on a request's headers.
func (s *Console) callback() string {
	return s.public.Scheme + "://" + s.public.Host + s.root + callbackPath
}

// oidcCookie is not strict, because browsers withhold such cookies during the redirects that begin at
// the provider. Other sites can only cause GET requests with it, which change nothing.
func (s *Console) oidcCookie(name, path string) *http.Cookie {
	return &http.Cookie{Name: name, Path: path, HttpOnly: true, SameSite: http.SameSiteLaxMode,
		Secure: s.public.Scheme == "https"}
}

func (s *Console) ticketCookie(ticket string, seconds int) *http.Cookie {
	c := s.oidcCookie(s.sessions.cookie+"-oidc", s.root+oidcPath)
	c.Value, c.MaxAge = ticket, seconds
	return c
}

var errNoOIDC = &failure{http.StatusNotFound, "This console does not use OpenID Connect."}

// beginOIDC sends the browser to the provider.
func (s *Console) beginOIDC(w http.ResponseWriter, r *http.Request) {
	if !s.offersOIDC() {
		s.render(w, nil, failed(errNoOIDC))
		return
	}
	next := local(r.URL.Query().Get("to"))
	location, ticket, err := s.config.OIDC.Begin(r.Context(), s.callback(), next)
	if err != nil {
		s.failOIDC(w, r, next, err)
		return
	}
	http.SetCookie(w, s.ticketCookie(ticket, int(openid.TicketLifetime.Seconds())))
	http.Redirect(w, r, location, http.StatusSeeOther)
}

// finishOIDC logs in the user whom the provider sends back. The gate checks the token like any other.
func (s *Console) finishOIDC(w http.ResponseWriter, r *http.Request) {
	if !s.offersOIDC() {
		s.render(w, nil, failed(errNoOIDC))
		return
	}
	spent, ticket := s.ticketCookie("", -1), ""
	if c, err := r.Cookie(spent.Name); err == nil {
		ticket = c.Value
	}
	tokens, next, err := s.config.OIDC.Finish(r.Context(), s.callback(), ticket, r.URL.Query())
	next = local(next)
	if !errors.Is(err, openid.ErrTicket) { // another tab may still need it
		http.SetCookie(w, spent)
	}
	if err != nil {
		s.failOIDC(w, r, next, err)
		return
	}
	cookie := s.oidcCookie(s.sessions.cookie, cmp.Or(s.public.Path, "/"))
	var renew *renewal
	if tokens.CanRefresh() {
		renew = &renewal{tokens, s.config.OIDC.Refresh}
	}
	if err := s.startSession(w, r, web.Credentials{Token: tokens.Token}, cookie, renew); err != nil {
		s.render(w, nil, s.loginPage(r, next, err))
		return
	}
	s.redirect(w, r, next)
}

func (s *Console) failOIDC(w http.ResponseWriter, r *http.Request, next string, err error) {
	s.config.Audit.AuthenticationFailed(audit.Event{Address: web.CredentialsOf(r).Address, Listener: service,
		Service: service, Reason: "OpenID Connect: " + err.Error()})
	s.render(w, nil, s.loginPage(r, next, &failure{http.StatusUnauthorized, sentence(err.Error())}))
}
