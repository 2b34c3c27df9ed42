package openid

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

const (
	// TicketLifetime is how long a user may take to log in at the provider.
	TicketLifetime = 15 * time.Minute
	discoveryAge   = 10 * time.Minute
	maxPage        = 3000 // browsers drop cookies of more than 4096 bytes
)

// ErrTicket is the error for a response that belongs to no login of this browser.
var ErrTicket = errors.New("the login has expired, or was begun in another tab or at another address: try again")

// ErrEnded is the error for a refresh token that has expired or was revoked.
var ErrEnded = errors.New("the provider rejected the refresh token, because its session has ended")

// ErrDeclined is wrapped in the error of a refresh to which the provider has responded without a usable token.
// Unlike an outage, it probably lasts.
var ErrDeclined = errors.New("the provider declined the refresh")

// Tokens are what the provider has issued for one login.
type Tokens struct {
	Token   string    // for the brokers
	Expires time.Time // of the access token; zero if the provider does not say
	refresh string
	// client remembers how the provider accepted the client's secret. A new one would repeat each failed
	// request in the other way, and return only the second error.
	client *oauth2.Config
}

// String hides the secrets.
func (Tokens) String() string { return "tokens" }

// CanRefresh reports whether there is a refresh token.
func (t Tokens) CanRefresh() bool { return t.refresh != "" }

// Provider is a client of an OpenID Connect provider. It is safe for concurrent use.
type Provider struct {
	issuer      string
	client      oauth2.Config // without addresses
	parameters  []oauth2.AuthCodeOption
	usesIDToken bool
	http        *http.Client
	key         []byte

	known atomic.Pointer[discovery]
}

type discovery struct {
	*oidc.Provider
	at time.Time
}

func (p *Provider) discover(ctx context.Context, callback string) (*discovery, *oauth2.Config, error) {
	d := p.known.Load()
	if d == nil || time.Since(d.at) > discoveryAge {
		found, err := oidc.NewProvider(oidc.ClientContext(ctx, p.http), p.issuer)
		if err != nil {
			return nil, nil, fmt.Errorf("cannot get the configuration of the provider %s: %.300s", p.issuer, err.Error())
		}
		d = &discovery{found, time.Now()}
		p.known.Store(d)
	}
	client := p.client
	client.Endpoint, client.RedirectURL = d.Endpoint(), callback
	if client.ClientSecret == "" {
		client.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return d, &client, nil
}

// derive returns a secret of a login. A changed ticket has another state, so tickets need no signature.
func (p *Provider) derive(purpose, ticket string) string {
	sum := hmac.New(sha256.New, p.key)
	sum.Write([]byte(purpose + " " + ticket))
	return base64.RawURLEncoding.EncodeToString(sum.Sum(nil))
}

// Begin returns where to send a browser, and the ticket for its cookie. The provider sends it back to
// the URL callback. Finish returns page, unless it is too long for a cookie.
func (p *Provider) Begin(ctx context.Context, callback, page string) (location, ticket string, err error) {
	_, client, err := p.discover(ctx, callback)
	if err != nil {
		return "", "", err
	}
	if len(url.QueryEscape(page)) > maxPage {
		page = ""
	}
	ticket = url.Values{"id": {rand.Text()}, "at": {strconv.FormatInt(time.Now().Unix(), 10)}, "page": {page}}.Encode()
	options := append([]oauth2.AuthCodeOption{oidc.Nonce(p.derive("nonce", ticket)),
		oauth2.S256ChallengeOption(p.derive("verifier", ticket))}, p.parameters...)
	return client.AuthCodeURL(p.derive("state", ticket), options...), ticket, nil
}

// Finish returns the tokens of a login. response is the query with which the browser has returned.
func (p *Provider) Finish(ctx context.Context, callback, ticket string, response url.Values) (tokens Tokens, page string, err error) {
	fields, _ := url.ParseQuery(ticket) // Begin has written it, if the state matches
	begun, _ := strconv.ParseInt(fields.Get("at"), 10, 64)
	switch {
	case !hmac.Equal([]byte(response.Get("state")), []byte(p.derive("state", ticket))),
		time.Since(time.Unix(begun, 0)) > TicketLifetime:
		return tokens, "", ErrTicket
	case response.Has("error"):
		err = fmt.Errorf("the provider denied the login: %.100s %.300s", response.Get("error"), response.Get("error_description"))
	default:
		tokens, err = p.redeem(ctx, callback, ticket, response.Get("code"))
	}
	return tokens, fields.Get("page"), err
}

func (p *Provider) redeem(ctx context.Context, callback, ticket, code string) (Tokens, error) {
	d, client, err := p.discover(ctx, callback)
	if err != nil {
		return Tokens{}, err
	}
	issued, err := client.Exchange(oidc.ClientContext(ctx, p.http), code, oauth2.VerifierOption(p.derive("verifier", ticket)))
	if err != nil {
		return Tokens{}, explainNoToken(err)
	}
	id, err := p.verify(ctx, d, issued)
	if err != nil {
		return Tokens{}, err
	}
	if id.Nonce != p.derive("nonce", ticket) {
		return Tokens{}, errors.New("the provider's ID token belongs to another login: its nonce differs")
	}
	return p.tokensOf(issued, client), nil
}

// Refresh replaces t with new tokens. Only ErrEnded is final. A provider may accept each refresh token
// once, so calls for one login must not overlap, and t has the newest one even after an error.
func (p *Provider) Refresh(ctx context.Context, t *Tokens) error {
	d, _, err := p.discover(ctx, "")
	if err != nil {
		return err
	}
	issued, err := t.client.TokenSource(oidc.ClientContext(ctx, p.http), &oauth2.Token{RefreshToken: t.refresh}).Token()
	if e, ok := errors.AsType[*oauth2.RetrieveError](err); ok && e.ErrorCode == "invalid_grant" {
		return ErrEnded
	} else if ok && isDeclined(e) {
		return fmt.Errorf("%w (status %d, error %.100q)", ErrDeclined, e.Response.StatusCode, e.ErrorCode)
	} else if err != nil {
		return explainNoToken(err)
	}
	t.refresh = issued.RefreshToken // the old one, if the response has none
	if p.usesIDToken {
		if rawIDToken(issued) == "" {
			return fmt.Errorf("%w: its response has no ID token", ErrDeclined)
		}
		if _, err := p.verify(ctx, d, issued); err != nil {
			return err
		}
	}
	*t = p.tokensOf(issued, t.client)
	return nil
}

// isDeclined reports whether the provider itself has rejected a request, and does not ask to repeat it.
func isDeclined(e *oauth2.RetrieveError) bool {
	switch e.Response.StatusCode {
	case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden:
		return e.ErrorCode != "" && e.ErrorCode != "temporarily_unavailable" && e.ErrorCode != "server_error"
	}
	return false
}

func explainNoToken(err error) error {
	if e, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // its body may repeat the client's secret
		return fmt.Errorf("the provider issued no token (status %d, error %.100q): try again, or check the "+
			"console's client ID and secret", e.Response.StatusCode, e.ErrorCode)
	}
	return fmt.Errorf("cannot get a token from the provider: %w", err)
}

func rawIDToken(issued *oauth2.Token) string {
	raw, _ := issued.Extra("id_token").(string)
	return raw
}

func (p *Provider) verify(ctx context.Context, d *discovery, issued *oauth2.Token) (*oidc.IDToken, error) {
	id, err := d.Verifier(&oidc.Config{ClientID: p.client.ClientID}).Verify(ctx, rawIDToken(issued))
	if err != nil {
		return nil, fmt.Errorf("the provider's ID token is missing or invalid: %.300s", err.Error())
	}
	return id, nil
}

func (p *Provider) tokensOf(issued *oauth2.Token, client *oauth2.Config) Tokens {
	t := Tokens{Token: issued.AccessToken, Expires: issued.Expiry, refresh: issued.RefreshToken, client: client}
	if p.usesIDToken {
		t.Token = rawIDToken(issued)
	}
	return t
}
