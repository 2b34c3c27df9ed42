package security

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"weir/security/sasl"
)

// Mechanisms lists the supported SASL mechanisms, the strongest first.
var Mechanisms = []string{"SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"}

// ErrCredentials reports a failed authentication. It does not reveal whether the user name, the
// password or the format was wrong.
var ErrCredentials = errors.New("invalid credentials")

// User is a user name with its password.
type User struct{ Name, Password string }

// Users are the users that may authenticate, and the mechanisms that they may use. Users is
// immutable and safe for concurrent use.
type Users struct {
	mechanisms []string
	plain      map[string][sha256.Size]byte // hashes of the passwords
	servers    map[string]*sasl.SCRAM       // by mechanism
}

// NewUsers returns Users with these mechanisms, or with all if none are given. It computes the
// SCRAM credentials, which takes about a millisecond for each user.
func NewUsers(all []User, mechanisms ...string) (*Users, error) {
	u := &Users{
		mechanisms: mechanisms,
		plain:      map[string][sha256.Size]byte{},
		servers:    map[string]*sasl.SCRAM{},
	}
	if len(mechanisms) == 0 {
		u.mechanisms = Mechanisms
	}
	for _, user := range all {
		if user.Name == "" || user.Password == "" || !utf8.ValidString(user.Name) ||
			bytes.IndexByte([]byte(user.Name+user.Password), 0) >= 0 {
			return nil, fmt.Errorf("user %q: set a name and a password, without NUL bytes", user.Name)
		}
		if _, twice := u.plain[user.Name]; twice {
			return nil, fmt.Errorf("user %q is listed twice", user.Name)
		}
		u.plain[user.Name] = sha256.Sum256([]byte(user.Password))
	}
	for _, m := range u.mechanisms {
		if m == "PLAIN" {
			continue
		}
		if !slices.Contains(Mechanisms, m) {
			return nil, fmt.Errorf("invalid SASL mechanism %q: want one of %v", m, Mechanisms)
		}
		stored := credentials{}
		for _, user := range all {
			c, err := sasl.NewCredential(m, user.Password, rand.Text(), sasl.MinIterations)
			if err != nil {
				return nil, fmt.Errorf("user %q: %w", user.Name, err)
			}
			stored[user.Name] = c
		}
		server, err := sasl.NewSCRAM(m, stored, func() int64 { return 0 })
		if err != nil {
			return nil, err
		}
		u.servers[m] = server
	}
	return u, nil
}

// credentials are the SCRAM credentials of the users for one mechanism. It implements
// sasl.SCRAMStore. The proxy has no delegation tokens.
type credentials map[string]sasl.Credential

func (c credentials) User(name string) (sasl.Credential, bool) {
	found, ok := c[name]
	return found, ok
}

func (credentials) Token(string) (t sasl.Token, ok bool) { return t, false }

// Knows reports whether there is a user with this name.
func (u *Users) Knows(name string) bool {
	_, known := u.plain[name]
	return known
}

// Mechanisms returns the mechanisms that clients may use.
func (u *Users) Mechanisms() []string { return u.mechanisms }

// Login is the server's side of a SASL exchange. It is not safe for concurrent use.
type Login struct {
	users *Users
	scram sasl.Exchange // nil for PLAIN
	user  string
}

// Login starts an exchange. It returns nil if the mechanism is not enabled.
func (u *Users) Login(mechanism string) *Login {
	if !slices.Contains(u.mechanisms, mechanism) {
		return nil
	}
	l := &Login{users: u}
	if s := u.servers[mechanism]; s != nil {
		l.scram = s.Begin()
	}
	return l
}

// Step processes a token from the client and returns the response. The only error is
// ErrCredentials, which ends the exchange.
func (l *Login) Step(token []byte) ([]byte, error) {
	if l.scram == nil {
		return nil, l.checkPlain(token)
	}
	answer, who, err := l.scram.Step(token)
	if err != nil {
		return nil, ErrCredentials
	}
	if who != nil {
		l.user = who.Name
	}
	return answer, nil
}

// checkPlain checks a token of RFC 4616: the authorization id, the user name and the password,
// separated by zero bytes.
func (l *Login) checkPlain(token []byte) error {
	parts := bytes.Split(token, []byte{0})
	if len(parts) != 3 || len(parts[0]) > 0 && !bytes.Equal(parts[0], parts[1]) {
		return ErrCredentials
	}
	want, known := l.users.plain[string(parts[1])]
	got := sha256.Sum256(parts[2])
	if subtle.ConstantTimeCompare(want[:], got[:]) != 1 || !known {
		return ErrCredentials
	}
	l.user = string(parts[1])
	return nil
}

// User returns the name of the authenticated user, or "" before that.
func (l *Login) User() string { return l.user }
