package sasl

import (
	"bytes"
	"strings"
)

// Readers names the users of logins that Watch cannot name by itself. Any of them may be nil. A nil
// result means that the user is unknown.
type Readers struct {
	Token  func(bearer string) *Identity  // the owner of a bearer token, which the server checks
	Ticket func(message []byte) *Identity // the user of the first message of GSSAPI
	Owner  func(id string) *Identity      // the owner of a delegation token
}

// Watched is a login at another server, whose messages pass by. It finds out which user the server
// sees. It keeps no credentials, and cannot tell whether they are right: the server decides that.
type Watched struct {
	mechanism string
	readers   Readers
	messages  int // of the client
	user      *Identity
	tokenID   string // of a delegation token whose owner is not known yet
}

// gssapi is the mechanism of package kerberos.
const gssapi = "GSSAPI"

// Watch begins to watch a login. It returns nil if it cannot name users of the mechanism.
func Watch(mechanism string, readers Readers) *Watched {
	switch {
	case mechanism == Plain, mechanism == SCRAM256, mechanism == SCRAM512,
		mechanism == OAuthBearer && readers.Token != nil,
		mechanism == gssapi && readers.Ticket != nil:
		return &Watched{mechanism: mechanism, readers: readers}
	}
	return nil
}

// Client reads a message of the client.
func (w *Watched) Client(message []byte) {
	w.messages++
	// After a refused bearer token, a client may send another one. The server accepts only the
	// last.
	if w.messages > 1 && w.mechanism != OAuthBearer {
		return
	}
	w.user = nil
	switch w.mechanism {
	case Plain:
		// The first part is the authorization id, which the client chooses.
		if parts := bytes.Split(message, []byte{0}); len(parts) == 3 {
			w.user = named(string(parts[1]))
		}
	case SCRAM256, SCRAM512:
		w.readSCRAM(string(message))
	case OAuthBearer:
		if _, token, err := readBearer(string(message)); err == nil {
			w.user = w.readers.Token(token)
		}
	case gssapi:
		w.user = w.readers.Ticket(message)
	}
}

// readSCRAM reads a client's first message: a header of two fields, the name and the nonce.
func (w *Watched) readSCRAM(first string) {
	fields := strings.Split(first, ",")
	if len(fields) < 4 {
		return
	}
	escaped, ok := strings.CutPrefix(fields[2], "n=")
	if !ok {
		return
	}
	name := strings.NewReplacer("=2C", ",", "=3D", "=").Replace(escaped)
	if hasTokenAuth(first) {
		w.tokenID = name
	} else {
		w.user = named(name)
	}
}

func named(user string) *Identity {
	if user == "" {
		return nil
	}
	return &Identity{Name: user, HasUnknownGroups: true}
}

// Server reads the server's answer to the latest message, which is not an error. It returns whether
// the server has accepted the login.
func (w *Watched) Server(answer []byte) (accepted bool) {
	switch w.mechanism {
	case Plain, OAuthBearer:
		return len(answer) == 0 // any other answer is a challenge or a refusal
	case SCRAM256, SCRAM512:
		return w.messages > 1 && bytes.HasPrefix(answer, []byte("v="))
	}
	return w.messages > 1 && len(answer) == 0
}

// User returns the user that the server has accepted, or nil if the user is unknown. It may have to
// ask for the owner of a delegation token.
func (w *Watched) User() *Identity {
	if w.tokenID != "" && w.readers.Owner != nil {
		return w.readers.Owner(w.tokenID)
	}
	return w.user
}
