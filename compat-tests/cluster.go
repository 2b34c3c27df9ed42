package compat

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// Cluster is a cluster under test. Each broker is a process of its own, and Kafka's settings define
// the quorum. Broker i has the node id i+1.
type Cluster []*Broker

// ClusterConfig describes a cluster.
type ClusterConfig struct {
	Brokers  int
	Settings []string             // key=value, for all brokers
	Each     func(i int) []string // additional settings of broker i, if not nil
	// address that broker i advertises on a second listener, if not nil
	Outside func(i int) string
	SASL    bool // brokers have a second listener, which requires SASL/PLAIN as SecuredUser
}

// StartCluster runs brokers on free ports of 127.0.0.1 without data, and stops them when the test
// ends.
func StartCluster(t testing.TB, config ClusterConfig) Cluster {
	t.Helper()
	if os.Getenv(envExternal) != "" {
		t.Skip("the test needs its own brokers, but " + envExternal + " is set")
	}
	c, err := newCluster(t.TempDir(), config)
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range c {
		b.stopAtEndOf(t)
	}
	if err := c.run(); err != nil {
		t.Fatal(err)
	}
	return c
}

// Seeds returns the addresses of all brokers, separated by commas.
func (c Cluster) Seeds() string {
	var addrs []string
	for _, b := range c {
		addrs = append(addrs, b.Addr)
	}
	return strings.Join(addrs, ",")
}

// Controller returns host:port of the broker's controller listener. Brokers of a cluster have one.
func (b *Broker) Controller() string { return "127.0.0.1:" + b.control }

// common returns the settings that all brokers share. controllers are the ports of the voters.
func (config ClusterConfig) common(controllers []string) []string {
	n := config.Brokers
	var voters []string
	for i, port := range controllers {
		voters = append(voters, fmt.Sprintf("%d@127.0.0.1:%s", i+1, port))
	}
	replicas := min(n, 3)
	return append([]string{
		"controller.listener.names=CONTROLLER",
		"controller.quorum.voters=" + strings.Join(voters, ","),
		fmt.Sprintf("offsets.topic.replication.factor=%d", replicas),
		fmt.Sprintf("transaction.state.log.replication.factor=%d", replicas),
		fmt.Sprintf("transaction.state.log.min.isr=%d", min(n, 2)),
	}, config.Settings...)
}

func newCluster(dir string, config ClusterConfig) (Cluster, error) {
	n := config.Brokers
	ports, err := freePorts(3 * n)
	if err != nil {
		return nil, err
	}
	controllers := ports[n : 2*n]
	outside := ports[2*n:]
	var c Cluster
	for i := range n {
		b := &Broker{
			Addr:    "127.0.0.1:" + ports[i],
			control: controllers[i],
			dir:     filepath.Join(dir, fmt.Sprint(i+1)),
		}
		if err := b.configure(config, i, outside[i], config.common(controllers)); err != nil {
			return nil, err
		}
		c = append(c, b)
	}
	return c, nil
}

// configure prepares the start of broker i of a cluster. It is also a controller if it has a port for that.
func (b *Broker) configure(config ClusterConfig, i int, outsidePort string, common []string) error {
	roles, listeners, outsideProtocol := "broker", "PLAINTEXT://"+b.Addr, "PLAINTEXT"
	advertised := listeners
	if b.control != "" {
		roles += ",controller"
		listeners += ",CONTROLLER://" + b.Controller()
	}
	if config.Outside != nil || config.SASL {
		b.Outside = "127.0.0.1:" + outsidePort
		address := b.Outside
		if config.Outside != nil {
			address = config.Outside(i)
		}
		listeners += ",OUTSIDE://" + b.Outside
		advertised += ",OUTSIDE://" + address
	}
	if config.SASL {
		outsideProtocol = "SASL_PLAINTEXT"
		b.settings = []string{"sasl.enabled.mechanisms=PLAIN",
			"listener.name.outside.plain.sasl.jaas.config=" + serverLogin("PLAIN")}
	}
	b.settings = append(b.settings,
		fmt.Sprintf("node.id=%d", i+1),
		"process.roles="+roles,
		"listeners="+listeners,
		"advertised.listeners="+advertised,
		"inter.broker.listener.name=PLAINTEXT",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OUTSIDE:"+outsideProtocol,
	)
	b.settings = append(b.settings, common...)
	if config.Each != nil {
		b.settings = append(b.settings, config.Each(i)...)
	}
	if version := os.Getenv(envKafka); version != "" {
		b.kind = apacheKafka
		b.settings = append([]string{version}, b.settings...)
	} else if _, err := Binary(); err != nil {
		return err
	}
	return os.Mkdir(b.dir, 0o755)
}

// Add starts one more broker, which is not a controller, and returns the larger cluster. config is that
// of StartCluster.
func (c Cluster) Add(t testing.TB, config ClusterConfig) Cluster {
	t.Helper()
	ports, err := freePorts(2)
	if err != nil {
		t.Fatal(err)
	}
	var controllers []string
	for _, b := range c[:config.Brokers] {
		controllers = append(controllers, b.control)
	}
	b := &Broker{Addr: "127.0.0.1:" + ports[0], dir: filepath.Join(t.TempDir(), fmt.Sprint(len(c)+1))}
	if err := b.configure(config, len(c), ports[1], config.common(controllers)); err != nil {
		t.Fatal(err)
	}
	b.stopAtEndOf(t)
	b.Restart(t)
	return append(slices.Clone(c), b)
}

// start starts all nodes at the same time, because no node is ready without a quorum.
func (c Cluster) start() error {
	errs := make([]error, len(c))
	var all sync.WaitGroup
	for i, b := range c {
		all.Go(func() { errs[i] = b.run() })
	}
	all.Wait()
	return errors.Join(errs...)
}

// run starts all brokers. It returns when the metadata of each broker lists all brokers.
func (c Cluster) run() error {
	if err := c.start(); err != nil {
		return err
	}
	deadline := time.Now().Add(readyWithin)
	for _, b := range c {
		for brokersAt(b.Addr, b.dialOptions...) < len(c) {
			if time.Now().After(deadline) {
				return fmt.Errorf("the broker at %s does not list all %d brokers\n%s", b.Addr,
					len(c), b.logTail(30))
			}
			time.Sleep(20 * time.Millisecond) // clients can only poll
		}
	}
	return nil
}
