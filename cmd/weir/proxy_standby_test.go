package main

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"weir/broker"
	"weir/broker/brokertest"
	"weir/client"
	"weir/internal/testkit/testwait"
)

// weir runs a command, which must succeed, and returns its output.
func weir(t *testing.T, args ...string) string {
	t.Helper()
	var out bytes.Buffer
	if code := run(args, process{out: &out, err: &out}); code != 0 {
		t.Fatalf("weir %v: exit code %d:\n%s", args, code, &out)
	}
	return out.String()
}

// letFollow lets a broker follow another one from now on.
func letFollow(t *testing.T, b, source *broker.Broker) {
	t.Helper()
	weir(t, "kafka-configs", "--bootstrap-server", b.Addr(), "--alter", "--entity-type", "brokers",
		"--entity-default", "--add-config", "branch.follow="+source.Addr())
}

// follows reports whether a broker follows another one.
func follows(t *testing.T, b *broker.Broker) bool {
	t.Helper()
	c, err := client.NewService(client.Properties{"bootstrap.servers": b.Addr()}, "test", io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	settings, err := c.DescribeBroker(t.Context(), 1, "branch.follow")
	if err != nil || settings.Err != nil || len(settings.Entries) != 1 {
		t.Fatalf("%+v (%v)", settings, err)
	}
	return settings.Entries[0].Text() != ""
}

// forwardLater returns an address that accepts connections to a broker, but forwards nothing before
// the channel is closed.
func forwardLater(t *testing.T, b *broker.Broker, begin <-chan struct{}) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	forward := func(client net.Conn) {
		defer client.Close()
		<-begin
		server, err := net.Dial("tcp", b.Addr())
		if err != nil {
			return
		}
		defer server.Close()
		go func() {
			defer server.Close()
			_, _ = io.Copy(server, client)
		}()
		_, _ = io.Copy(client, server)
	}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go forward(client)
		}
	}()
	return l.Addr().String()
}

// A switch can begin as soon as the standby was told to follow: it waits for the first topics.
func TestSwitchToNewFollower(t *testing.T) {
	t.Parallel()
	old := brokertest.Start(t)
	prepare(t, old, "orders")
	begin := make(chan struct{})
	standby := brokertest.Start(t, brokertest.Set("branch.follow", forwardLater(t, old, begin)))
	g := startGateway(t, cluster("shop", old.Addr(), standby.Addr(), ""))
	x := startTraffic(t, g.proxy.Addr(), "orders", 1)
	x.await(100)
	time.AfterFunc(3*time.Second, func() { close(begin) })
	if out, code := g.switchTo("shop"); code != 0 || !strings.Contains(out, "1 topic detached\n") {
		t.Fatalf("exit code %d:\n%s", code, out)
	}
	x.await(100)
	x.check(standby)
	if follows(t, standby) {
		t.Error("the standby still follows")
	}
}

// A standby without topics stops following too. Otherwise it would copy topics that are created in
// the first cluster later.
func TestSwitchWithoutTopics(t *testing.T) {
	t.Parallel()
	old := brokertest.Start(t)
	standby := brokertest.Start(t, brokertest.Set("branch.follow", old.Addr()))
	if !follows(t, standby) {
		t.Fatal("the standby does not follow")
	}
	var out bytes.Buffer
	if code := run([]string{"branch", "detach", "-b", standby.Addr()}, process{out: &out, err: &out}); code != 1 ||
		!strings.Contains(out.String(), "none of its topics yet") {
		t.Errorf("weir branch detach: exit code %d:\n%s", code, &out)
	}
	g := startGateway(t, cluster("shop", old.Addr(), standby.Addr(), ""))
	want := fmt.Sprintf("%s: 0 topics detached\nshop: clients now use %[1]s\n", standby.Addr())
	if out, code := g.switchTo("shop"); code != 0 || out != want {
		t.Errorf("exit code %d:\n%s\nwant\n%s", code, out, want)
	}
	if follows(t, standby) {
		t.Error("the standby still follows after a switch")
	}
	letFollow(t, standby, old)
	weir(t, "branch", "detach", "--now", "-b", standby.Addr())
	if follows(t, standby) {
		t.Error("the standby still follows after weir branch detach --now")
	}
}

// If the proxy's login may change the settings of topics only, clients go on in the standby, whose
// topics were detached, and the command says what is left to do.
func TestSwitchWithFewPermissions(t *testing.T) {
	t.Parallel()
	secured := func(more ...brokertest.Option) *broker.Broker {
		return brokertest.Start(t, append(append(securedBy("admin", "hush"),
			brokertest.Set("listener.name.sasl_plaintext.plain.sasl.jaas.config",
				`org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="hush" `+
					`user_admin="hush" user_gateway="quiet";`),
			brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
			brokertest.Set("super.users", "User:admin")), more...)...)
	}
	login := kgo.SASL(plain.Auth{User: "admin", Pass: "hush"}.AsMechanism())
	old := secured()
	settings := writeClientSettings(t, "admin", "hush")
	standby := secured(brokertest.Set("branch.follow", old.Addr()), brokertest.Set("branch.command.config", settings))
	for _, b := range []*broker.Broker{old, standby} {
		allow := []string{"kafka-acls", "--bootstrap-server", b.Addr(), "--command-config", settings, "--add",
			"--allow-principal", "User:gateway"}
		weir(t, append(allow, "--topic", "*", "--operation", "Describe", "--operation", "DescribeConfigs",
			"--operation", "AlterConfigs")...)
		weir(t, append(allow, "--group", "*", "--operation", "Describe")...)
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(old.Addr()), login)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	awaitTopic(t, standby, "orders", login)
	g := startGateway(t, cluster("shop", old.Addr(), standby.Addr(),
		", switch-sasl: {mechanism: PLAIN, user: gateway, password: quiet}"))
	out, code := g.switchTo("shop")
	if code != 0 || !strings.Contains(out, "until you remove branch.follow") ||
		!strings.HasSuffix(out, "clients now use "+standby.Addr()+"\n") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	writer, err := kgo.NewClient(kgo.SeedBrokers(g.proxy.Addr()), login, kgo.DefaultProduceTopic("orders"),
		kgo.RecordDeliveryTimeout(30*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	if err := writer.ProduceSync(t.Context(), kgo.StringRecord("x")).FirstErr(); err != nil {
		t.Error("after the switch:", err)
	}
}

// A topic that was deleted in the first cluster holds up no switch. If another topic has its name,
// the command names both ways out, because only the user knows which records are the right ones.
func TestSwitchAfterDeletedTopics(t *testing.T) {
	t.Parallel()
	old := brokertest.Start(t)
	standby := brokertest.Start(t, brokertest.Set("branch.follow", old.Addr()))
	for _, topic := range []string{"again.1", "gone", "kept"} {
		prepare(t, old, topic)
		awaitTopic(t, standby, topic)
	}
	weir(t, "topics", "delete", "gone", "-b", old.Addr())
	weir(t, "topics", "delete", "again.1", "-b", old.Addr())
	weir(t, "topics", "create", "again.1", "-b", old.Addr())
	g := startGateway(t, cluster("shop", old.Addr(), standby.Addr(), ""))
	advice := "weir topics delete again.1 -b " + standby.Addr()
	keep := `weir branch detach --now --topics 'again\.1' -b ` + standby.Addr()
	var out string
	var code int
	testwait.Condition(t, "the standby has noticed the new topic", func() bool {
		out, code = g.switchTo("shop")
		return code == 0 || strings.Contains(out, advice)
	})
	if code != 1 || !strings.Contains(out, keep) || strings.Contains(out, "gone") {
		t.Fatalf("exit code %d:\n%s", code, out)
	}
	weir(t, "topics", "delete", "again.1", "-b", standby.Addr())
	awaitTopic(t, standby, "again.1")
	if out, code := g.switchTo("shop"); code != 0 || !strings.Contains(out, "3 topics detached\n") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	awaitTopic(t, standby, "gone")
}
