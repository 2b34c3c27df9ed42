package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// A connection without SASL answers both requests as Kafka does after a login.
func TestSaslWithoutLogin(t *testing.T) {
	c := &Call{Session: &Session{}}
	resp, err := saslHandshake(nil, c, kmsg.NewPtrSASLHandshakeRequest())
	if err != nil || resp.(*kmsg.SASLHandshakeResponse).ErrorCode != int16(protocol.IllegalSaslState) {
		t.Errorf("SaslHandshake: got %+v (error: %v), want ILLEGAL_SASL_STATE", resp, err)
	}
	resp, err = saslAuthenticate(nil, c, kmsg.NewPtrSASLAuthenticateRequest())
	if err != nil || resp.(*kmsg.SASLAuthenticateResponse).ErrorCode != int16(protocol.IllegalSaslState) {
		t.Errorf("SaslAuthenticate: got %+v (error: %v), want ILLEGAL_SASL_STATE", resp, err)
	}
}
