package login

import (
	"context"
	"crypto/ecdh"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"strings"
	"sync"

	"weir/protocol"
	"weir/security"
	"weir/security/sasl"
)

// processMechanism is the SASL mechanism with which a running node proves that it is a process that
// the cluster knows. The node uses it when another node refuses its password, because the password
// was changed while the node was running.
//
// Each process has a key, and its incarnation id is a hash of the public key. The incarnation ids
// of all brokers are in the metadata. So no password is needed, and whoever knows the old password
// cannot log in with it.
//
// Both ends derive a common secret from their keys (X25519). The client sends its public key, a
// nonce and the name of its user. The server responds with its public key, a nonce and its proof.
// Then the client sends its own proof.
const processMechanism = "WEIR-PROCESS"

// process is the key of this process.
type process struct {
	key     *ecdh.PrivateKey
	id      protocol.UUID
	isKnown func(protocol.UUID) bool // reports whether a process belongs to the cluster

	mu sync.Mutex
	// met has the processes of nodes that may be missing in the metadata, because they are no
	// brokers. The keys are node ids.
	met map[int32]protocol.UUID
}

func newProcess(isKnown func(protocol.UUID) bool) (*process, error) {
	for {
		key, err := ecdh.X25519().GenerateKey(rand.Reader)
		if err != nil {
			return nil, err
		}
		p := &process{key: key, id: processID(key.PublicKey().Bytes()), isKnown: isKnown}
		// Other ids of Weir do not begin with a hyphen either.
		if !strings.HasPrefix(p.id.String(), "-") {
			return p, nil
		}
	}
}

// processID returns the incarnation id of the process with a public key. It has the form of a
// random UUID.
func processID(public []byte) protocol.UUID {
	sum := sha256.Sum256(append([]byte("process of a node: "), public...))
	id := protocol.UUID(sum[:16])
	id[6] = id[6]&0x0f | 0x40 // version 4
	id[8] = id[8]&0x3f | 0x80 // variant 2
	return id
}

// The sizes of the parts of a message.
const (
	publicSize = 32
	nonceSize  = 32
	helloSize  = publicSize + nonceSize
)

// hello returns the public key of this process and a new nonce.
func (p *process) hello() []byte {
	b := append(make([]byte, 0, helloSize+sha256.Size), p.key.PublicKey().Bytes()...)
	b = b[:helloSize]
	rand.Read(b[publicSize:])
	return b
}

var errStranger = errors.New("the peer is not a process of this cluster")

// secret returns the common secret with the process that has sent a message, if the cluster knows
// that process.
func (p *process) secret(message []byte) ([]byte, error) {
	if len(message) < helloSize || !p.isKnown(processID(message[:publicSize])) {
		return nil, errStranger
	}
	other, err := ecdh.X25519().NewPublicKey(message[:publicSize])
	if err != nil {
		return nil, err
	}
	return p.key.ECDH(other)
}

// processProof proves that one side of a login has the common secret.
func processProof(secret []byte, side string, first, answer []byte) []byte {
	m := hmac.New(sha256.New, secret)
	for _, part := range [][]byte{[]byte(side), first, answer} {
		sum := sha256.Sum256(part)
		m.Write(sum[:])
	}
	return m.Sum(nil)
}

// asUser returns the mechanism with which this process logs in.
func (p *process) asUser(user string) security.Mechanism { return &processClient{p, user} }

// processClient implements security.Mechanism.
type processClient struct {
	process *process
	user    string
}

// Name implements security.Mechanism.
func (*processClient) Name() string { return processMechanism }

// Authenticate implements security.Mechanism.
func (c *processClient) Authenticate(
	context.Context, string,
) (security.Conversation, []byte, error) {
	first := append(c.process.hello(), c.user...)
	return &processConversation{c.process, first}, first, nil
}

type processConversation struct {
	process *process
	first   []byte
}

// Challenge implements security.Conversation.
func (c *processConversation) Challenge(answer []byte) (done bool, token []byte, err error) {
	secret, err := c.process.secret(answer)
	if err != nil {
		return false, nil, err
	}
	hello := answer[:helloSize]
	if !hmac.Equal(answer[helloSize:], processProof(secret, "server", c.first, hello)) {
		return false, nil, errStranger
	}
	return true, processProof(secret, "client", c.first, hello), nil
}

// processExchange is the server's side of a login.
type processExchange struct {
	process *process
	user    string
	want    []byte // the proof of the client; nil before its first message
}

// Step implements sasl.Exchange. The client may name any user: a node also tells the controller
// from which user a request comes.
func (e *processExchange) Step(token []byte) ([]byte, *sasl.Identity, error) {
	if e.want != nil {
		if !hmac.Equal(token, e.want) {
			return nil, nil, &sasl.Refusal{Reason: errStranger.Error()}
		}
		return []byte{}, &sasl.Identity{Name: e.user}, nil
	}
	secret, err := e.process.secret(token)
	if err != nil {
		return nil, nil, &sasl.Refusal{Reason: err.Error()}
	}
	if e.user = string(token[helloSize:]); e.user == "" {
		return nil, nil, &sasl.Refusal{Reason: "the node sent no username"}
	}
	hello := e.process.hello()
	e.want = processProof(secret, "client", token, hello)
	return append(hello, processProof(secret, "server", token, hello)...), nil, nil
}
