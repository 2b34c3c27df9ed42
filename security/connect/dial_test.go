package connect_test

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/security"
	"weir/security/connect"
	"weir/security/securitytest"
)

const (
	plain = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	scram = "org.apache.kafka.common.security.scram.ScramLoginModule required "
	user  = `username="admin" password="hush";`
)

// settings are those of a Kafka client.
type settings map[string]string

func (s settings) get(name string) (string, bool) {
	v, ok := s[name]
	return v, ok
}

// with returns a copy of s with more settings: name, value, name, value.
func (s settings) with(more ...string) settings {
	out := settings{}
	for k, v := range s {
		out[k] = v
	}
	for i := 0; i < len(more); i += 2 {
		out[more[i]] = more[i+1]
	}
	return out
}

// secured starts a broker whose logins are valid for a minute, and returns its address and the
// settings of its clients.
func secured(t *testing.T) (address string, client settings) {
	t.Helper()
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	const own = "listener.name.sasl_ssl."
	b := brokertest.Start(t,
		brokertest.Set("listeners", "SASL_SSL://127.0.0.1:0"),
		brokertest.Set("security.inter.broker.protocol", "SASL_SSL"),
		brokertest.Set("ssl.keystore.type", "PEM"), brokertest.Set("ssl.keystore.location", ca.KeyStore(t)),
		brokertest.Set("ssl.truststore.type", "PEM"), brokertest.Set("ssl.truststore.location", ca.File),
		brokertest.Set("ssl.endpoint.identification.algorithm", ""),
		brokertest.Set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256"),
		brokertest.Set("sasl.mechanism.inter.broker.protocol", "PLAIN"),
		brokertest.Set("connections.max.reauth.ms", "60000"),
		brokertest.Set(own+"plain.sasl.jaas.config", plain+`user_admin="hush" `+user),
		brokertest.Set(own+"scram-sha-256.sasl.jaas.config", scram+user),
	)
	return b.Addr(), settings{
		"security.protocol": "SASL_SSL", "ssl.truststore.type": "PEM", "ssl.truststore.location": ca.File,
		"ssl.endpoint.identification.algorithm": "", "sasl.mechanism": "PLAIN", "sasl.jaas.config": plain + user,
	}
}

func TestNew(t *testing.T) {
	address, client := secured(t)
	file := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(file, []byte("KafkaClient { "+plain+user+" };"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KAFKA_OPTS", `-Xmx1G -Djava.security.auth.login.config="`+file+`"`)
	inFile := client.with()
	delete(inFile, "sasl.jaas.config")
	for name, c := range map[string]struct {
		settings settings
		want     string // in the error
	}{
		"PLAIN":                 {client, ""},
		"SCRAM":                 {client.with("sasl.mechanism", "SCRAM-SHA-256", "sasl.jaas.config", scram+user), ""},
		"login file":            {inFile, ""},
		"wrong password":        {client.with("sasl.jaas.config", plain+`username="admin" password="x";`), "Invalid username"},
		"mechanism not enabled": {client.with("sasl.mechanism", "SCRAM-SHA-512"), "[PLAIN SCRAM-SHA-256]"},
		"unknown authority":     {client.with("ssl.truststore.location", securitytest.NewCA(t, t.TempDir(), "x").File), "authority"},
	} {
		dial, err := connect.New(c.settings.get, nil)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		nc, err := dial(t.Context(), "tcp", address)
		if c.want != "" {
			if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hush") {
				t.Errorf("%s: error %v, want %q", name, err, c.want)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		r, err := connect.Requests(nc, "test")(kmsg.NewPtrMetadataRequest())
		if err != nil || len(r.(*kmsg.MetadataResponse).Brokers) != 1 {
			t.Errorf("%s: metadata %+v, error %v", name, r, err)
		}
		limited, ok := nc.(interface{ RenewAt() time.Time })
		if !ok || time.Until(limited.RenewAt()) > time.Minute || time.Until(limited.RenewAt()) < 0 {
			t.Errorf("%s: the login has no end: %T", name, nc)
		}
		nc.Close()
	}
}

// Settings that cannot work are errors before the first connection. They hold no secrets.
func TestNewRefuses(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "")
	sasl := settings{"security.protocol": "sasl_plaintext", "sasl.mechanism": "PLAIN"}
	for want, s := range map[string]settings{
		"security.protocol=TLS":         {"security.protocol": "TLS"},
		"KafkaClient":                   sasl,
		"a user and a password":         sasl.with("sasl.jaas.config", plain+`password="hush";`),
		"login module must":             sasl.with("sasl.jaas.config", `com.example.Hush required password="hush";`),
		`invalid SASL mechanism "NONE"`: sasl.with("sasl.jaas.config", plain+user, "sasl.mechanism", "NONE"),
		"ssl.truststore.location":       {"security.protocol": "SSL", "ssl.truststore.location": "/no/such/file"},
	} {
		_, err := connect.New(s.get, nil)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%v: error %v, want %q", s, err, want)
		}
	}
}

// A broker that accepts connections and does not answer cannot hold a caller longer than its
// context.
func TestSilentBroker(t *testing.T) {
	mine, theirs := net.Pipe()
	defer theirs.Close()
	s := settings{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.jaas.config": plain + user}
	dial, err := connect.New(s.get, func(context.Context, string, string) (net.Conn, error) { return mine, nil })
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := dial(ctx, "tcp", "far:9092"); err == nil {
		t.Error("a login without an answer succeeded")
	}
	if _, err := mine.Write([]byte("x")); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("the connection is still open: %v", err)
	}
}

// endless is a login that never ends.
type endless struct{}

func (endless) Challenge([]byte) (bool, []byte, error) { return false, []byte("more"), nil }

func TestEndlessLogin(t *testing.T) {
	sent := 0
	_, err := connect.Converse(endless{}, []byte("first"), 2, func(q kmsg.Request) (kmsg.Response, error) {
		sent++
		return q.ResponseKind(), nil
	})
	if err == nil || sent > 10 {
		t.Errorf("%d tokens were sent, error %v", sent, err)
	}
}

var _ security.Mechanism = (*security.Credentials)(nil)

type observingConversation struct {
	security.Conversation
	isRejected bool
}

func (c *observingConversation) Rejected() { c.isRejected = true }

// A mechanism learns of a broker's rejection, and takes no failed connection for one.
func TestConversationLearnsOfRejection(t *testing.T) {
	for _, failure := range []error{nil, io.ErrUnexpectedEOF} {
		var c observingConversation
		_, err := connect.Converse(&c, nil, 1, func(kmsg.Request) (kmsg.Response, error) {
			return &kmsg.SASLAuthenticateResponse{ErrorCode: 58}, failure
		})
		if err == nil || c.isRejected != (failure == nil) {
			t.Errorf("after %v: rejected %t, error %v", failure, c.isRejected, err)
		}
	}
}
