package compat

import (
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// rawClient sends frames to a listener, and reads one for each.
type rawClient struct {
	t  *testing.T
	nc net.Conn
}

func dialRaw(t *testing.T, addr string) *rawClient {
	t.Helper()
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(20 * time.Second))
	return &rawClient{t, nc}
}

// send returns the answer without its length, nil if the connection was closed.
func (c *rawClient) send(frame []byte) []byte {
	c.t.Helper()
	if _, err := c.nc.Write(frame); err != nil {
		return nil
	}
	var size [4]byte
	if _, err := io.ReadFull(c.nc, size[:]); err != nil {
		return nil
	}
	answer := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(c.nc, answer); err != nil {
		c.t.Fatal(err)
	}
	return answer
}

func (c *rawClient) ask(q kmsg.Request, version int16) []byte {
	q.SetVersion(version)
	return c.send(kmsg.NewRequestFormatter().AppendRequest(nil, q, 7))
}

func handshake(mechanism string) kmsg.Request {
	q := kmsg.NewPtrSASLHandshakeRequest()
	q.Mechanism = mechanism
	return q
}

// Clients that begin wrongly are disconnected, and the log says what their operator has to do.
func TestSecuredBadInput(t *testing.T) {
	long(t)
	b := StartSecured(t)
	token := []byte("\x00" + SecuredUser + "\x00" + SecuredPassword)
	t.Run("tokens without requests", func(t *testing.T) {
		c := dialRaw(t, b.SASL)
		if r := c.ask(handshake("PLAIN"), 0); len(r) < 6 || r[4] != 0 || r[5] != 0 {
			t.Fatalf("handshake: %x", r)
		}
		if r := c.send(append(binary.BigEndian.AppendUint32(nil, uint32(len(token))), token...)); r == nil || len(r) != 0 {
			t.Fatalf("token: %x", r)
		}
		if r := c.ask(kmsg.NewPtrMetadataRequest(), 1); len(r) < 10 {
			t.Errorf("metadata: %x", r)
		}
	})
	t.Run("a request before the login", func(t *testing.T) {
		if r := dialRaw(t, b.SASL).ask(kmsg.NewPtrMetadataRequest(), 1); r != nil {
			t.Errorf("%x", r)
		}
	})
	t.Run("a token before the handshake", func(t *testing.T) {
		if r := dialRaw(t, b.SASL).ask(kmsg.NewPtrSASLAuthenticateRequest(), 1); r != nil {
			t.Errorf("%x", r)
		}
	})
	t.Run("a second handshake", func(t *testing.T) {
		c := dialRaw(t, b.SASL)
		c.ask(handshake("PLAIN"), 1)
		if r := c.ask(handshake("PLAIN"), 1); len(r) < 6 || r[5] != 34 {
			t.Errorf("%x, want ILLEGAL_SASL_STATE", r)
		}
	})
	t.Run("an unknown mechanism", func(t *testing.T) {
		if r := dialRaw(t, b.SASL).ask(handshake("GSSAPI"), 1); len(r) < 6 || r[5] != 33 {
			t.Errorf("%x, want UNSUPPORTED_SASL_MECHANISM", r)
		}
	})
	t.Run("a large frame before the login", func(t *testing.T) {
		if r := dialRaw(t, b.SASL).send([]byte{0, 16, 0, 0, 0, 18, 0, 0}); r != nil {
			t.Errorf("%x", r)
		}
	})
	t.Run("no TLS", func(t *testing.T) {
		if r := dialRaw(t, b.TLS).ask(kmsg.NewPtrApiVersionsRequest(), 0); r != nil {
			t.Errorf("%x", r)
		}
	})
	t.Run("an expired certificate", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "old.pem")
		b.Files.Issue(t, file, "old", time.Now().Add(-time.Hour))
		nc, err := tls.Dial("tcp", b.Mutual, b.Files.Config(t, file))
		if err == nil {
			_, err = nc.Read(make([]byte, 1))
			nc.Close()
		}
		if err == nil {
			t.Error("it is accepted")
		}
	})
	if err := roundTrip(t, b.SASL, kgo.SASL(mechanism("PLAIN", SecuredPassword))); err != nil {
		t.Errorf("a good client: %v", err)
	}
	for _, want := range []string{
		"the client sent Metadata before authenticating", "unexpected SaslAuthenticate request", "unexpected SaslHandshake request", "requested SASL mechanism",
		"sasl.server.max.receive.size", "does not use TLS", "client certificate",
	} {
		if !strings.Contains(b.Log(), want) {
			t.Errorf("the log lacks %q", want)
		}
	}
}

// A client logs in again on its connection before connections.max.reauth.ms has passed (KIP-368).
func TestLoginAgain(t *testing.T) {
	long(t)
	b := StartSecured(t, "connections.max.reauth.ms=3000")
	client, err := kgo.NewClient(kgo.SeedBrokers(b.SASL), kgo.RequestRetries(0), kgo.SASL(mechanism("SCRAM-SHA-256", SecuredPassword)))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for end := time.Now().Add(7 * time.Second); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		if _, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client); err != nil {
			t.Fatal(err)
		}
	}
}

// A changed key store is used for new connections, and old ones go on.
func TestCertificateChanges(t *testing.T) {
	long(t)
	b := StartSecured(t)
	serial := func(nc *tls.Conn) string { return nc.ConnectionState().PeerCertificates[0].SerialNumber.String() }
	dial := func() *tls.Conn {
		nc, err := tls.Dial("tcp", b.TLS, b.Files.Config(t, ""))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { nc.Close() })
		return nc
	}
	old := dial()
	b.Files.Issue(t, b.Files.Server, "localhost", time.Now().Add(time.Hour))
	if serial(dial()) == serial(old) {
		t.Error("the old certificate is still shown")
	}
	if r := (&rawClient{t, old}).ask(kmsg.NewPtrApiVersionsRequest(), 0); r == nil {
		t.Error("the old connection was closed")
	}
}
