package cluster_test

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/config"
	"weir/internal/testkit/testport"
	"weir/internal/testkit/testwait"
)

func recoverNode(t *testing.T, dir string, confirm func(broker.Recovery) error, set ...string) (r broker.Recovery, err error) {
	t.Helper()
	source, err := config.FromSets(append([]string{"listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=" + dir}, set...))
	if err != nil {
		t.Fatal(err)
	}
	static, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	cfg := broker.Config{Settings: static, Logger: slog.New(slog.DiscardHandler)}
	err = cfg.Recover(testwait.Context(t), broker.RecoveryOptions{}, func(asked broker.Recovery) error { r = asked; return confirm(r) })
	return r, err
}

func agree(broker.Recovery) error { return nil }

func wantErrorText(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("error %v, want %q", err, text)
	}
}

// awaitNoController returns when a broker has noticed that the active controller is gone.
func awaitNoController(t *testing.T, b *broker.Broker) {
	t.Helper()
	testbed.Eventually(t, "the broker has no controller", func() bool { return !testbed.NodeOf(b).HasController() })
}

// Voter 3 survives with old metadata and a short log. Node 4 is no voter, has more of both, and keeps
// running.
func TestRecoverQuorum(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c, _ := testbed.StartClusterOf(t, 4, broker.ClusterConfig{Dir: dir, SetOf: func(id int32) []string {
		if id < 4 {
			return nil
		}
		return testbed.BrokersOfFirst(id)
	}})
	x, ctx, third := testbed.NewClusterClient(t, c), testwait.Context(t), filepath.Join(dir, "3")
	do := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	x.Create(t, "t", 1, 3, 4)
	x.Create(t, "gone", 1, 2)
	testbed.Eventually(t, "a record is taken", func() bool { return x.Produce(1, "t", "a") == nil })
	_, err := recoverNode(t, third, agree)
	wantErrorText(t, err, "stop this node first")
	do(c.Stop(3))
	testbed.Eventually(t, "a record is taken", func() bool { return x.Produce(1, "t", "b") == nil })
	x.Create(t, "late", 1, 4)
	_, err = recoverNode(t, third, agree)
	wantErrorText(t, err, "has an active controller")

	do(testbed.Kill(c, 1), testbed.Kill(c, 2))
	awaitNoController(t, c.Broker(4))
	_, err = recoverNode(t, third, func(broker.Recovery) error { return errors.New("declined") })
	wantErrorText(t, err, "declined")
	// An interruption after the first write leaves the new generation with the old metadata.
	metadata, before := filepath.Join(third, "__cluster_metadata"), filepath.Join(t.TempDir(), "before")
	do(os.CopyFS(before, os.DirFS(metadata)))
	_, err = recoverNode(t, third, agree)
	do(err, os.Rename(filepath.Join(metadata, "recovery.json"), filepath.Join(before, "recovery.json")),
		os.RemoveAll(metadata), os.Rename(before, metadata))
	r, err := recoverNode(t, third, agree)
	if err != nil || r.Source != 4 || !slices.Equal(r.Survivors, []int32{3, 4}) || !slices.Equal(r.Lost, []int32{1, 2}) ||
		!slices.Equal(r.Offline, []string{"gone-0"}) {
		t.Fatalf("%+v, %v", r, err)
	}
	_, err = recoverNode(t, third, agree)
	wantErrorText(t, err, "needs no recovery")

	do(c.Restart(ctx, 3))
	x = testbed.NewClusterClient(t, c)
	testbed.Eventually(t, "the longest replica leads", func() bool {
		p, _ := x.Partition("t", 0)
		return p.Leader == 4 && p.LeaderEpoch > 1_000_000 && len(p.ISR) == 2
	})
	wantErrorText(t, c.Restart(ctx, 1), "the cluster was recovered without this node")
	for _, id := range []int32{1, 2} {
		do(os.RemoveAll(filepath.Join(dir, fmt.Sprint(id))), c.Restart(ctx, id))
	}
	awaitVoters(t, c.Broker(3), exactly(1, 2, 3))
	do(c.Stop(4), c.Restart(ctx, 4), c.Stop(1), c.Restart(ctx, 1)) // both have stored the generation
	x = testbed.NewClusterClient(t, c)
	testbed.Eventually(t, "the new replica is in sync", func() bool { p, _ := x.Partition("t", 0); return len(p.ISR) == 3 })
	_, id := x.Partition("t", 0)
	testbed.Eventually(t, "all records are there", func() bool {
		values, _ := x.Read(t, 1, "t", id)
		return slices.Equal(values, []string{"a", "b"})
	})
	if !x.Knows(3, "late") {
		t.Error("the topic that only node 4 knew is lost")
	}
}

// Two old voters elect a controller. They stop when they reach the recovered node, and two empty ones
// join it although they are a majority of controller.quorum.voters.
func TestRecoverStaticVoters(t *testing.T) {
	testbed.Long(t)
	t.Parallel()
	s := startStaticVoters(t)
	s.stop(3, 2, 1)
	if _, err := recoverNode(t, s.dirOf(3), agree, s.set[3]...); err != nil {
		t.Fatal(err)
	}
	s.start(1, 2)
	s.start(3)
	for _, id := range []int32{1, 2} {
		wantErrorText(t, s.nodes[id].Wait(), "the cluster was recovered without this node")
		if err := os.RemoveAll(s.dirOf(id)); err != nil {
			t.Fatal(err)
		}
	}
	createTopicOn(t, s.nodes[3], "one", 1)
	s.start(1, 2)
	awaitVoters(t, s.nodes[3], exactly(1, 2, 3))
	createTopicOn(t, s.nodes[1], "three", 3)
}

// The controller has no credentials for the broker's listener, so the broker must connect to it.
func TestRecoverSecuredCluster(t *testing.T) {
	testbed.Long(t)
	t.Parallel()
	login := "listener.name.controller.plain.sasl.jaas.config="
	addresses := []string{testport.FreeAddress(t), testport.FreeAddress(t), testport.FreeAddress(t)}
	common := []string{
		"controller.listener.names=CONTROLLER", "sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.controller.protocol=PLAIN", login + testbed.PlainLogin,
		fmt.Sprintf("controller.quorum.voters=1@%s,2@%s,3@%s", addresses[0], addresses[1], addresses[2]),
		"listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,BROKERS:SASL_PLAINTEXT",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin",
	}
	s := &staticVoters{t: t, dir: t.TempDir(), set: map[int32][]string{}, nodes: map[int32]*broker.Broker{}}
	for i, address := range addresses {
		s.set[int32(i+1)] = append(slices.Clone(common), "process.roles=controller", fmt.Sprint("node.id=", i+1), "listeners=CONTROLLER://"+address)
	}
	s.set[4] = append(slices.Clone(common), "process.roles=broker", "node.id=4", "listeners=BROKERS://127.0.0.1:0", "inter.broker.listener.name=BROKERS",
		"sasl.mechanism.inter.broker.protocol=PLAIN", "listener.name.brokers.plain.sasl.jaas.config="+strings.ReplaceAll(testbed.PlainLogin, "hush-hush", "other"))
	s.start(1, 2, 3, 4)
	s.stop(1, 2, 3)
	awaitNoController(t, s.nodes[4])
	_, err := recoverNode(t, s.dirOf(3), agree, append(slices.Clone(s.set[3]), login+strings.ReplaceAll(testbed.PlainLogin, "hush-hush", "wrong"))...)
	wantErrorText(t, err, "cannot read the metadata of the node")
	if r, err := recoverNode(t, s.dirOf(3), agree, s.set[3]...); err != nil || !slices.Equal(r.Survivors, []int32{3, 4}) {
		t.Fatalf("%+v, %v", r, err)
	}
	s.start(3)
	testbed.Eventually(t, "the broker serves again", func() bool { return s.nodes[4].CheckReady() == nil })
}

// All controllers are lost. A new one gets the metadata from a broker that does not know its address.
func TestRecoverOnNewNode(t *testing.T) {
	testbed.Long(t)
	t.Parallel()
	c, _ := testbed.StartClusterOf(t, 2, broker.ClusterConfig{Dir: t.TempDir(), SetOf: testbed.BrokersOfFirst})
	createTopicOn(t, c.Broker(2), "t", 2)
	if err := testbed.Kill(c, 1); err != nil {
		t.Fatal(err)
	}
	awaitNoController(t, c.Broker(2))
	set := []string{"cluster.join=" + c.Broker(2).Addr(), "cluster.id=" + c.Broker(2).ClusterID()}
	_, err := recoverNode(t, t.TempDir(), agree, append(set, "node.id=1")...)
	wantErrorText(t, err, "none of the log directories of broker 1")
	dir, set := t.TempDir(), append(set, "node.id=9")
	if _, err := recoverNode(t, dir, agree, set...); err != nil {
		t.Fatal(err)
	}
	if err := testbed.StartOne(t, dir, set...); err != nil {
		t.Fatal(err)
	}
	x := testbed.NewClusterClient(t, c)
	testbed.Eventually(t, "the broker leads again", func() bool { p, _ := x.Partition("t", 0); return p.Leader == 2 && p.LeaderEpoch > 1_000_000 })
}
