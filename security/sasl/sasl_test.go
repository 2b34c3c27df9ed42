package sasl

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/xdg-go/scram"
)

// outcome prints the end of an exchange: the name, or what the client reads.
func outcome(mechanism string, who *Identity, err error) string {
	var r *Refusal
	switch {
	case errors.As(err, &r):
		return "refused: " + r.ClientMessage(mechanism, false)
	case err != nil:
		return "error: " + err.Error()
	case who == nil:
		return "not yet"
	}
	return who.Name
}

// The texts are Kafka's: clients' tests compare them.
func TestPlain(t *testing.T) {
	users := NewPlainUsers(map[string]string{"alice": "secret", "bob": ""})
	for token, want := range map[string]string{
		"\x00alice\x00secret":       "alice",
		"alice\x00alice\x00secret":  "alice",
		"\x00alice\x00wrong":        "refused: Authentication failed: Invalid username or password",
		"\x00nobody\x00secret":      "refused: Authentication failed: Invalid username or password",
		"\x00\x00secret":            "refused: Authentication failed: username not specified",
		"\x00alice\x00":             "refused: Authentication failed: password not specified",
		"\x00bob\x00":               "refused: Authentication failed: password not specified",
		"alice":                     "refused: Invalid SASL/PLAIN response: expected 3 tokens, got 1",
		"a\x00b\x00c\x00d":          "refused: Invalid SASL/PLAIN response: expected 3 tokens, got 4",
		"a\x00b\x00c\x00d\x00e\x00": "refused: Invalid SASL/PLAIN response: expected 3 tokens, got 4",
		"":                          "refused: Invalid SASL/PLAIN response: expected 3 tokens, got 1",
	} {
		_, who, err := users.Begin().Step([]byte(token))
		if got := outcome(Plain, who, err); got != want {
			t.Errorf("%q: %s; want %s", token, got, want)
		}
	}
}

// CVE-2017-12610: a client that proves to be one user must not act as another.
func TestNobodyActsAsAnother(t *testing.T) {
	const want = "refused: Authentication failed: Client requested an authorization id that is different from username"
	_, who, err := NewPlainUsers(map[string]string{"alice": "secret"}).Begin().Step([]byte("admin\x00alice\x00secret"))
	if got := outcome(Plain, who, err); got != want {
		t.Error("PLAIN:", got)
	}
	// The answer does not say whether the user exists.
	for _, name := range []string{"alice", "nobody"} {
		if got, _ := login(t, newStore(t), SCRAM256, name, "secret", "admin", ""); got != want {
			t.Errorf("SCRAM, %s: %s", name, got)
		}
	}
	check := func(string) (*Identity, error) { return &Identity{Name: "alice"}, nil }
	_, who, err = NewOAuthBearer(check).Step([]byte("n,a=admin,\x01auth=Bearer x\x01\x01"))
	if got := outcome(OAuthBearer, who, err); !strings.Contains(got, "different from the token's principal name") {
		t.Error("OAUTHBEARER:", got)
	}
}

// store has the user alice and the token t1 of bob, both with the password "secret".
type store struct{ c Credential }

func newStore(t *testing.T) *store {
	t.Helper()
	c, err := NewCredential(SCRAM256, "secret", "salt", MinIterations)
	if err != nil {
		t.Fatal(err)
	}
	return &store{c}
}

func (s *store) User(name string) (Credential, bool) { return s.c, name == "alice" }
func (s *store) Token(id string) (Token, bool) {
	return Token{Credential: s.c, Owner: "bob", ExpiresMs: 1000}, id == "t1"
}

const testNow = 999

// login runs a whole exchange with the library's client. extension is appended to the first
// message, as Java's client does with tokenauth=true.
func login(t *testing.T, s SCRAMStore, mechanism, name, password, authzID, extension string) (string, *Identity) {
	t.Helper()
	m, err := NewSCRAM(mechanism, s, func() int64 { return testNow })
	if err != nil {
		t.Fatal(err)
	}
	hash, _ := hashOf(mechanism)
	client, err := hash.NewClientUnprepped(name, password, authzID)
	if err != nil {
		t.Fatal(err)
	}
	// The library's client knows no extensions: the nonce carries it, as no check looks into a
	// nonce.
	if extension != "" {
		client.WithNonceGenerator(func() string { return "nonce," + extension })
	}
	talk, e := client.NewConversation(), m.Begin()
	first, err := talk.Step("")
	if err != nil {
		t.Fatal(err)
	}
	answer, who, err := e.Step([]byte(first))
	if err != nil || who != nil {
		return outcome(mechanism, who, err), who
	}
	if extension != "" {
		return finishByHand(t, e, hash, first, string(answer), password)
	}
	final, err := talk.Step(string(answer))
	if err != nil {
		t.Fatal(err)
	}
	answer, who, err = e.Step([]byte(final))
	if err == nil {
		if _, err := talk.Step(string(answer)); err != nil {
			t.Error("the server did not prove itself:", err)
		}
	}
	return outcome(mechanism, who, err), who
}

func TestSCRAM(t *testing.T) {
	s := newStore(t)
	const refused = "refused: Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-256"
	for _, c := range []struct{ name, password, extension, want string }{
		{"alice", "secret", "", "alice"},
		{"alice", "wrong", "", refused},
		{"nobody", "secret", "", refused},
		{"t1", "secret", "", refused}, // a token is not a user
		{"t1", "secret", "tokenauth=true", "bob"},
		{"t1", "wrong", "tokenauth=true", refused},
		{"alice", "secret", "tokenauth=true", refused},
		{"alice", "secret", "other=true", "alice"},
	} {
		got, who := login(t, s, SCRAM256, c.name, c.password, "", c.extension)
		if got != c.want || who != nil && who.ByToken != (c.want == "bob") {
			t.Errorf("%+v: %s, %+v", c, got, who)
		}
		if who != nil && who.ByToken && who.ExpiresMs != 1000 {
			t.Errorf("%+v: the session expires at %d, want 1000 like its token", c, who.ExpiresMs)
		}
	}
	for _, bad := range []string{"", "x", "n,,n=alice", "p=tls-unique,,n=alice,r=1", "n,,n=,r=1", "n,,n=a=b,r=1", "n,,m=x,n=alice,r=1"} {
		m, _ := NewSCRAM(SCRAM256, s, func() int64 { return testNow })
		if _, who, err := m.Begin().Step([]byte(bad)); err == nil || who != nil || strings.Contains(err.Error(), "alice") {
			t.Errorf("%q: %v, %v", bad, who, err)
		}
	}
}

// finishByHand computes the final message of a client that sent an extension.
func finishByHand(t *testing.T, e Exchange, hash scram.HashGeneratorFcn, first, answer, password string) (string, *Identity) {
	t.Helper()
	proof, nonce := clientProof(t, hash, first, answer, password)
	_, who, err := e.Step([]byte("c=biws,r=" + nonce + ",p=" + proof))
	return outcome(SCRAM256, who, err), who
}

func TestExpiredTokenIsRefused(t *testing.T) {
	m, err := NewSCRAM(SCRAM256, newStore(t), func() int64 { return 1000 })
	if err != nil {
		t.Fatal(err)
	}
	e := m.Begin()
	first := "n,,n=t1,r=nonce,tokenauth=true"
	answer, _, err := e.Step([]byte(first))
	if err != nil {
		t.Fatal(err)
	}
	if got, _ := finishByHand(t, e, scram.SHA256, first, string(answer), "secret"); !strings.HasPrefix(got, "refused") {
		t.Error(got)
	}
}

// CVE-2024-56128: the final message must have the nonce of this exchange, so that no proof can be
// used again.
func TestProofForAnotherNonceIsRefused(t *testing.T) {
	m, err := NewSCRAM(SCRAM256, newStore(t), func() int64 { return testNow })
	if err != nil {
		t.Fatal(err)
	}
	first := "n,,n=alice,r=nonce"
	e := m.Begin()
	answer, _, err := e.Step([]byte(first))
	if err != nil {
		t.Fatal(err)
	}
	proof, nonce := clientProof(t, scram.SHA256, first, string(answer), "secret")
	final := fmt.Appendf(nil, "c=biws,r=%s,p=%s", nonce, proof)
	again := m.Begin()
	if _, _, err := again.Step([]byte(first)); err != nil {
		t.Fatal(err)
	}
	if _, who, err := again.Step(final); err == nil || who != nil {
		t.Error("the proof of another exchange is taken")
	}
	if _, who, err := e.Step(final); err != nil || who == nil {
		t.Error("the proof is not taken in its own exchange:", err)
	}
	if _, who, err := e.Step(final); err == nil || who != nil {
		t.Error("a finished exchange goes on")
	}
}

// An unknown user gets a first answer like that of a known one, the same at each attempt.
func TestUnknownUsersLookLikeOthers(t *testing.T) {
	m, err := NewSCRAM(SCRAM256, newStore(t), func() int64 { return testNow })
	if err != nil {
		t.Fatal(err)
	}
	ask := func(name string) string {
		answer, _, err := m.Begin().Step([]byte("n,,n=" + name + ",r=nonce"))
		if err != nil {
			t.Fatal(err)
		}
		_, salt, _ := strings.Cut(string(answer), ",s=")
		return salt
	}
	if a, b := ask("nobody"), ask("nobody"); a != b || !strings.HasSuffix(a, ",i=4096") {
		t.Error(a, b)
	}
	if ask("nobody") == ask("somebody") {
		t.Error("two unknown users have one salt")
	}
}

func TestWeakCredentialIsRefused(t *testing.T) {
	s := newStore(t)
	s.c.Iterations = MinIterations - 1
	if got, _ := login(t, s, SCRAM256, "alice", "secret", "", ""); !strings.HasPrefix(got, "refused") {
		t.Error(got)
	}
}

func TestOAuthBearer(t *testing.T) {
	check := func(token string) (*Identity, error) {
		switch token {
		case "good==":
			return &Identity{Name: "alice", ExpiresMs: 5}, nil
		case "narrow":
			return nil, &TokenError{Status: "insufficient_scope", Scope: `[a"]`}
		}
		return nil, &TokenError{Status: "invalid_token", Reason: "expired"}
	}
	const invalid = "refused: Authentication failed during authentication due to invalid credentials with SASL mechanism OAUTHBEARER"
	for message, want := range map[string]string{
		"n,,\x01auth=Bearer good==\x01\x01":                  "alice",
		"n,a=alice,\x01auth=bearer  good==\x01x=y z\x01\x01": "alice",
		"n,,\x01auth=Basic good==\x01\x01":                   invalid,
		"n,,\x01x=y\x01\x01":                                 invalid,
		"n,,\x01auth=Bearer good==\x01":                      invalid,
		"n,,auth=Bearer good==\x01\x01":                      invalid,
		"y,,\x01auth=Bearer good==\x01\x01":                  invalid,
		"":                                                   invalid,
	} {
		_, who, err := NewOAuthBearer(check).Step([]byte(message))
		if got := outcome(OAuthBearer, who, err); got != want {
			t.Errorf("%q: %s; want %s", message, got, want)
		}
	}
	// The client reads why, confirms that with one byte, and then the login fails (RFC 7628).
	for token, want := range map[string]string{"bad": `{"status":"invalid_token"}`, "narrow": `{"status":"insufficient_scope", "scope":"[a\"]"}`} {
		e := NewOAuthBearer(check)
		answer, who, err := e.Step([]byte("n,,\x01auth=Bearer " + token + "\x01\x01"))
		if string(answer) != want || who != nil || err != nil {
			t.Errorf("%s: %s, %v, %v", token, answer, who, err)
		}
		_, who, err = e.Step([]byte{1})
		if got := outcome(OAuthBearer, who, err); got != "refused: "+want {
			t.Errorf("%s: %s", token, got)
		}
	}
}

// librdkafka before 2.6.0 repeats its own nonce. That is accepted, once and with the right
// password.
func TestRepeatedClientNonce(t *testing.T) {
	m, err := NewSCRAM(SCRAM256, newStore(t), func() int64 { return testNow })
	if err != nil {
		t.Fatal(err)
	}
	const first = "n,,n=alice,r=mine"
	for password, ok := range map[string]bool{"secret": true, "wrong": false} {
		e := m.Begin()
		answer, _, err := e.Step([]byte(first))
		if err != nil {
			t.Fatal(err)
		}
		proof := proofWith(t, scram.SHA256, first, string(answer), password, "mine")
		for i := range 2 {
			if _, who, err := e.Step([]byte(proof)); (err == nil && who != nil) != (ok && i == 0) {
				t.Errorf("%s, attempt %d: %v, %v", password, i, who, err)
			}
		}
	}
}
