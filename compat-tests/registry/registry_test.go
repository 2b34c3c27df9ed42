package registry

import (
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) { compat.Main(m) }

var formats = []string{"avro", "json", "protobuf"}

// cluster is a broker with a schema registry.
type cluster struct {
	broker *compat.Broker
	url    string
	checks bool // the topics accept only records with a registered schema

	// A secured registry has these:
	files *compat.Certificates
	token string
}

// eachRegistry runs a test with each kind of registry. The test must register the subject avro-value.
func eachRegistry(t *testing.T, run func(t *testing.T, c cluster)) {
	t.Run("of a broker", func(t *testing.T) {
		b := compat.Start(t, "schema.registry.listeners=127.0.0.1:0")
		c := cluster{broker: b, url: registryOf(t, b), checks: true}
		run(t, c)
	})
	t.Run("with a token and a private CA", func(t *testing.T) {
		c := startSecured(t)
		run(t, c)
		if !regexp.MustCompile(`administrative change.*principal=User:orders-app .*avro-value`).MatchString(c.broker.Log()) {
			t.Error("the audit trail does not attribute the schemas to the token's user")
		}
	})
	t.Run("process", func(t *testing.T) {
		b := compat.Start(t)
		c := cluster{broker: b, url: compat.StartRegistry(t, b).URL}
		run(t, c)
	})
}

func startSecured(t *testing.T) cluster {
	issuer := compat.NewIssuer(t)
	b := compat.StartSecured(t, append(issuer.Settings(), "schema.registry.listeners=https://127.0.0.1:0")...)
	return cluster{b.Broker, registryOf(t, b.Broker), true, b.Files, issuer.Token(t, "orders-app", time.Now().Add(time.Hour))}
}

func (c cluster) registryClient(t *testing.T) *sr.Client {
	opts := []sr.ClientOpt{sr.URLs(c.url)}
	if c.token != "" {
		opts = append(opts, sr.BearerToken(c.token), sr.DialTLSConfig(c.files.Config(t, "")))
	}
	registry, err := sr.NewClient(opts...)
	if err != nil {
		t.Fatal(err)
	}
	return registry
}

// registryOf returns the URL of a broker's own registry.
func registryOf(t *testing.T, b *compat.Broker) string {
	t.Helper()
	if b.IsKafka() {
		t.Skip("Apache Kafka has no schema registry")
	}
	address := regexp.MustCompile(`the schema registry is listening" address=(\S+)`).FindStringSubmatch(b.Log())
	if address == nil {
		t.Fatal("the log does not name the address of the registry")
	}
	return address[1]
}
