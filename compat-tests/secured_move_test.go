package compat

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// movingCluster is a cluster of three on localhost that moves from PLAINTEXT to SASL_SSL.
type movingCluster struct {
	Cluster
	files          *Certificates
	plain, secured []string // host:port of each broker
	control        []string // of the controller listeners; nil if there are none
	controlSecured []string
	dedicated      Cluster // controllers; without them, the brokers have the controller listeners
}

// settings returns the settings of broker i after a step of the move. Step 0 is before it.
func (c *movingCluster) settings(i, step int) []string {
	out := []string{fmt.Sprintf("node.id=%d", i+1), "default.replication.factor=3", "min.insync.replicas=2"}
	listeners := []string{"PLAINTEXT://" + c.plain[i], "SASL_SSL://" + c.secured[i]}
	if step == 0 {
		listeners = listeners[:1]
	}
	if step >= 3 {
		listeners = listeners[1:]
	}
	switch {
	case c.control != nil:
		more, set := c.controllers(i, step)
		if out = append(out, set...); c.dedicated == nil {
			listeners, out = append(listeners, more...), append(out, "process.roles=broker,controller")
		} else {
			out = append(out, "process.roles=broker", fmt.Sprint("node.id=", i+4))
		}
	case i > 0:
		out = append(out, "cluster.join="+c.plain[0])
	}
	out = append(out, "listeners="+strings.Join(listeners, ","))
	if step > 0 {
		out = append(out,
			"ssl.keystore.type=PEM", "ssl.keystore.location="+c.files.Server, "ssl.truststore.type=PEM", "ssl.truststore.location="+c.files.CA,
			"sasl.enabled.mechanisms=SCRAM-SHA-512", "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config="+
				"org.apache.kafka.common.security.scram.ScramLoginModule required username=\""+SecuredUser+"\" password=\""+SecuredPassword+"\";")
	}
	if step > 1 {
		out = append(out, "security.inter.broker.protocol=SASL_SSL", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512")
	}
	return out
}

// controllers returns the controller listeners of broker i after a step of the move, and settings
// for them. They move last.
func (c *movingCluster) controllers(i, step int) (listeners, settings []string) {
	open, secured := "CONTROLLER://"+c.control[i], "CONTROLLER_SSL://"+c.controlSecured[i]
	names, voters := "CONTROLLER", c.control
	switch {
	case step < 4:
		listeners = []string{open}
	case step == 4:
		listeners, names = []string{open, secured}, "CONTROLLER,CONTROLLER_SSL"
	case step == 5:
		listeners, names, voters = []string{open, secured}, "CONTROLLER_SSL,CONTROLLER", c.controlSecured
	default:
		listeners, names, voters = []string{secured}, "CONTROLLER_SSL", c.controlSecured
	}
	return listeners, []string{
		"controller.listener.names=" + names,
		fmt.Sprintf("controller.quorum.voters=1@%s,2@%s,3@%s", voters[0], voters[1], voters[2]),
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT,CONTROLLER_SSL:SSL",
		"listener.name.controller_ssl.ssl.client.auth=required",
	}
}

// dedicatedSettings is settings for a dedicated controller, which has no credentials for the brokers.
func (c *movingCluster) dedicatedSettings(i, step int) []string {
	listeners, out := c.controllers(i, step)
	return append(out, "process.roles=controller", fmt.Sprint("node.id=", i+1), "listeners="+strings.Join(listeners, ","),
		"ssl.keystore.type=PEM", "ssl.keystore.location="+c.files.Server, "ssl.truststore.type=PEM", "ssl.truststore.location="+c.files.CA)
}

// take restarts the nodes with the settings of a step, one after the other.
func (c *movingCluster) take(t *testing.T, step int, topic string) {
	t.Helper()
	admin := c.client(t, step >= 3)
	for i, b := range c.dedicated {
		if next := c.dedicatedSettings(i, step); !slices.Equal(next, b.settings) {
			b.Stop(t)
			b.settings = next
			b.Restart(t)
		}
	}
	for i, b := range c.Cluster {
		b.Stop(t)
		b.settings = c.settings(i, step)
		b.Restart(t)
		awaitReplicas(t, admin, topic, fmt.Sprintf("step %d of broker %d", step, i+1))
	}
}

func (c *movingCluster) client(t *testing.T, secured bool, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	// A broker that stops can close a new connection before its first response, as Kafka can. By
	// default, franz-go takes that for a wrong setting and gives up.
	options = append(options, kgo.SeedBrokers(c.plain...), kgo.AlwaysRetryEOF())
	if secured {
		options = append(options, kgo.SeedBrokers(c.secured...), kgo.DialTLSConfig(c.files.Config(t, "")), kgo.SASL(mechanism("SCRAM-SHA-512", SecuredPassword)))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// startMoving runs three brokers with PLAINTEXT listeners.
func startMoving(t *testing.T, controllers, dedicated bool) *movingCluster {
	t.Helper()
	ports, err := freePorts(12)
	if err != nil {
		t.Fatal(err)
	}
	for i := range ports {
		ports[i] = "127.0.0.1:" + ports[i]
	}
	c := &movingCluster{files: NewCertificates(t, t.TempDir()), plain: ports[:3], secured: ports[3:6]}
	if controllers {
		c.control, c.controlSecured = ports[6:9], ports[9:]
	}
	if _, err := Binary(); err != nil {
		t.Fatal(err)
	}
	for i := 0; dedicated && i < 3; i++ {
		b := &Broker{Addr: c.control[i], dir: t.TempDir(), settings: c.dedicatedSettings(i, 0)}
		b.stopAtEndOf(t)
		c.dedicated = append(c.dedicated, b)
	}
	if err := c.dedicated.start(); err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		b := &Broker{Addr: c.plain[i], dir: t.TempDir(), settings: c.settings(i, 0)}
		b.stopAtEndOf(t)
		c.Cluster = append(c.Cluster, b)
	}
	if err := c.run(); err != nil {
		t.Fatal(err)
	}
	return c
}

// A cluster moves from PLAINTEXT to SASL_SSL, one broker after the other, while clients produce.
func TestMoveToSecuredListeners(t *testing.T) {
	long(t)
	for name, controllers := range map[string]bool{"one listener": false, "controller listeners": true, "dedicated controllers": true} {
		t.Run(name, func(t *testing.T) {
			c := startMoving(t, controllers, name == "dedicated controllers")
			const topic = "moved"
			plain := c.client(t, false)
			if _, err := kadm.NewClient(plain).CreateTopic(t.Context(), 3, 3, nil, topic); err != nil {
				t.Fatal(err)
			}
			s := produceSteadily(t, plain, topic, 0)
			s.await(1) // a client gives up if brokers stop before it has its producer id
			c.take(t, 1, topic)
			c.take(t, 2, topic)
			n := s.end()
			s = produceSteadily(t, c.client(t, true), topic, n)
			s.await(1)
			c.take(t, 3, topic)
			for _, b := range slices.Concat(c.Cluster, c.dedicated) {
				if strings.Contains(b.Log(), "authentication failed") {
					t.Errorf("a node logs a failed authentication:\n%s", b.Log())
				}
			}
			if controllers {
				for step := 4; step <= 6; step++ {
					c.take(t, step, topic)
				}
			}
			s.await(100)
			checkSteady(t, c.client(t, true), topic, s.end())
			for i, b := range c.Cluster {
				if log := b.Log(); strings.Contains(log, SecuredPassword) {
					t.Errorf("the log of broker %d has the password", i+1)
				}
			}
		})
	}
}
