package proxy

import (
	"errors"
	"maps"
	"slices"
	"time"

	"weir/security"
	"weir/security/sasl"
)

// login is one login of a client.
type login interface {
	// Step processes a token from the client and returns the response.
	Step(token []byte) ([]byte, error)
	// User returns the name of the authenticated user, or "" before that.
	User() string
	// LoginName returns the name that the client sent, if the mechanism is PLAIN.
	LoginName() string
	// Groups returns the groups of the user that the credential names.
	Groups() []string
	// PossibleGroups returns those that count only for rules that restrict.
	PossibleGroups() []string
	// HasUnknownGroups reports whether the user may belong to other groups too.
	HasUnknownGroups() bool
	// Expires returns when the client's credential expires. The zero time means never.
	Expires() time.Time
}

// names returns the mechanisms that clients may use.
func (s *SASL) names() []string {
	var out []string
	if s.Users != nil {
		out = slices.Clone(s.Users.Mechanisms())
	}
	for _, name := range slices.Sorted(maps.Keys(s.Mechanisms)) {
		if !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	return out
}

// begin starts a login. It returns nil if the mechanism is not enabled.
func (s *SASL) begin(mechanism string) login {
	if begin := s.Mechanisms[mechanism]; begin != nil {
		return &exchange{mechanism: mechanism, sasl: begin()}
	}
	if s.Users == nil {
		return nil
	}
	if l := s.Users.Login(mechanism); l != nil {
		return passwordLogin{l}
	}
	return nil
}

type passwordLogin struct{ *security.Login }

func (passwordLogin) LoginName() string { return "" } // it is the same as the user

func (passwordLogin) Groups() []string { return nil }

func (passwordLogin) PossibleGroups() []string { return nil }

// HasUnknownGroups is false, because the configuration says all about its own users.
func (passwordLogin) HasUnknownGroups() bool { return false }

func (passwordLogin) Expires() time.Time { return time.Time{} }

// exchange is a login with one of SASL.Mechanisms.
type exchange struct {
	mechanism string
	sasl      sasl.Exchange
	who       sasl.Identity
}

func (e *exchange) Step(token []byte) ([]byte, error) {
	answer, who, err := e.sasl.Step(token)
	if who != nil {
		e.who = *who
	}
	return answer, err
}

func (e *exchange) User() string { return e.who.Name }

func (e *exchange) LoginName() string { return e.who.LoginName }

func (e *exchange) Groups() []string { return e.who.Groups }

func (e *exchange) PossibleGroups() []string { return e.who.PossibleGroups }

func (e *exchange) HasUnknownGroups() bool { return e.who.HasUnknownGroups }

func (e *exchange) Expires() time.Time {
	if e.who.ExpiresMs == 0 {
		return time.Time{}
	}
	return time.UnixMilli(e.who.ExpiresMs)
}

// refused returns why a client's bearer token was refused. Some clients then close the connection
// without another message.
func (e *exchange) refused() string {
	if r, ok := e.sasl.(interface{ Refused() string }); ok {
		return r.Refused()
	}
	return ""
}

// explain returns the error message for a client whose login has failed.
func (l *clientLogin) explain(err error) string {
	refusal, ok := errors.AsType[*sasl.Refusal](err)
	if !ok {
		return "Authentication failed: Invalid username or password"
	}
	return refusal.ClientMessage(l.mechanism, l.user != "")
}
