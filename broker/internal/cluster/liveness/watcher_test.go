package liveness

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"syscall"
	"testing"

	"weir/membership/stream"
	"weir/protocol"
	"weir/security"
	"weir/security/connect"
	"weir/security/securitytest"
)

// Each of the remaining voters has its own turn, in the order of the ids.
func TestTurnOf(t *testing.T) {
	left := []int32{2, 5, 7, 9}
	for n := 2; n <= len(left); n++ {
		turns := map[int]bool{}
		for _, me := range left[:n] {
			turn := turnOf(left[:n], me)
			if turn < 0 || turn >= n || turns[turn] || me != left[turn] {
				t.Errorf("of %v, %d has turn %d", left[:n], me, turn)
			}
			turns[turn] = true
		}
	}
	for _, none := range [][]int32{{2}, {5, 7}} { // no other voter, and no vote
		if turn := turnOf(none, 2); turn >= 0 {
			t.Errorf("%v: turn %d", none, turn)
		}
	}
}

// A node that refuses the login of another one is alive, so its broker must not be fenced.
func TestRefusalsProveLife(t *testing.T) {
	for _, err := range []error{
		&connect.RefusedError{Code: protocol.SaslAuthenticationFailed},
		&connect.MechanismError{Code: protocol.UnsupportedSaslMechanism},
		&stream.Denied{Reason: "no permission"},
		&tls.CertificateVerificationError{Err: errors.New("expired")},
	} {
		if !ProvesLife(fmt.Errorf("login: %w", err)) {
			t.Errorf("%v: the node counts as ended", err)
		}
	}
	for _, err := range []error{io.EOF, syscall.ECONNREFUSED, &stream.Refused{Reason: "another cluster"}} {
		if ProvesLife(fmt.Errorf("login: %w", err)) {
			t.Errorf("%v: the node counts as alive", err)
		}
	}
}

// The errors come from real handshakes, at both of their ends.
func TestRejectedCertificateProvesLife(t *testing.T) {
	ca, other := securitytest.NewCA(t, t.TempDir(), "ca"), securitytest.NewCA(t, t.TempDir(), "other")
	ssl := func(keys, trusted *securitytest.CA) *security.SSL {
		s, err := security.OptionsSSL(map[string]string{
			"ssl.keystore.type": "PEM", "ssl.keystore.location": keys.KeyStore(t), "ssl.client.auth": "required",
			"ssl.truststore.type": "PEM", "ssl.truststore.location": trusted.File,
		})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	server, err := ssl(ca, ca).Server()
	if err != nil {
		t.Fatal(err)
	}
	for name, config := range map[string]*tls.Config{
		"unknown server": ssl(ca, other).Client("localhost"),
		"another host":   ssl(ca, ca).Client("example.com"),
		"unknown client": ssl(other, ca).Client("localhost"),
	} {
		l, err := tls.Listen("tcp", "127.0.0.1:0", server)
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			if conn, err := l.Accept(); err == nil {
				defer conn.Close()
				_ = conn.(*tls.Conn).Handshake() // the client gets the error
			}
		}()
		conn, err := tls.Dial("tcp", l.Addr().String(), config)
		if err == nil {
			_, err = conn.Read(make([]byte, 1))
			conn.Close()
		}
		l.Close()
		if !ProvesLife(err) {
			t.Errorf("%s: after %v, the node counts as ended", name, err)
		}
	}
	if !ProvesLife(x509.CertificateInvalidError{Reason: x509.Expired}) {
		t.Error("a node with an expired certificate counts as ended")
	}
}
