package sasl

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/xdg-go/scram"
)

// The numbers of iterations that Kafka allows in a SCRAM credential.
const (
	MinIterations = 4096
	MaxIterations = 16384
)

// Credential is the data that a server stores for a SCRAM password. It does not reveal the
// password, but whoever has it can pretend to be the server.
type Credential struct {
	Salt, StoredKey, ServerKey []byte
	Iterations                 int
}

// String hides the credential.
func (Credential) String() string { return "SCRAM credential" }

// GoString hides the credential.
func (Credential) GoString() string { return "SCRAM credential" }

// Token has the data of a delegation token that a login needs.
type Token struct {
	Credential Credential // the token's HMAC is the password
	Owner      string
	ExpiresMs  int64
}

// SCRAMStore looks up the credentials for one mechanism. Its methods must not block.
type SCRAMStore interface {
	User(name string) (Credential, bool)
	Token(id string) (Token, bool)
}

func hashOf(mechanism string) (scram.HashGeneratorFcn, int) {
	switch mechanism {
	case SCRAM256:
		return scram.SHA256, sha256.Size
	case SCRAM512:
		return scram.SHA512, sha512.Size
	}
	return nil, 0
}

// NewCredential computes the credential for a password. With the smallest number of iterations,
// this takes about a millisecond.
func NewCredential(mechanism, password, salt string, iterations int) (Credential, error) {
	hash, _ := hashOf(mechanism)
	if hash == nil {
		return Credential{}, fmt.Errorf("%q is not a SCRAM mechanism", mechanism)
	}
	client, err := hash.NewClientUnprepped("", password, "")
	if err != nil {
		return Credential{}, err
	}
	c, err := client.GetStoredCredentialsWithError(scram.KeyFactors{Salt: salt, Iters: iterations})
	if err != nil {
		return Credential{}, err
	}
	return Credential{
		Salt:       []byte(salt),
		StoredKey:  c.StoredKey,
		ServerKey:  c.ServerKey,
		Iterations: iterations,
	}, nil
}

// SCRAM is one of the SCRAM mechanisms with its credentials. It is safe for concurrent use.
type SCRAM struct {
	store  SCRAMStore
	nowMs  func() int64
	secret []byte // used to derive the credentials of unknown users
	size   int    // of a hash
	hash   scram.HashGeneratorFcn
}

// NewSCRAM returns a mechanism. nowMs gives the time in Unix milliseconds.
func NewSCRAM(mechanism string, store SCRAMStore, nowMs func() int64) (*SCRAM, error) {
	hash, size := hashOf(mechanism)
	if hash == nil {
		return nil, fmt.Errorf("%q is not a SCRAM mechanism", mechanism)
	}
	s := &SCRAM{store: store, nowMs: nowMs, secret: make([]byte, 32), size: size, hash: hash}
	_, err := rand.Read(s.secret)
	return s, err
}

// Begin starts a login.
func (s *SCRAM) Begin() Exchange { return &scramExchange{mechanism: s} }

type scramExchange struct {
	mechanism        *SCRAM
	conversation     *scram.ServerConversation // nil before the first message
	identity         Identity
	exists           bool // the user or the token exists
	isToken          bool // the name is the id of a delegation token
	hasFewIterations bool // the credential has too few iterations
	finished         bool

	firstMessage, firstAnswer string // the client's first message, and the answer to it
	credential                Credential
}

// Step handles the client's first message, and then its final message (RFC 5802). The library
// checks that the final message has the nonce of this exchange, and compares proofs in constant
// time.
func (e *scramExchange) Step(message []byte) ([]byte, *Identity, error) {
	first := e.conversation == nil
	if first {
		e.isToken = hasTokenAuth(string(message))
		server, err := e.mechanism.hash.NewServer(e.lookUp)
		if err != nil {
			return nil, nil, hiddenRefusal(err.Error())
		}
		e.conversation = server.NewConversation()
	} else if !e.finished && e.repeatsNonce(string(message)) {
		e.finished = true
		answer, ok := e.checkProof(string(message))
		if !ok || !e.exists {
			return nil, nil, hiddenRefusal("SCRAM: invalid credentials")
		}
		who := e.identity
		return answer, &who, nil
	}
	e.finished = !first
	answer, err := e.conversation.Step(string(message))
	switch {
	case e.hasFewIterations:
		return nil, nil, hiddenRefusal("the SCRAM credential has fewer iterations than Kafka allows")
	case err != nil:
		return nil, nil, hiddenRefusal("SCRAM: " + withoutName(err))
	case first && e.conversation.AuthzID() != "" &&
		e.conversation.AuthzID() != e.conversation.Username():
		return nil, nil, publicRefusal("%s", otherAuthzID)
	case first:
		e.firstMessage = string(message)
		e.firstAnswer = answer
		return []byte(answer), nil, nil
	case !e.conversation.Valid() || !e.exists:
		return nil, nil, hiddenRefusal("SCRAM: invalid credentials")
	}
	who := e.identity
	return []byte(answer), &who, nil
}

// withoutName removes text of the client from an error message, so that clients cannot write to the
// broker's log.
func withoutName(err error) string {
	text, _, _ := strings.Cut(err.Error(), "'")
	return strings.TrimSpace(text)
}

// hasTokenAuth reports whether the first message has the extension tokenauth=true. The user name is
// then the id of a delegation token.
func hasTokenAuth(first string) bool {
	fields := strings.Split(first, ",")
	// If the extension is repeated, Kafka takes the last value.
	for _, f := range slices.Backward(fields[min(4, len(fields)):]) {
		if name, value, _ := strings.Cut(f, "="); name == "tokenauth" {
			return strings.EqualFold(value, "true")
		}
	}
	return false
}

// lookUp returns the credential of a user or delegation token. For an unknown name, it returns an
// invented credential that no password matches. The login then fails at the end, as for a wrong
// password, and the client does not learn whether the user exists.
func (e *scramExchange) lookUp(name string) (scram.StoredCredentials, error) {
	if name == "" {
		return scram.StoredCredentials{}, errors.New("the user has no name")
	}
	var c Credential
	if e.isToken {
		var t Token
		t, e.exists = e.mechanism.store.Token(name)
		e.exists = e.exists && t.ExpiresMs > e.mechanism.nowMs()
		c = t.Credential
		e.identity = Identity{Name: t.Owner, ByToken: true, ExpiresMs: t.ExpiresMs}
	} else {
		c, e.exists = e.mechanism.store.User(name)
		e.identity = Identity{Name: name}
	}
	if !e.exists {
		c = e.mechanism.inventCredential(name)
	}
	e.hasFewIterations = c.Iterations < MinIterations
	e.credential = c
	return scram.StoredCredentials{
		KeyFactors: scram.KeyFactors{Salt: string(c.Salt), Iters: c.Iterations},
		StoredKey:  c.StoredKey,
		ServerKey:  c.ServerKey,
	}, nil
}

// inventCredential returns the credential for an unknown user. The same name always gets the same
// credential, and the salt looks like the salts of Kafka's tools.
func (s *SCRAM) inventCredential(name string) Credential {
	derive := func(what string) []byte {
		h := hmac.New(sha512.New, s.secret)
		h.Write([]byte(what + "\x00" + name))
		return h.Sum(nil)
	}
	salt := new(big.Int).SetBytes(derive("salt")[:16]).Text(36)
	return Credential{
		Salt:       []byte(salt),
		StoredKey:  derive("stored key")[:s.size],
		ServerKey:  derive("server key")[:s.size],
		Iterations: MinIterations,
	}
}
