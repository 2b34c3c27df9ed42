package virtual

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/internal/tests/testdisk"
	"weir/config"
	"weir/internal/net/memnet"
	"weir/internal/sys/budget"
	"weir/internal/sys/direntry/direntrytest"
	"weir/security/securitytest"
)

// Options describe a cluster.
type Options struct {
	Nodes   int           // with the ids 1 to Nodes; 0 for three
	Secure  bool          // SASL_SSL with SCRAM, for nodes and clients
	TwoDirs bool          // each node has the log directories data and data2; the metadata is in the first
	Tiered  bool          // the nodes share a directory as their object store
	Set     []string      // more configs of all nodes, as key=value
	Limits  budget.Limits // of each process
	Seed    uint64        // 0 for that of testseed.Get

	ControllerListener bool // the metadata quorum uses port 9093, without authentication

	// Controllers is the number of dedicated controllers, which have the ids from FirstController on. The other
	// nodes are then only brokers. Controllers authenticate with PLAIN, and have no credentials for the brokers'
	// listener. It implies Secure.
	Controllers int

	// Layout returns the configs with which a node finds its cluster, instead of cluster.join. All hosts exist before
	// the first start, as in a compose file. The node has no node.id unless they set one. Controllers does not imply Secure then.
	Layout func(c *Cluster, id int32) []string
	// Rebootstraps means that empty nodes may bootstrap further clusters, across which Raft's invariants do not hold.
	Rebootstraps bool
	Expendable   bool // the disks are those of containers without volumes
}

// FirstController is the id of the first dedicated controller.
const FirstController int32 = 101

func isDedicated(id int32) bool { return id >= FirstController }

// Cluster is what a story controls. It is also the story's testing.TB. Only the story's goroutine
// may change its nodes and links.
type Cluster struct {
	*record
	options Options
	common  []string    // configs of all nodes
	tls     *tls.Config // of clients, or nil

	network *memnet.Network
	clients *memnet.Process
	hosts   int // addresses that have been assigned

	nodes         map[int32]*node // without those that were removed
	lastID        int32
	processes     []*process               // all that were ever started
	closers       []func()                 // of clients
	load          *load                    // nil before StartWorkload
	written       map[string][]*kgo.Record // by Produce
	forbidden     []string                 // addresses that the nodes must not connect to
	mayAdvise     atomic.Bool              // see AllowRecoveryAdvice
	mayFailLogins bool                     // see AllowFailedLogins
	ledger        *raftLedger
	seeds         atomic.Pointer[[]string]
}

const (
	user     = "admin"
	password = "admin-secret"

	controllerPassword = "controller-secret"
)

func newCluster(r *record, o Options) *Cluster {
	o.Nodes = cmp.Or(o.Nodes, 3)
	o.Secure = o.Secure || o.Controllers > 0 && o.Layout == nil
	r.Logf("cluster %+v", o)
	c := &Cluster{record: r, options: o, network: memnet.New(o.Seed), nodes: map[int32]*node{}}
	c.written = map[string][]*kgo.Record{}
	c.ledger = newRaftLedger()
	c.clients = c.network.Process(clientsIP)
	// The workload would use few of the 50 partitions of each internal topic.
	c.common = []string{
		"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "share.coordinator.state.topic.num.partitions=3",
	}
	if o.Nodes >= 3 { // as in docs/operate/cluster.md
		c.common = append(c.common, "default.replication.factor=3", "min.insync.replicas=2")
	}
	if o.Secure {
		c.secure()
	}
	if o.Tiered {
		c.common = append(c.common, "remote.log.storage.system.enable=true", "rsm.config.dir="+filepath.Join(r.dir, "store"),
			"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage")
	}
	return c
}

func (c *Cluster) secure() {
	ca := securitytest.NewCAValidFor(c, c.dir, "ca", 365*24*time.Hour)
	c.common = append(c.common,
		"security.inter.broker.protocol=SASL_SSL", "ssl.endpoint.identification.algorithm=",
		"ssl.keystore.type=PEM", "ssl.keystore.location="+ca.KeyStore(c),
		"ssl.truststore.type=PEM", "ssl.truststore.location="+ca.File,
		"sasl.enabled.mechanisms=SCRAM-SHA-256", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256",
		fmt.Sprintf("listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config="+
			"org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;", user, password))
	text, err := os.ReadFile(ca.File)
	c.Must(err)
	c.tls = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	c.tls.RootCAs.AppendCertsFromPEM(text)
}

func (c *Cluster) bootstrap() {
	for i := range int32(c.options.Controllers) {
		c.addHost(FirstController + i)
	}
	for c.options.Layout != nil && int(c.lastID) < c.options.Nodes {
		c.lastID++
		c.addHost(c.lastID)
	}
	c.Start(c.Nodes()...)
	for int(c.lastID) < c.options.Nodes {
		c.AwaitReady(c.Add())
	}
	c.AwaitInSync()
}

// Add starts a new node with an empty disk, and returns its id.
func (c *Cluster) Add() int32 {
	c.lastID++
	c.addHost(c.lastID)
	c.Start(c.lastID)
	return c.lastID
}

func (c *Cluster) addHost(id int32) {
	disk, err := testdisk.New(filepath.Join(c.dir, fmt.Sprint("node", id)), c.options.Seed<<8+uint64(id))
	c.Must(err)
	c.nodes[id] = &node{disk: disk, isExpendable: c.options.Expendable}
	c.ChangeAddress(id)
}

// Nodes returns the ids of all nodes in order, with some exceptions.
func (c *Cluster) Nodes(except ...int32) []int32 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.nodes)), func(id int32) bool { return slices.Contains(except, id) })
}

// Brokers is Nodes without the dedicated controllers.
func (c *Cluster) Brokers(except ...int32) []int32 {
	return slices.DeleteFunc(c.Nodes(except...), isDedicated)
}

// Controllers returns the ids of the dedicated controllers in order.
func (c *Cluster) Controllers() []int32 { return c.Nodes(c.Brokers()...) }

func (c *Cluster) node(id int32) *node {
	if c.nodes[id] == nil {
		c.Fatalf("there is no node %d, only %v", id, c.Nodes())
	}
	return c.nodes[id]
}

func (c *Cluster) addresses(ids ...int32) (all []string) {
	for _, id := range ids {
		port := ":9092"
		if isDedicated(id) {
			port = ":9093"
		}
		all = append(all, c.node(id).ip+port)
	}
	return all
}

func (c *Cluster) logDirs(id int32) []string {
	first := filepath.Join(c.node(id).disk.Dir(), "data")
	if c.options.TwoDirs && !isDedicated(id) {
		return []string{first, first + "2"}
	}
	return []string{first}
}

func (c *Cluster) settings(id int32) *config.Static {
	protocol := "PLAINTEXT"
	if c.options.Secure {
		protocol = "SASL_SSL"
	}
	listeners, join := protocol+"://"+c.addresses(id)[0], strings.Join(c.addresses(c.Nodes(id)...), ",")
	var quorum []string
	if c.options.ControllerListener {
		listeners += ",CONTROLLER://" + c.ip(id) + ":9093"
		join = strings.ReplaceAll(join, ":9092", ":9093")
		quorum = []string{"process.roles=broker,controller", "controller.listener.names=CONTROLLER",
			"listener.security.protocol.map=CONTROLLER:PLAINTEXT," + protocol + ":" + protocol}
	}
	common := c.common
	if c.options.Controllers > 0 {
		join, quorum = "", c.roleSettings(id)
	}
	if isDedicated(id) {
		listeners = "CONTROLLER://" + c.addresses(id)[0]
		common = slices.DeleteFunc(slices.Clone(common), func(s string) bool {
			return strings.Contains(s, "inter.broker") || strings.Contains(s, "scram") || strings.HasPrefix(s, "sasl.")
		})
	}
	quorum = append(quorum, fmt.Sprint("node.id=", id), "cluster.join="+join)
	if c.options.Layout != nil {
		quorum = c.options.Layout(c, id)
	}
	if c.node(id).isExpendable {
		quorum = append(quorum, "internal.expendable.dirs="+strings.Join(c.logDirs(id), ","))
	}
	source, err := config.FromSets(slices.Concat(common,
		[]string{"listeners=" + listeners, "log.dirs=" + strings.Join(c.logDirs(id), ",")}, quorum, c.options.Set, c.node(id).set))
	c.Must(err)
	settings, warnings, err := config.Resolve(source)
	c.Must(err)
	for _, w := range warnings {
		if w.Key != "" {
			c.Fatal(w.Text)
		}
	}
	return settings
}

// roleSettings returns Kafka's configs for a cluster with dedicated controllers.
func (c *Cluster) roleSettings(id int32) []string {
	role := "broker"
	if isDedicated(id) {
		role = "controller"
	}
	return []string{
		"process.roles=" + role, "controller.quorum.bootstrap.servers=" + strings.Join(c.addresses(c.Controllers()...), ","),
		"controller.listener.names=CONTROLLER", "listener.security.protocol.map=CONTROLLER:SASL_SSL,SASL_SSL:SASL_SSL",
		"sasl.mechanism.controller.protocol=PLAIN", "listener.name.controller.sasl.enabled.mechanisms=PLAIN",
		fmt.Sprintf("listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule "+
			"required username=%[1]q password=%[2]q user_%[1]s=%[2]q;", user, controllerPassword),
	}
}

// Sleep lets virtual time pass.
func (c *Cluster) Sleep(d time.Duration) { time.Sleep(d) }

// Await polls until check returns nil, and ends the story if that takes longer than limit. what
// states the condition.
func (c *Cluster) Await(limit time.Duration, what string, check func(context.Context) error) {
	deadline := time.Now().Add(limit)
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, limit/30) {
		ctx, cancel := context.WithTimeout(c.Context(), min(limit, 15*time.Second))
		err := check(ctx)
		cancel()
		if err == nil {
			return
		}
		if !time.Now().Before(deadline) {
			c.Fatalf("expected within %v that %s, but: %v", limit, what, err)
		}
		time.Sleep(min(pause, time.Until(deadline)))
	}
}

// shutDown ends all goroutines of the story, in whichever state it has left the cluster.
func (c *Cluster) shutDown() {
	c.Logf("shutting down")
	c.closeClients()
	c.clients.Kill()
	for _, p := range c.processes {
		p.stop()
	}
	for _, p := range c.processes {
		c.awaitExit(p)
	}
	c.checkLogins()
	for _, id := range c.Nodes() {
		direntrytest.Check(c, c.node(id).disk.Dir())
	}
	time.Sleep(time.Hour) // Serf and Raft leave goroutines that wait for a timeout
	for _, p := range c.processes {
		if err := checkReturned(append(p.budget.Memory(), p.budget.Descriptors()...)...); err != nil {
			c.Errorf("node %d has stopped, but %v", p.id, err)
		}
	}
	if left := goroutines(); len(left) > 0 {
		c.Errorf("goroutines outlive their brokers: %v", left)
	}
}
