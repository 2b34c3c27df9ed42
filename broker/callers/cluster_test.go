package callers

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/node"
	"weir/broker/internal/request/login"
	"weir/internal/testkit/testwait"
	"weir/security/securitytest"
	"weir/security/web"
)

// No test connects to these addresses; callers only claim them.
const office, elsewhere = "192.0.2.1", "192.0.2.2"

type secured struct {
	*Authenticator // of broker 1
	cluster        *broker.Cluster
	ca             *securitytest.CA
	issuer         *securitytest.Issuer
	admin          *kadm.Client
}

func attach(b *broker.Broker) *Authenticator {
	a := must(New(node.Of(b).Config().Settings))
	a.Start(b)
	return a
}

// startSecured starts brokers with a SASL_SSL and a mutual TLS listener.
func startSecured(t *testing.T, brokers int, more ...string) *secured {
	s := &secured{ca: securitytest.NewCA(t, t.TempDir(), "ca"), issuer: securitytest.NewIssuer(t, "id", "secret")}
	const own, java = "listener.name.sasl_ssl.", "org.apache.kafka.common.security."
	sets := append([]string{
		"listeners=SASL_SSL://localhost:0,SSL://localhost:0", "ssl.client.auth=required",
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + s.ca.KeyStore(t), "ssl.truststore.type=PEM",
		"ssl.truststore.location=" + s.ca.File, "ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/",
		"ssl.endpoint.identification.algorithm=",
		"security.inter.broker.protocol=SASL_SSL", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=" + s.issuer.KeysURL(),
		"sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.expected.issuer=" + s.issuer.URL,
		own + "plain.sasl.jaas.config=" + java + `plain.PlainLoginModule required username="admin" password="a" user_admin="a" user_alice="b";`,
		own + "scram-sha-256.sasl.jaas.config=" + java + "scram.ScramLoginModule required;",
		own + "oauthbearer.sasl.jaas.config=" + java + "oauthbearer.OAuthBearerLoginModule required;",
		own + "oauthbearer.sasl.server.callback.handler.class=" + java + "oauthbearer.OAuthBearerValidatorCallbackHandler",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin",
	}, more...)
	s.cluster = must(broker.StartCluster(testwait.Context(t), brokers, broker.ClusterConfig{Dir: t.TempDir(),
		Config: broker.Config{Logger: slog.New(slog.DiscardHandler)}, SetOf: func(int32) []string { return sets }}))
	t.Cleanup(func() { _ = s.cluster.Close() })
	s.Authenticator = attach(s.cluster.Broker(1))
	s.admin = kadm.NewClient(s.client(t, web.Credentials{Address: office, User: "admin", Password: "a", Certificates: chain(t, s.ca, "x")}))
	return s
}

func chain(t *testing.T, ca *securitytest.CA, name string) []*x509.Certificate {
	return []*x509.Certificate{must(tls.LoadX509KeyPair(ca.Issue(t, name))).Leaf}
}

func (s *secured) client(t *testing.T, c web.Credentials) *kgo.Client {
	who := must(s.Authenticate(t.Context(), c))
	client := must(kgo.NewClient(kgo.SeedBrokers(who.Bootstrap), kgo.Dialer(who.Dial)))
	t.Cleanup(client.Close)
	return client
}

func TestEveryBrokerSeesPrincipalAndAddress(t *testing.T) {
	s := startSecured(t, 2)
	must(s.admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:alice").AllowHosts(office).Clusters().
		Operations(kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternLiteral)))
	for name, c := range map[string]web.Credentials{
		"password":    {User: "alice", Password: "b"},
		"token":       {Token: s.issuer.Token("alice", time.Hour)},
		"certificate": {Certificates: chain(t, s.ca, "alice")},
	} {
		for id := 1; id <= 2; id++ {
			describe := func(from string) error {
				c.Address = from
				return kerr.ErrorForCode(must(kmsg.NewPtrDescribeLogDirsRequest().RequestWith(t.Context(), s.client(t, c).Broker(id))).ErrorCode)
			}
			testwait.Condition(t, name+" is allowed", func() bool { return describe(office) == nil })
			if err := describe(elsewhere); !errors.Is(err, kerr.ClusterAuthorizationFailed) {
				t.Errorf("%s from another address at broker %d: %v", name, id, err)
			}
		}
	}
}

func TestConnectionLimitsApplyToTheCaller(t *testing.T) {
	s := startSecured(t, 2, "max.connections.per.ip.overrides="+elsewhere+":0")
	who := must(s.Authenticate(t.Context(), web.Credentials{Address: elsewhere, User: "admin", Password: "a"}))
	for id := range int32(2) {
		nc := must(who.Dial(t.Context(), "tcp", ownAddress(node.Of(s.cluster.Broker(id+1)), "SASL_SSL")))
		defer nc.Close()
		_ = nc.SetDeadline(time.Now().Add(time.Minute))
		if _, err := nc.Read(make([]byte, 1)); !errors.Is(err, web.ErrConnectionLimit) {
			t.Errorf("broker %d has not closed the connection: %v", id+1, err)
		}
	}
}

func TestOpenBrokerCountsConnectionsAsItsOwn(t *testing.T) {
	sets := []string{"max.connections.per.ip=0", "max.connections.per.ip.overrides=localhost:100"}
	cluster := must(broker.StartCluster(testwait.Context(t), 2, broker.ClusterConfig{Dir: t.TempDir(),
		Config: broker.Config{Logger: slog.New(slog.DiscardHandler)}, SetOf: func(int32) []string { return sets }}))
	t.Cleanup(func() { _ = cluster.Close() })
	s := &secured{Authenticator: attach(cluster.Broker(1))}
	for id := 1; id <= 2; id++ {
		if _, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), s.client(t, web.Credentials{Address: office}).Broker(id)); err != nil {
			t.Errorf("broker %d: %v", id, err)
		}
	}
	id := func(from string) string { return must(s.Authenticate(t.Context(), web.Credentials{Address: from})).ID }
	if id(office) != id(elsewhere) {
		t.Error("each visitor takes more of the broker's connections")
	}
}

func TestRejections(t *testing.T) {
	s, both := startSecured(t, 1), startSecured(t, 1, "listener.name.sasl_ssl.ssl.client.auth=required")
	foreign := chain(t, securitytest.NewCA(t, t.TempDir(), "ca"), "admin")
	for name, x := range map[string]struct {
		at *secured
		web.Credentials
	}{
		"nothing":                        {s, web.Credentials{}},
		"empty password":                 {s, web.Credentials{User: "admin"}},
		"wrong password and certificate": {s, web.Credentials{User: "admin", Password: "b", Certificates: chain(t, s.ca, "admin")}},
		"another CA":                     {s, web.Credentials{Certificates: foreign}},
		"another issuer":                 {s, web.Credentials{Token: both.issuer.Token("admin", time.Hour)}},
		"token within the clock skew":    {s, web.Credentials{Token: s.issuer.Token("admin", -2*time.Second)}},
		"password alone":                 {both, web.Credentials{User: "admin", Password: "a"}},
		"certificate alone":              {both, web.Credentials{Certificates: chain(t, both.ca, "admin")}},
		"password and another CA":        {both, web.Credentials{User: "admin", Password: "a", Certificates: foreign}},
	} {
		gate := web.NewGate(web.GateConfig{Authenticator: x.at})
		if _, err := gate.Authenticate(t.Context(), x.Credentials); !web.IsRejection(err) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestChangedPasswordIsStale(t *testing.T) {
	s := startSecured(t, 1)
	set := func(password string) (who *web.Caller) {
		must(s.admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "bob", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}}))
		testwait.Condition(t, "the password works", func() bool {
			who, _ = s.Authenticate(t.Context(), web.Credentials{User: "bob", Password: password})
			return who != nil && !who.IsStale()
		})
		return who
	}
	if old, _ := set("old"), set("new"); !old.IsStale() {
		t.Error("a gate would still accept the old password")
	}
}

// Even a super user's connection cannot claim another principal or address.
func TestOnlyBrokersRelay(t *testing.T) {
	s := startSecured(t, 1)
	n, who := s.node(), login.Caller{Listener: "SSL", Principal: "User:alice", Address: office}
	stranger := must(login.Open(t.Context(), login.Config{Settings: n.Config().Settings, Log: slog.New(slog.DiscardHandler), Now: time.Now}))
	defer stranger.Close()
	stranger.SetMetadata(n.Raft().Image) // so only the broker has a reason to object
	for from, want := range map[*login.Logins]bool{n.Logins(): true, stranger: false} {
		nc := must(from.Brokers(n.Config().Dial)(t.Context(), "tcp", s.Address()))
		if err := from.OpenRelay(t.Context(), nc, who); (err == nil) != want {
			t.Errorf("is a broker: %t; error: %v", want, err)
		}
		nc.Close()
	}
}

func TestServiceOfAnotherBroker(t *testing.T) {
	s := startSecured(t, 3)
	attach(s.cluster.Broker(3)).Provide(func() string { return "https://three" }, func(nc net.Conn, who *web.Caller) {
		fmt.Fprintln(nc, who.Principal, who.Address)
		nc.Close()
	})
	who := &web.Caller{Principal: "User:alice", Address: office}
	nc := s.DialService(t.Context(), "https://three", who)
	if nc == nil || s.DialService(t.Context(), "https://other", who) != nil {
		t.Fatal("services are not found by their URL")
	}
	defer nc.Close()
	if got, _ := io.ReadAll(nc); string(got) != "User:alice "+office+"\n" {
		t.Errorf("the service has seen %q", got)
	}
}
