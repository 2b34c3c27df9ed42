package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"weir/broker"
	"weir/broker/brokertest"
	"weir/cmd/weir/internal/proxyrun"
	"weir/internal/sys/steady"
	"weir/internal/testkit/testport"
	"weir/internal/testkit/testseed"
	"weir/proxy"
	"weir/proxy/file"
)

// gateway is a proxy in this process, with a configuration file and a state directory.
type gateway struct {
	config  string
	state   string
	proxy   *proxy.Proxy
	control *proxyrun.Control
}

// startGateway starts a proxy with clusters, in YAML. Below their standby, STANDBY stands for the
// address of a broker.
func startGateway(t *testing.T, clusters string) *gateway {
	t.Helper()
	directory, err := os.MkdirTemp("", "switch") // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(directory) })
	g := &gateway{config: filepath.Join(directory, "proxy.yaml")}
	text := "state: " + filepath.Join(directory, "state") + "\nclusters:\n" + clusters
	if err := os.WriteFile(g.config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	g.start(t)
	t.Cleanup(g.stop)
	return g
}

func (g *gateway) start(t *testing.T) {
	t.Helper()
	f, err := file.Read(g.config)
	if err != nil {
		t.Fatal(err)
	}
	held, err := f.HoldDetaching()
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	if g.proxy, err = proxy.Start(proxy.Config{Clusters: f.Clusters, Logger: log}); err != nil {
		t.Fatal(err)
	}
	g.state = f.State
	g.control = proxyrun.NewControl(log, g.proxy)
	g.control.SetCopyLimit(time.Minute)
	if err := g.control.ServeIn(f.State); err != nil {
		t.Fatal(err)
	}
	g.control.FinishSwitches(held)
}

func (g *gateway) stop() {
	g.control.Close()
	g.proxy.Close()
}

// switchTo runs weir proxy switch.
func (g *gateway) switchTo(args ...string) (string, int) {
	var out bytes.Buffer
	code := run(append([]string{"proxy", "switch", "--config", g.config}, args...), process{out: &out, err: &out})
	return out.String(), code
}

func cluster(name, upstream, standby, more string) string {
	return fmt.Sprintf("- {name: %s, listen: '127.0.0.1:0', upstream: ['%s'], standby: {upstream: ['%s']}%s}\n",
		name, upstream, standby, more)
}

// prepare creates a topic with a group that begins at its start.
func prepare(t *testing.T, b *broker.Broker, topic string) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	admin := kadm.NewClient(c)
	if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, topic); err != nil {
		t.Fatal(err)
	}
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, 0, -1)
	if err := admin.CommitAllOffsets(t.Context(), "readers", offsets); err != nil {
		t.Fatal(err)
	}
}

// awaitTopic waits until a follower has a topic.
func awaitTopic(t *testing.T, b *broker.Broker, topic string, login ...kgo.Opt) {
	t.Helper()
	c, err := kgo.NewClient(append(login, kgo.SeedBrokers(b.Addr()))...)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for range 1200 {
		found, err := kadm.NewClient(c).ListTopics(t.Context(), topic)
		if err == nil && found[topic].Err == nil && len(found[topic].Partitions) > 0 {
			return
		}
		_ = steady.Sleep(t.Context(), 100*time.Millisecond)
	}
	t.Fatalf("the topic %s does not follow", topic)
}

// Clients of a proxy go on in the cluster that follows theirs: each acknowledged record is there
// once, and consumers go on at their offsets. A proxy that is started again stays there. The way
// back works in the same manner.
func TestSwitchUnderLoad(t *testing.T) {
	for _, mode := range []string{"ports", "single"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			seed := testseed.Get(t)
			old := brokertest.Start(t)
			prepare(t, old, "orders")
			// Clients know the old broker by its id, which no broker of the other cluster has.
			follower := brokertest.Start(t, brokertest.Set("branch.follow", old.Addr()), brokertest.Set("node.id", "2"))
			awaitTopic(t, follower, "orders")
			g := startGateway(t, cluster("shop", old.Addr(), follower.Addr(), ", mode: "+mode))
			x := startTraffic(t, g.proxy.Addr(), "orders", seed)
			x.await(500 + int(seed%500))
			if out, code := g.switchTo("shop"); code != 0 ||
				!strings.HasSuffix(out, "1 topic detached\nshop: clients now use "+follower.Addr()+"\n") {
				t.Fatalf("exit code %d:\n%s", code, out)
			}
			x.await(500)
			// The old cluster does not have the new records.
			if out, code := g.switchTo("shop"); code != 1 || !strings.Contains(out, "the standby lacks ") {
				t.Errorf("on the way back, the exit code is %d:\n%s", code, out)
			}
			x.await(100)
			in := follower
			if mode == "single" {
				followBack(t, old, follower)
				// The old cluster notices only after a while that the consumer has gone.
				out, code := g.switchTo("shop")
				for ; code != 0 && strings.Contains(out, "the group readers has members"); out, code = g.switchTo("shop") {
					_ = steady.Sleep(t.Context(), 500*time.Millisecond)
				}
				if code != 0 {
					t.Errorf("on the way back, the exit code is %d:\n%s", code, out)
					t.Fatal(weir(t, "kafka-topics", "--bootstrap-server", old.Addr(), "--describe"))
				}
				x.await(100)
				in = old
			}
			x.check(in)
			g.stop()
			g.start(t)
			if ready := g.proxy.Ready(); !strings.HasSuffix(ready, " for "+in.Addr()) {
				t.Errorf("after a restart: %s", ready)
			}
		})
	}
}

// A proxy that was killed after it had remembered the switch, and before it detached the topics,
// does that when it starts again. Producers notice nothing.
func TestSwitchAfterKill(t *testing.T) {
	t.Parallel()
	old := brokertest.Start(t)
	prepare(t, old, "orders")
	follower := brokertest.Start(t, brokertest.Set("branch.follow", old.Addr()), brokertest.Set("node.id", "2"))
	awaitTopic(t, follower, "orders")
	g := startGateway(t, strings.Replace(cluster("shop", old.Addr(), follower.Addr(), ", mode: single"),
		"127.0.0.1:0", testport.FreeAddress(t), 1))
	x := startTraffic(t, g.proxy.Addr(), "orders", 1)
	x.await(500)
	g.stop()
	awaitRecords(t, old, follower, "orders")
	directory := filepath.Join(filepath.Dir(g.config), "state")
	moved := file.Switched{"shop": {follower.Addr()}}
	if err := errors.Join(moved.SaveDetaching(directory), moved.Save(directory)); err != nil {
		t.Fatal(err)
	}
	g.start(t)
	x.await(500)
	x.check(follower)
	f, err := file.Read(g.config)
	if err != nil {
		t.Fatal(err)
	}
	if held, err := f.HoldDetaching(); err != nil || len(held) > 0 {
		t.Errorf("the next proxy would detach %v again, error %v", held, err)
	}
}

// awaitRecords waits until a follower has all records of a topic.
func awaitRecords(t *testing.T, source, follower *broker.Broker, topic string) {
	t.Helper()
	end := func(b *broker.Broker) int64 {
		c, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		ends, err := kadm.NewClient(c).ListEndOffsets(t.Context(), topic)
		if err != nil {
			t.Fatal(err)
		}
		found, _ := ends.Lookup(topic, 0)
		return found.Offset
	}
	for range 300 {
		if end(follower) == end(source) {
			return
		}
		_ = steady.Sleep(t.Context(), 100*time.Millisecond)
	}
	t.Fatal("the follower lacks records")
}

// followBack lets old follow now. Before, now has followed old. A switch can begin at once,
// although old has no topic yet.
func followBack(t *testing.T, old, now *broker.Broker) {
	t.Helper()
	weir(t, "topics", "delete", "orders", "-b", old.Addr())
	letFollow(t, old, now)
}

// If a switch fails, clients go on where they were, and nothing has changed.
func TestSwitchFails(t *testing.T) {
	t.Parallel()
	old := brokertest.Start(t)
	prepare(t, old, "orders")
	follower := brokertest.Start(t, brokertest.Set("branch.follow", old.Addr()))
	awaitTopic(t, follower, "orders")
	secured := brokertest.Start(t, securedBy("gateway", "right")...)
	silent, err := net.Listen("tcp", "127.0.0.1:0") // it accepts connections, and never answers
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	withPassword := func(name, password string) string {
		return strings.Replace(cluster(name, old.Addr(), secured.Addr(), ", sasl: {users: [{name: a, password: b}]}"),
			"']}", "'], upstream-sasl: {mechanism: PLAIN, user: gateway, password: "+password+"}}", 1)
	}
	g := startGateway(t, cluster("shop", old.Addr(), follower.Addr(), "")+
		cluster("down", old.Addr(), closedPort, "")+
		cluster("silent", old.Addr(), silent.Addr().String(), "")+
		withPassword("refused", "wrong")+withPassword("accepted", "right")+
		"- {name: alone, listen: '127.0.0.1:0', upstream: ['"+old.Addr()+"']}\n")
	writer, err := kgo.NewClient(kgo.SeedBrokers(g.proxy.Addr()), kgo.DefaultProduceTopic("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	write := func(c *kgo.Client) {
		t.Helper()
		if err := c.ProduceSync(t.Context(), kgo.StringRecord("x")).FirstErr(); err != nil {
			t.Error(err)
		}
	}
	refuses := func(want string, args ...string) {
		t.Helper()
		if out, code := g.switchTo(args...); code != 1 || !strings.Contains(out, want) || strings.Contains(out, "wrong") {
			t.Errorf("weir proxy switch %v: exit code %d:\n%s", args, code, out)
		}
		write(writer)
	}
	refuses(`no cluster has the name "other"`, "other")
	refuses(`cluster "alone" has no standby`, "alone")
	refuses("connection refused", "down")
	refuses("SASL_AUTHENTICATION_FAILED", "refused")
	refuses("different standbys", "shop", "accepted")

	refuses("no records of 1 topic (orders)", "accepted")
	if out, code := g.switchTo("accepted", "--now"); code != 0 || out != "accepted: clients now use "+secured.Addr()+"\n" {
		t.Errorf("exit code %d:\n%s", code, out)
	}

	slow := make(chan bool)
	go func() {
		defer close(slow)
		if out, code := g.switchTo("silent"); code != 1 || !strings.Contains(out, "does not respond") {
			t.Errorf("exit code %d:\n%s", code, out)
		}
	}()
	nc, err := silent.Accept() // the first switch has begun
	if err != nil {
		t.Fatal(err)
	}
	refuses("in progress", "shop")
	nc.Close()
	<-slow

	// A producer that does not use the proxy would write records that nobody copies.
	other, err := kgo.NewClient(kgo.SeedBrokers(old.Addr()), kgo.DefaultProduceTopic("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	writing.Go(func() {
		for ctx.Err() == nil {
			write(other)
			_ = steady.Sleep(ctx, 10*time.Millisecond)
		}
	})
	interrupted, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if report, err := proxyrun.RequestSwitch(interrupted, g.state, []string{"shop"}, false); err == nil {
		t.Errorf("the switch ended before it was interrupted: %s", report)
	}
	write(writer)
	// The proxy notices a moment later that the command has gone.
	g.control.SetCopyLimit(3 * time.Second)
	refuses("a producer is still writing", "shop")
	stop()
	writing.Wait()

	if err := old.Close(); err != nil {
		t.Fatal(err)
	}
	if out, code := g.switchTo("shop"); code != 1 || !strings.Contains(out, "To switch without them, use --now") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	if out, code := g.switchTo("shop", "--now"); code != 0 ||
		!strings.Contains(out, "orders-0: records can be missing, because the source cluster does not respond\n") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	write(writer)
}

// securedBy are the settings of a broker that a single user can log in to.
func securedBy(user, password string) []brokertest.Option {
	return []brokertest.Option{
		brokertest.Set("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
		brokertest.Set("security.inter.broker.protocol", "SASL_PLAINTEXT"),
		brokertest.Set("sasl.enabled.mechanisms", "PLAIN"),
		brokertest.Set("sasl.mechanism.inter.broker.protocol", "PLAIN"),
		brokertest.Set("listener.name.sasl_plaintext.plain.sasl.jaas.config",
			fmt.Sprintf(`org.apache.kafka.common.security.plain.PlainLoginModule required username="%s" password="%s" user_%[1]s="%[2]s";`,
				user, password)),
	}
}

// writeClientSettings writes a properties file with which a user logs in to such a broker.
func writeClientSettings(t *testing.T, user, password string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "client.properties")
	text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=" + fmt.Sprintf(
		`org.apache.kafka.common.security.plain.PlainLoginModule required username="%s" password="%s";`, user, password)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// If clients log in to the brokers themselves, the proxy needs a login of its own to detach the
// standby.
func TestSwitchWithLogins(t *testing.T) {
	t.Parallel()
	old := brokertest.Start(t, securedBy("admin", "hush")...)
	settings := writeClientSettings(t, "admin", "hush")
	follower := brokertest.Start(t, append(securedBy("admin", "hush"), brokertest.Set("branch.follow", old.Addr()),
		brokertest.Set("branch.command.config", settings))...)
	own := ", switch-sasl: {mechanism: PLAIN, user: admin, password: hush}"
	g := startGateway(t, cluster("shop", old.Addr(), follower.Addr(), own)+cluster("without", old.Addr(), follower.Addr(), ""))
	login := kgo.SASL(plain.Auth{User: "admin", Pass: "hush"}.AsMechanism())
	c, err := kgo.NewClient(kgo.SeedBrokers(g.proxy.Addr()), login,
		kgo.DefaultProduceTopic("orders"), kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	write := func(offset int64) {
		t.Helper()
		r := kgo.StringRecord("x")
		if err := c.ProduceSync(t.Context(), r).FirstErr(); err != nil || r.Offset != offset {
			t.Errorf("a record gets offset %d (%v), want %d", r.Offset, err, offset)
		}
	}
	write(0)
	if out, code := g.switchTo("without"); code != 1 || !strings.Contains(out, "see switch-sasl") {
		t.Errorf("without a login, the exit code is %d:\n%s", code, out)
	}
	write(1)
	awaitTopic(t, follower, "orders", login)
	if out, code := g.switchTo("shop"); code != 0 || !strings.Contains(out, "1 topic detached") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	write(2)
}

// Clusters of a proxy that have the same brokers are switched together, because the standby needs a
// source to which nobody writes.
func TestSwitchTogether(t *testing.T) {
	t.Parallel()
	old := brokertest.Start(t)
	prepare(t, old, "orders")
	follower := brokertest.Start(t, brokertest.Set("branch.follow", old.Addr()))
	awaitTopic(t, follower, "orders")
	g := startGateway(t, cluster("shop", old.Addr(), follower.Addr(), "")+cluster("office", old.Addr(), follower.Addr(), ""))
	g.control.SetCopyLimit(3 * time.Second)
	var addrs []string
	for line := range strings.SplitSeq(g.proxy.Ready(), "; ") { // proxy shop on ADDRESS for ADDRESS
		addrs = append(addrs, strings.Fields(line)[3])
	}
	x := startTraffic(t, addrs[1], "orders", 1)
	x.await(100)
	if out, code := g.switchTo("shop"); code != 1 || !strings.Contains(out, "switch both clusters together") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	g.control.SetCopyLimit(time.Minute)
	x.await(100)
	want := fmt.Sprintf("shop: clients now use %s\noffice: clients now use %[1]s\n", follower.Addr())
	if out, code := g.switchTo("shop", "office"); code != 0 || !strings.HasSuffix(out, want) {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	x.await(100)
	x.check(follower)
}
