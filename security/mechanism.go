package security

import "context"

// Mechanism is a SASL mechanism with the credentials of a client. Credentials implement it for
// PLAIN and SCRAM, and package security/connect has others. The methods are those of franz-go's
// sasl.Mechanism. A Mechanism is safe for concurrent use.
type Mechanism interface {
	// Name is the name that clients send in SaslHandshake.
	Name() string
	// Authenticate begins a login at the broker with this address (host:port), and returns the
	// first token to send. ctx ends requests to other servers, such as the issuer of a bearer
	// token.
	Authenticate(ctx context.Context, address string) (Conversation, []byte, error)
}

// Conversation is the client's side of one login. It is not safe for concurrent use.
type Conversation interface {
	// Challenge takes the broker's answer and returns the next token to send. If done is true, the
	// client expects nothing more from the broker, and the login ends after the returned token, or
	// at once if there is none.
	Challenge(answer []byte) (done bool, token []byte, err error)
}

// RejectionObserver is a Conversation that learns when a broker rejects its credentials, so that the
// next one can have others.
type RejectionObserver interface {
	Rejected()
}

// Name implements Mechanism.
func (c *Credentials) Name() string { return c.Mechanism }

// Authenticate implements Mechanism.
func (c *Credentials) Authenticate(context.Context, string) (Conversation, []byte, error) {
	proof, err := c.Proof()
	if err != nil {
		return nil, nil, err
	}
	first, _, err := proof.Step(nil)
	return proof, first, err
}

// Challenge implements Conversation.
func (p *Proof) Challenge(answer []byte) (done bool, token []byte, err error) {
	token, done, err = p.Step(answer)
	return done, token, err
}
