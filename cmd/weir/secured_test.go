//go:build unix

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/testkit/testwait"
	"weir/security"
	"weir/security/connect"
	"weir/security/securitytest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// demands is what a listener requires of its clients.
type demands struct{ password, certificate bool }

// securedBroker is a broker process with an authorizer, whose ports all use TLS. Its super user is admin.
type securedBroker struct {
	demands
	t         *testing.T
	ca        *securitytest.CA
	addresses map[string]string
	logFile   string // of all brokers with this CA
	admin     *visitor
	kafka     *kgo.Client // as admin
	*kadm.Client
}

const (
	anyPassword = "password" // of all users
	plainLogin  = "listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule " +
		`required username="admin" password="password" user_admin="password"`
)

func (d demands) settings(t *testing.T, ca *securitytest.CA) []string {
	all := append(demandsCertificates(t, ca), "ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/", "ssl.endpoint.identification.algorithm=",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin;User:broker",
		"http.listeners=https://127.0.0.1:0", "rest.listeners=https://127.0.0.1:0", "schema.registry.listeners=https://127.0.0.1:0",
		"connection.failed.authentication.delay.ms=0", "logger.audit.level=INFO")
	if !d.password {
		return append(all, "listeners=SSL://127.0.0.1:0", "security.inter.broker.protocol=SSL")
	}
	if d.certificate {
		all = append(all, "listener.name.sasl_ssl.ssl.client.auth=required")
	}
	return append(all, "listeners=SASL_SSL://127.0.0.1:0", "security.inter.broker.protocol=SASL_SSL",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256", "sasl.mechanism.inter.broker.protocol=PLAIN", plainLogin+";",
		"listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;")
}

func startSecuredBroker(t *testing.T, d demands, more ...string) *securedBroker {
	return d.start(t, securitytest.NewCA(t, t.TempDir(), "ca"), more)
}

// join starts broker 2 of the same cluster. Its registry forwards changes to that of broker 1.
func (b *securedBroker) join() *securedBroker {
	return b.start(b.t, b.ca, []string{"node.id=2", "cluster.join=" + b.addresses["bootstrap_servers"],
		"schema.registry.leader.eligibility=false", "reset.enable=false", "control.enable=false"})
}

func (d demands) start(t *testing.T, ca *securitytest.CA, more []string) *securedBroker {
	dir := t.TempDir()
	b := &securedBroker{demands: d, t: t, ca: ca, logFile: filepath.Join(filepath.Dir(ca.File), "log")}
	c := command(t, slices.Concat([]string{"broker", "--ephemeral"}, set(d.settings(t, b.ca)...), set(more...))...)
	log := must(os.OpenFile(b.logFile, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600))
	defer log.Close()
	c.Stdin, _ = pipe(t)
	c.Env, c.Stderr = append(c.Env, "TMPDIR="+dir), log
	out := must(c.StdoutPipe())
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	if err := json.NewDecoder(out).Decode(&b.addresses); err != nil {
		t.Fatalf("%v\n%s", err, b.log())
	}
	b.admin = b.visitor("admin")
	b.kafka = b.client()
	b.Client = kadm.NewClient(b.kafka)
	return b
}

func (b *securedBroker) client(opts ...kgo.Opt) *kgo.Client {
	c := must(kgo.NewClient(append(opts, kgo.SeedBrokers(b.addresses["bootstrap_servers"]), kgo.Dialer(b.admin.dial))...))
	b.t.Cleanup(c.Close)
	return c
}

func (b *securedBroker) log() string { return string(must(os.ReadFile(b.logFile))) }

// allowAll returns the ACLs that let a user do everything from a host.
func allowAll(user, host string) *kadm.ACLBuilder {
	return kadm.NewACLs().Allow("User:" + user).AllowHosts(host).Clusters().Topics("*").Groups("*").
		Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternLiteral)
}

// visitor is a user of both HTTP and Kafka.
type visitor struct {
	t     *testing.T
	name  string
	login *security.Credentials // nil without SASL
	tls   *tls.Config
	http  *http.Transport
}

// visitor returns a user with what the broker demands, or with nothing if name is empty.
func (b *securedBroker) visitor(name string) *visitor {
	v := &visitor{t: b.t, name: name, tls: &tls.Config{ServerName: "localhost", RootCAs: x509.NewCertPool()}}
	v.tls.RootCAs.AppendCertsFromPEM(pemOf(b.t, b.ca.File))
	if name != "" && b.password {
		v.login = &security.Credentials{Mechanism: "PLAIN", User: name, Password: anyPassword}
	}
	if name != "" && b.certificate {
		v.tls.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(b.ca.Issue(b.t, name)))}
	}
	v.http = &http.Transport{TLSClientConfig: v.tls}
	b.t.Cleanup(v.http.CloseIdleConnections)
	return v
}

func (v *visitor) dial(ctx context.Context, network, address string) (net.Conn, error) {
	nc, err := (&tls.Dialer{Config: v.tls}).DialContext(ctx, network, address)
	if err != nil || v.login == nil {
		return nc, err
	}
	return (&connect.Client{Mechanism: v.login}).Secure(ctx, nc, address)
}

// open sends a request with the content type that its service expects. It does not follow redirects.
func (v *visitor) open(method, url, body string) *http.Response {
	q := must(http.NewRequestWithContext(testwait.Context(v.t), method, url, strings.NewReader(body)))
	q.Header.Set("Confluent-Accept-Unknown-Properties", "true") // for the GUIDs of schemas
	switch path := q.URL.Path; {
	case body == "":
	case body[0] != '{':
		q.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	case strings.Contains(body, "value_schema"):
		q.Header.Set("Content-Type", "application/vnd.kafka.avro.v2+json")
	case strings.HasPrefix(path, "/topics") || strings.HasPrefix(path, "/consumers"):
		q.Header.Set("Content-Type", "application/vnd.kafka.json.v2+json")
	default:
		q.Header.Set("Content-Type", "application/json")
	}
	if v.login != nil {
		q.SetBasicAuth(v.name, anyPassword)
	}
	return must(v.http.RoundTrip(q))
}

// do returns the status and the body, or the beginning of a stream of events.
func (v *visitor) do(method, url, body string) (int, string) {
	resp := v.open(method, url, body)
	defer resp.Body.Close()
	if strings.HasPrefix(resp.Header.Get("Content-Type"), "text/event-stream") {
		return resp.StatusCode, ""
	}
	return resp.StatusCode, string(must(io.ReadAll(resp.Body)))
}

func (v *visitor) expect(method, url, body string, status int, want string) string {
	v.t.Helper()
	got, text := v.do(method, url, body)
	if got != status || !strings.Contains(text, want) {
		v.t.Fatalf("%s %s as %q: status %d, want %d with %q: %s", method, url, v.name, got, status, want, text)
	}
	return text
}

// await repeats a GET request until it has the status.
func (v *visitor) await(url string, status int) {
	v.t.Helper()
	testwait.Condition(v.t, url+" is "+http.StatusText(status)+" for "+v.name, func() bool {
		got, _ := v.do("GET", url, "")
		return got == status
	})
}
