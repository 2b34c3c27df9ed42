package sasl

import "fmt"

// The mechanisms, by the names that clients send.
const (
	Plain       = "PLAIN"
	SCRAM256    = "SCRAM-SHA-256"
	SCRAM512    = "SCRAM-SHA-512"
	OAuthBearer = "OAUTHBEARER"
)

// Exchange is one login of one client. It is not safe for concurrent use.
type Exchange interface {
	// Step takes a token of the client and returns the answer. After the last token, it also
	// returns the identity of the client. An error ends the exchange.
	Step(token []byte) (answer []byte, who *Identity, err error)
}

// Identity is the user that a client has authenticated as.
type Identity struct {
	Name      string
	LoginName string // the name that the client sent with PLAIN
	ByToken   bool   // the client used a delegation token, and may not create further tokens
	ExpiresMs int64  // when the credential expires, in Unix milliseconds; 0 for never
	// The groups of the user that the credential names. Only the rules of the proxy use them.
	Groups []string
	// HasUnknownGroups is true if the credential does not say to which groups the user belongs.
	HasUnknownGroups bool
	// PossibleGroups are the parts of a text that is either one group or a list of groups.
	PossibleGroups []string
}

// Refusal is the reason why a login failed.
type Refusal struct {
	// Public is the message for the client. If it is empty, the client only learns that its
	// credentials are invalid, and not, for example, whether the user exists.
	Public string
	// Reason is for the log of the broker. It contains no secrets.
	Reason string
}

// Error returns the reason.
func (r *Refusal) Error() string {
	if r.Reason == "" {
		return r.Public
	}
	return r.Reason
}

// ClientMessage returns Kafka's error message for the SaslAuthenticate response.
func (r *Refusal) ClientMessage(mechanism string, again bool) string {
	during := "authentication"
	if again {
		during = "re-authentication"
	}
	if r.Public == "" {
		return fmt.Sprintf("Authentication failed during %s due to invalid credentials with SASL "+
			"mechanism %s", during, mechanism)
	}
	return r.Public
}

func publicRefusal(format string, args ...any) error {
	return &Refusal{Public: fmt.Sprintf(format, args...)}
}
func hiddenRefusal(reason string) error { return &Refusal{Reason: reason} }

const otherAuthzID = "Authentication failed: Client requested an authorization id that is " +
	"different from username"
