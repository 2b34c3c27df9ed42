package compat

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Secured is a broker with a listener for each security protocol.
type Secured struct {
	*Broker        // its Addr is that of the PLAINTEXT listener
	TLS     string // host:port of a listener with SSL
	Mutual  string // and with ssl.client.auth=required
	SASL    string // with SASL_PLAINTEXT
	SASLTLS string // with SASL_SSL
	Files   *Certificates
}

// The user of Secured's SASL listeners, for all mechanisms.
const (
	SecuredUser     = "admin"
	SecuredPassword = "admin-secret"
)

// Mechanisms are those that Secured's SASL listeners have.
var Mechanisms = []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"}

// StartSecured runs a broker like Start. Clients never connect through a proxy.
func StartSecured(t testing.TB, settings ...string) *Secured {
	t.Helper()
	var logins []string
	for _, listener := range []string{"sasl", "sasltls"} {
		for _, m := range Mechanisms {
			logins = append(logins, "listener.name."+listener+"."+strings.ToLower(m)+
				".sasl.jaas.config="+serverLogin(m))
		}
	}
	return startSecured(t, append(logins, settings...))
}

// StartWithLoginFile is like StartSecured, but the users are in a login configuration file. Its
// SASL listeners have the mechanisms PLAIN and SCRAM-SHA-256.
func StartWithLoginFile(t testing.TB, file string) *Secured {
	t.Helper()
	return startSecured(t, []string{"KAFKA_OPTS=-Xshare:auto -Djava.security.auth.login.config=" +
		file, "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256"})
}

func startSecured(t testing.TB, settings []string) *Secured {
	t.Helper()
	if os.Getenv(envExternal) != "" {
		t.Skip("the test needs its own broker, but " + envExternal + " is set")
	}
	ports, err := freePorts(6)
	if err != nil {
		t.Fatal(err)
	}
	address := func(i int) string { return "127.0.0.1:" + ports[i] }
	s := &Secured{
		TLS:     address(1),
		Mutual:  address(2),
		SASL:    address(3),
		SASLTLS: address(4),
		Files:   NewCertificates(t, t.TempDir()),
	}
	listeners := "PLAINTEXT://" + address(0) + ",TLS://" + s.TLS + ",MUTUAL://" + s.Mutual +
		",SASL://" + s.SASL + ",SASLTLS://" + s.SASLTLS
	protocols := "PLAINTEXT:PLAINTEXT,TLS:SSL,MUTUAL:SSL,SASL:SASL_PLAINTEXT,SASLTLS:SASL_SSL"
	all := []string{
		"listeners=" + listeners, "listener.security.protocol.map=" + protocols,
		"inter.broker.listener.name=PLAINTEXT",
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + s.Files.Server,
		"ssl.truststore.type=PEM", "ssl.truststore.location=" + s.Files.CA,
		"listener.name.mutual.ssl.client.auth=required",
		"ssl.principal.mapping.rules=RULE:^CN=([^,]*).*$/$1/,DEFAULT",
		"sasl.enabled.mechanisms=" + strings.Join(Mechanisms, ","),
	}
	s.Broker = &Broker{Addr: address(0), control: ports[5], dir: t.TempDir(), hasOtherAddress: true}
	if version := os.Getenv(envKafka); version != "" {
		s.kind = apacheKafka
		all = append([]string{version}, all...)
		all = append(all, "advertised.listeners="+listeners,
			"listeners="+listeners+",CONTROLLER://127.0.0.1:"+s.control,
			"listener.security.protocol.map="+protocols+",CONTROLLER:PLAINTEXT")
	}
	s.settings = append(all, settings...)
	if err := s.run(); err != nil {
		t.Fatal(err)
	}
	s.stopAtEndOf(t)
	if s.IsKafka() {
		s.AddSCRAM(t, SecuredUser, SecuredPassword)
	}
	return s
}

// bearerPackage is the Java package of Kafka's classes for OAUTHBEARER.
const bearerPackage = "org.apache.kafka.common.security.oauthbearer."

// serverLogin is the login module of a listener, with SecuredUser as its user.
func serverLogin(mechanism string) string {
	const login = ` required username="` + SecuredUser + `" password="` + SecuredPassword + `"`
	switch mechanism {
	case "PLAIN":
		return "org.apache.kafka.common.security.plain.PlainLoginModule" + login +
			" user_" + SecuredUser + `="` + SecuredPassword + `";`
	case "OAUTHBEARER":
		return bearerPackage + `OAuthBearerLoginModule required ` +
			`unsecuredLoginStringClaim_sub="broker";`
	}
	return "org.apache.kafka.common.security.scram.ScramLoginModule" + login + ";"
}

// AddSCRAM gives a user a password for both SCRAM mechanisms.
func (s *Secured) AddSCRAM(t testing.TB, user, password string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for _, m := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} { // one a request
		altered, err := kadm.NewClient(client).AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{
			User:       user,
			Password:   password,
			Mechanism:  m,
			Iterations: 4096,
		}})
		if err == nil {
			err = altered.Error()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// SuiteLogin returns the variables with which franz-go's suite logs in.
func (s *Secured) SuiteLogin() []string {
	return []string{"KGO_TEST_SCRAM_SEEDS=" + s.SASL, "KGO_TEST_OAUTH_SEEDS=" + s.SASL,
		"KGO_TEST_SCRAM=" + SecuredUser + ":" + SecuredPassword}
}

// Certificates are files in PEM: an authority, and what it has signed.
type Certificates struct {
	CA     string
	Server string // key and certificate in one file, for localhost, 127.0.0.1, issuer.test and (*.)kafka.localhost
	Client string // the same, of CN=client
	pool   *x509.CertPool
	ca     *x509.Certificate
	key    *ecdsa.PrivateKey
	serial int64
}

// NewCertificates writes certificates into a directory. They are valid for a day.
func NewCertificates(t testing.TB, dir string) *Certificates {
	t.Helper()
	c := &Certificates{
		CA:     filepath.Join(dir, "ca.pem"),
		Server: filepath.Join(dir, "server.pem"),
		Client: filepath.Join(dir, "client.pem"),
		pool:   x509.NewCertPool(),
	}
	c.ca = &x509.Certificate{
		Subject:               pkix.Name{CommonName: "ca"},
		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign,
	}
	var der []byte
	c.key, der = c.sign(t, c.ca)
	var err error
	if c.ca, err = x509.ParseCertificate(der); err != nil {
		t.Fatal(err)
	}
	c.pool.AddCert(c.ca)
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	if err := os.WriteFile(c.CA, text, 0o600); err != nil {
		t.Fatal(err)
	}
	c.Issue(t, c.Server, "localhost", time.Now().Add(24*time.Hour))
	c.Issue(t, c.Client, "client", time.Now().Add(24*time.Hour))
	return c
}

// Issue writes a key and its certificate, which ends at a time, into a file.
func (c *Certificates) Issue(t testing.TB, file, name string, end time.Time) {
	t.Helper()
	key, der := c.sign(t, &x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		NotAfter:    end,
		DNSNames:    []string{"localhost", "issuer.test", "kafka.localhost", "*.kafka.localhost"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	})
	raw, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

func (c *Certificates) sign(t testing.TB, wanted *x509.Certificate) (*ecdsa.PrivateKey, []byte) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c.serial++
	wanted.SerialNumber = big.NewInt(c.serial)
	wanted.NotBefore = time.Now().Add(-24 * time.Hour)
	if wanted.NotAfter.IsZero() {
		wanted.NotAfter = time.Now().Add(24 * time.Hour)
	}
	signer := c.key
	if signer == nil {
		signer = key
	}
	der, err := x509.CreateCertificate(rand.Reader, wanted, c.ca, &key.PublicKey, signer)
	if err != nil {
		t.Fatal(err)
	}
	return key, der
}

// Config returns what a client in Go connects with. file is its certificate, "" for none.
func (c *Certificates) Config(t testing.TB, file string) *tls.Config {
	t.Helper()
	config := &tls.Config{RootCAs: c.pool, ServerName: "localhost"}
	if file != "" {
		cert, err := tls.LoadX509KeyPair(file, file)
		if err != nil {
			t.Fatal(err)
		}
		config.Certificates = []tls.Certificate{cert}
	}
	return config
}

// UnsignedToken makes a token for OAUTHBEARER that is valid for an hour.
func UnsignedToken(user string) string {
	claims, err := json.Marshal(map[string]any{"sub": user, "iat": time.Now().Unix(),
		"exp": time.Now().Add(time.Hour).Unix()})
	if err != nil {
		panic(fmt.Sprintf("a map of texts and numbers: %v", err))
	}
	text := base64.RawURLEncoding
	return text.EncodeToString([]byte(`{"alg":"none"}`)) + "." + text.EncodeToString(claims) + "."
}
