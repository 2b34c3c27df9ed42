package kubernetes

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// awkward has what YAML, the kubelet, bash, JAAS and properties files would each interpret.
const awkward = `a b,c;"d" 'e' \n \\ $$ $(POD_NAME) ${HOME} ` + "`f`" + ` #=[ü]: &\`

// newCertificate returns a self-signed certificate as a pool and as PEM, and its key.
func newCertificate(t testing.TB, names ...string) (pool *x509.CertPool, certificate, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{DNSNames: names, NotAfter: time.Now().AddDate(1, 0, 0), IsCA: true, BasicConstraintsValid: true}
	template.Subject.CommonName = "test"
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalECPrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	certificate = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	pool = x509.NewCertPool()
	pool.AppendCertsFromPEM([]byte(certificate))
	return pool, certificate, string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: keyDER}))
}

// podNames are the names that docs/reference/helm.md requires in a certificate.
var podNames = []string{"events-weir", "*.events-weir-headless.shop.svc", "*.events-weir-headless.shop.svc.cluster.local"}

// withTLS makes a client use TLS.
func (c *cluster) withTLS(config *tls.Config) kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := c.dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		own := config.Clone()
		own.ServerName, _, _ = strings.Cut(address, ":")
		return tls.Client(conn, own), nil
	})
}

// runJob runs the job's pod, again after a failure as Kubernetes does.
func (c *cluster) runJob(p *pod) {
	c.t.Helper()
	for range 3 {
		if c.awaitExit(p) == 0 {
			return
		}
		p = c.run(c.job.Name, c.job.Spec.Template.Spec)
	}
	c.t.Fatal("the job has failed")
}

// TestSecuredCluster installs three brokers with TLS, SASL, racks, configs and topics.
func TestSecuredCluster(t *testing.T) {
	const username = `o'admin$$ "1"`
	quoted := strconv.Quote(awkward)
	c := newCluster(t, render(t, `
replicaCount: 3
racks: [one, `+quoted+`]
tls: {enabled: true, existingSecret: certificate}
sasl: {enabled: true, existingSecret: passwords, passwordKey: first, username: `+strconv.Quote(username)+`}
config: {log.retention.ms: 604800001, sasl.kerberos.service.name: `+quoted+`}
topics:
  - {name: orders, partitions: 4, replicas: 3, config: {retention.ms: 604800002, cleanup.policy: "delete", min.cleanable.dirty.ratio: 0.25}}
  - {name: "-1e3", replicas: 2, config: {cleanup.policy: "compact,delete", leader.replication.throttled.replicas: "*"}}
`))
	pool, certificate, key := newCertificate(t, podNames...)
	c.secrets = map[string]map[string]string{
		"certificate": {"ca.crt": certificate, "tls.crt": certificate, "tls.key": strings.TrimSpace(key)},
		"passwords":   {"first": awkward + "\n"},
	}
	job := c.run(c.job.Name, c.job.Spec.Template.Spec) // it starts before the brokers
	c.start(0, 1, 2)
	c.runJob(job)
	c.runJob(c.run(c.job.Name, c.job.Spec.Template.Spec)) // the topics exist

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	encrypted := c.withTLS(&tls.Config{RootCAs: pool})
	opts := []kgo.Opt{encrypted, kgo.SASL(scram.Auth{User: username, Pass: awkward}.AsSha512Mechanism())}
	m := c.awaitMetadata(func(m kadm.Metadata) bool {
		orders := m.Topics["orders"].Partitions
		return len(m.Brokers) == 3 && len(orders) == 4 && len(orders[0].Replicas) == 3 && m.Topics.Has("-1e3")
	}, opts...)
	for ordinal, want := range []string{"one", awkward, "one"} {
		if got := c.brokerOf(m, ordinal).Rack; got == nil || *got != want {
			t.Errorf("pod %d is not in rack %q: %s", ordinal, want, c.exec(0, "weir", "brokers"))
		}
	}
	client := c.newClient(t, opts...)
	topics, err := kadm.NewClient(client).DescribeTopicConfigs(ctx, "orders", "-1e3")
	if err != nil {
		t.Fatal(err)
	}
	brokers, err := kadm.NewClient(client).DescribeBrokerConfigs(ctx, 1)
	if err != nil {
		t.Fatal(err)
	}
	configs := map[string]string{}
	for _, resource := range append(topics, brokers...) {
		for _, config := range resource.Configs {
			configs[resource.Name+" "+config.Key] = config.MaybeValue()
		}
	}
	for key, want := range map[string]string{
		"orders retention.ms": "604800002", "orders min.cleanable.dirty.ratio": "0.25",
		"-1e3 retention.ms": "604800001", "-1e3 cleanup.policy": "compact,delete", "-1e3 leader.replication.throttled.replicas": "*",
		"1 sasl.kerberos.service.name": awkward,
	} {
		if configs[key] != want {
			t.Errorf("%s is %q, want %q", key, configs[key], want)
		}
	}
	for name, wrong := range map[string][]kgo.Opt{
		"no TLS":         {opts[1]},
		"no password":    {encrypted},
		"wrong password": {encrypted, kgo.SASL(scram.Auth{User: username, Pass: "a"}.AsSha512Mechanism())},
	} {
		if c.newClient(t, wrong...).Ping(ctx) == nil {
			t.Errorf("a client with %s gets metadata", name)
		}
	}

	w := startWriter(ctx, client)
	w.awaitRecords(t, 200)
	written := w.stop(t)
	c.exec(0, "weir", "users", "add", "alice", "--password=secret")
	c.stopPod(0)
	c.deleteVolumes(0)
	c.start(0)
	c.awaitMetadata(func(now kadm.Metadata) bool { return now.Cluster == m.Cluster && len(now.Brokers) == 3 }, opts...)
	c.checkRecords(ctx, t, written, encrypted, kgo.SASL(scram.Auth{User: "alice", Pass: "secret"}.AsSha256Mechanism()))
}

// TestRenewedCertificate runs one broker that requires client certificates, and renews its own.
func TestRenewedCertificate(t *testing.T) {
	c := newCluster(t, render(t, `
tls: {enabled: true, existingSecret: certificate, combinedKey: tls-combined.pem}
config: {ssl.client.auth: required}
topics: [{name: orders}]`))
	_, certificate, key := newCertificate(t, podNames...)
	c.secrets = map[string]map[string]string{"certificate": {"ca.crt": certificate, "tls-combined.pem": key + certificate}}
	c.start(0)
	c.runJob(c.run(c.job.Name, c.job.Spec.Template.Spec))

	own, err := tls.X509KeyPair([]byte(certificate), []byte(key))
	if err != nil {
		t.Fatal(err)
	}
	pool, certificate, key := newCertificate(t, podNames...)
	c.writeFile(filepath.Join(c.pods[0].name, "tls", "tls-combined.pem"), key+certificate)
	c.awaitMetadata(func(m kadm.Metadata) bool { return m.Topics.Has("orders") },
		c.withTLS(&tls.Config{RootCAs: pool, Certificates: []tls.Certificate{own}}))
}

// TestRackLabel also checks that a pod does not start without its rack or its password.
func TestRackLabel(t *testing.T) {
	c := newCluster(t, render(t, "{rackLabel: topology.kubernetes.io/zone, sasl: {enabled: true, existingSecret: passwords}}"))
	checkFailure := func(want string) {
		t.Helper()
		c.startPod(0)
		if code := c.awaitExit(c.pods[0]); code == 0 || !strings.Contains(c.logTail(c.pods[0]), want) {
			t.Fatalf("exit code %d, want a failure with %q", code, want)
		}
	}
	checkFailure("has no label topology.kubernetes.io/zone")
	c.podLabels = map[string]string{"topology.kubernetes.io/zone": "west-1"}
	checkFailure("is empty")
	c.secrets = map[string]map[string]string{"passwords": {"password": "two\nlines"}}
	c.start(0)
	c.awaitMetadata(func(m kadm.Metadata) bool {
		return len(m.Brokers) == 1 && m.Brokers[0].Rack != nil && *m.Brokers[0].Rack == "west-1"
	}, kgo.SASL(scram.Auth{User: "admin", Pass: "two\nlines"}.AsSha512Mechanism()))
}
