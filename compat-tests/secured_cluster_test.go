package compat

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// propertiesOf is the file of one of three brokers, as an administrator of Kafka writes it.
const propertiesOf = `process.roles=broker,controller
node.id=<node>
controller.quorum.voters=<voters>
listeners=SASL_SSL://localhost:<clients>,CONTROLLER://localhost:<control>
advertised.listeners=SASL_SSL://localhost:<clients>
listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:SASL_SSL
inter.broker.listener.name=SASL_SSL
controller.listener.names=CONTROLLER
log.dirs=<dir>/data

ssl.keystore.type=PEM
ssl.keystore.location=<dir>/keystore.pem
ssl.truststore.type=PEM
ssl.truststore.location=<ca>

sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=PLAIN
sasl.mechanism.controller.protocol=PLAIN
listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
  username="<user>" password="<password>" user_<user>="<password>";
listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
  username="<user>" password="<password>" user_<user>="<password>";
listener.name.controller.sasl.enabled.mechanisms=PLAIN

authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:<user>

default.replication.factor=3
min.insync.replicas=2
offsets.topic.replication.factor=3
transaction.state.log.replication.factor=3
transaction.state.log.min.isr=2
`

// startFromFiles runs three brokers with files of their own.
func startFromFiles(t *testing.T) (Cluster, *Certificates) {
	t.Helper()
	files := NewCertificates(t, t.TempDir())
	ports, err := freePorts(6)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Binary(); err != nil {
		t.Fatal(err)
	}
	voters := fmt.Sprintf("1@localhost:%s,2@localhost:%s,3@localhost:%s", ports[3], ports[4], ports[5])
	var c Cluster
	for i := range 3 {
		b := &Broker{Addr: "localhost:" + ports[i], dir: t.TempDir()}
		b.propertiesFile = filepath.Join(b.dir, "server.properties")
		files.Issue(t, filepath.Join(b.dir, "keystore.pem"), "localhost", time.Now().Add(time.Hour))
		text := strings.NewReplacer("<node>", strconv.Itoa(i+1), "<voters>", voters, "<clients>", ports[i], "<control>", ports[3+i], "<dir>", b.dir, "<ca>", files.CA,
			"<user>", SecuredUser, "<password>", SecuredPassword).Replace(propertiesOf)
		if err := os.WriteFile(b.propertiesFile, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		b.stopAtEndOf(t)
		c = append(c, b)
	}
	errs := make(chan error, len(c))
	for _, b := range c {
		go func() { errs <- b.run() }()
	}
	for range c {
		if err := <-errs; err != nil {
			t.Fatal(err)
		}
	}
	return c, files
}

// disconnects counts the connections that a client has lost.
type disconnects struct{ atomic.Int64 }

// OnBrokerDisconnect implements kgo.HookBrokerDisconnect.
func (d *disconnects) OnBrokerDisconnect(kgo.BrokerMetadata, net.Conn) { d.Add(1) }

// A secured cluster gets new certificates while clients produce, and no connection ends. Then it
// loses a broker, and no record.
func TestSecuredClusterRotates(t *testing.T) {
	long(t)
	c, files := startFromFiles(t)
	lost := &disconnects{}
	client := func() *kgo.Client {
		cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(c.Seeds(), ",")...), kgo.DialTLSConfig(files.Config(t, "")), kgo.ConnIdleTimeout(15*time.Minute),
			kgo.AlwaysRetryEOF(),
			kgo.SASL(mechanism("PLAIN", SecuredPassword)), kgo.WithHooks(lost))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		return cl
	}
	const topic = "rotated"
	admin := client()
	if _, err := kadm.NewClient(admin).CreateTopic(t.Context(), 3, 3, nil, topic); err != nil {
		t.Fatal(err)
	}
	awaitReplicas(t, admin, topic, "at first")
	s := produceSteadily(t, client(), topic, 0)
	s.await(1000)

	before := lost.Load()
	serials := map[string]bool{}
	shown := func(i int) {
		t.Helper()
		nc, err := tls.Dial("tcp", c[i].Addr, files.Config(t, ""))
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		serial := nc.ConnectionState().PeerCertificates[0].SerialNumber.String()
		if serials[serial] {
			t.Errorf("broker %d still shows certificate %s", i+1, serial)
		}
		serials[serial] = true
	}
	for i, b := range c {
		shown(i)
		files.Issue(t, filepath.Join(b.dir, "keystore.pem"), "localhost", time.Now().Add(2*time.Hour))
		shown(i) // the file has changed
		other := filepath.Join(b.dir, "other.pem")
		files.Issue(t, other, "localhost", time.Now().Add(3*time.Hour))
		set := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "listener.name.sasl_ssl.ssl.keystore.location", Value: &other}}
		r, err := kadm.NewClient(admin).AlterBrokerConfigs(t.Context(), set, int32(i+1))
		if err != nil || r[0].Err != nil {
			t.Fatal(err, r)
		}
		shown(i) // the setting has changed
		s.await(500)
	}
	if n := lost.Load() - before; n > 0 {
		t.Errorf("%d connections ended while the certificates changed", n)
	}

	c[1].Kill(t)
	s.await(1000)
	c[1].Restart(t)
	awaitReplicas(t, admin, topic, "after a broker was killed")
	s.await(500)
	checkSteady(t, client(), topic, s.end())
}
