package connect

import (
	"context"
	"maps"
	"slices"
	"strings"

	"weir/security"
	"weir/security/sasl"
	"weir/security/tokens"
)

// Bearer returns a mechanism that logs in with the current token of a source.
func Bearer(from *tokens.Source) security.Mechanism { return bearer{from} }

type bearer struct{ from *tokens.Source }

// Name implements security.Mechanism.
func (bearer) Name() string { return sasl.OAuthBearer }

// Authenticate implements security.Mechanism. The message has the form of RFC 7628.
func (b bearer) Authenticate(ctx context.Context, _ string) (security.Conversation, []byte, error) {
	token, err := b.from.Token(ctx)
	if err != nil {
		return nil, nil, err
	}
	var message strings.Builder
	message.WriteString("n,,\x01auth=Bearer " + token)
	extensions := b.from.Extensions()
	for _, name := range slices.Sorted(maps.Keys(extensions)) {
		message.WriteString("\x01" + name + "=" + extensions[name])
	}
	message.WriteString("\x01\x01")
	return bearerConversation{}, []byte(message.String()), nil
}

// Prepare implements Preparer.
func (b bearer) Prepare(ctx context.Context) error {
	_, err := b.from.Token(ctx)
	return err
}

// Token is the mechanism for a bearer token that somebody else has obtained.
type Token string

// Name implements security.Mechanism.
func (Token) Name() string { return sasl.OAuthBearer }

// Authenticate implements security.Mechanism.
func (t Token) Authenticate(context.Context, string) (security.Conversation, []byte, error) {
	// A separator in the token must invalidate it, and not begin another field.
	return bearerConversation{}, []byte("n,,\x01auth=Bearer " + strings.ReplaceAll(string(t), "\x01", "?") + "\x01\x01"), nil
}

type bearerConversation struct{}

// Challenge implements security.Conversation. A broker that refuses the token says why in its
// answer, and waits for the client to confirm that. Only then it returns the error.
func (bearerConversation) Challenge(answer []byte) (done bool, token []byte, err error) {
	if len(answer) > 0 {
		return false, []byte{1}, nil
	}
	return true, nil, nil
}
