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

// Finish returns the token for the brokers. response is the query with which the browser has returned.
func (p *Provider) Finish(ctx context.Context, callback, ticket string, response url.Values) (token, page string, err error) {
	fields, _ := url.ParseQuery(ticket) // Begin has written it, if the state matches
	begun, _ := strconv.ParseInt(fields.Get("at"), 10, 64)
	switch {
	case !hmac.Equal([]byte(response.Get("state")), []byte(p.derive("state", ticket))),
		time.Since(time.Unix(begun, 0)) > TicketLifetime:
		return "", "", ErrTicket
	case response.Has("error"):
		err = fmt.Errorf("the provider denied the login: %.100s %.300s", response.Get("error"), response.Get("error_description"))
	default:
		token, err = p.redeem(ctx, callback, ticket, response.Get("code"))
	}
	return token, fields.Get("page"), err
}

func (p *Provider) redeem(ctx context.Context, callback, ticket, code string) (string, error) {
	d, client, err := p.discover(ctx, callback)
	if err != nil {
		return "", err
	}
	tokens, err := client.Exchange(oidc.ClientContext(ctx, p.http), code, oauth2.VerifierOption(p.derive("verifier", ticket)))
	if e, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // its body may repeat the client's secret
		return "", fmt.Errorf("the provider issued no token (status %d, error %.100q): try again, or check the "+
			"console's client ID and secret", e.Response.StatusCode, e.ErrorCode)
	} else if err != nil {
		return "", fmt.Errorf("cannot get a token from the provider: %w", err)
	}
	raw, _ := tokens.Extra("id_token").(string)
	id, err := d.Verifier(&oidc.Config{ClientID: client.ClientID}).Verify(ctx, raw)
	switch {
	case err != nil:
		return "", fmt.Errorf("the provider's ID token is missing or invalid: %.300s", err.Error())
	case id.Nonce != p.derive("nonce", ticket):
		return "", errors.New("the provider's ID token belongs to another login: its nonce differs")
	case p.usesIDToken:
		return raw, nil
	}
	return tokens.AccessToken, nil
}
