package faults

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	compat "weir/compat-tests"
	"weir/internal/testkit/workload"
)

// The tests build these releases, so they need the repository's history.
const (
	firstRelease   = "0961f29"
	rollingRelease = "994f6ac" // the first from which a rolling upgrade works
)

func currentBinary(t *testing.T) string {
	t.Helper()
	binary, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	return binary
}

// A cluster is upgraded one node after the other, under load. It recovers after each step, and no
// record is lost or duplicated.
func TestRollingUpgrade(t *testing.T) {
	current := currentBinary(t)
	for _, quorum := range []layout{joined, static, dedicated} {
		t.Run(string(quorum), func(t *testing.T) {
			r := newRun(t, compat.BuildCommit(t, rollingRelease), quorum, false)
			r.underLoad(func(w *workload.Workload) {
				r.healed("the start", w)
				upgrade := func(b *node) {
					b.stop()
					startWith(current, b)
					r.healed(fmt.Sprint("the upgrade of node ", b.id), w)
				}
				for _, c := range r.controllers {
					upgrade(c)
				}
				for _, i := range r.random.Perm(brokers) {
					b := r.nodes[i]
					upgrade(b)
					r.checkVersions(current, b)
					r.some(time.Second, 2*time.Second)
					r.checkOutOfRange(b)
				}
				if quorum == dedicated {
					r.checkLogins()
				}
			})
			r.checkNoneTooOld()
		})
	}
}

// A cluster of the first release is upgraded by stopping all nodes. The records, groups and
// transactions of the load continue, and so do a config and an idle group's offset.
func TestUpgradeByStoppingAllNodes(t *testing.T) {
	current := currentBinary(t)
	for _, quorum := range []layout{joined, static} {
		t.Run(string(quorum), func(t *testing.T) {
			r := newRun(t, compat.BuildCommit(t, firstRelease), quorum, false)
			r.underLoad(func(w *workload.Workload) {
				r.healed("the start", w)
				checkIdleState := r.storeIdleState()
				for _, b := range r.nodes {
					b.stop()
				}
				startWith(current, r.nodes...)
				r.healed("the upgrade", w)
				checkIdleState()
				r.checkVersions(current, r.nodes[0])
				r.checkOutOfRange(r.nodes[0])
			})
			r.checkNoneTooOld()
		})
	}
}

const tooOldRemedy = "upgrade all nodes to release " + rollingRelease + " first, or stop all nodes"

// A user begins a rolling upgrade at the first release, reads the remedy, stops all nodes, and forgets
// to upgrade one. That node is rejected with the same remedy. No record is lost or duplicated.
func TestTooOldRelease(t *testing.T) {
	current := currentBinary(t)
	r := newRun(t, compat.BuildCommit(t, firstRelease), static, false)
	r.underLoad(func(w *workload.Workload) {
		r.healed("the start", w)
		first, second, forgotten := r.nodes[0], r.nodes[1], r.nodes[2]
		first.stop()
		startWith(current, first)
		r.awaitRemedy(first)
		for _, b := range r.nodes {
			b.stop()
		}

		startWith(current, first, second)
		forgotten.begin()
		select {
		case <-forgotten.exited:
		case <-forgotten.ready:
			t.Fatal("the cluster has admitted a node of the first release")
		case <-time.After(startWithin):
			t.Fatalf("the rejected node is still starting after %v", startWithin)
		}
		r.awaitRemedy(forgotten)
		r.awaitRemedy(first, second)
		startWith(current, forgotten)
		r.healed("the upgrade", w)
	})
}

// startWith starts stopped nodes with a binary, and waits until all are ready.
func startWith(binary string, nodes ...*node) {
	for _, b := range nodes {
		b.args[0] = binary
		b.begin()
	}
	for _, b := range nodes {
		b.awaitReady()
	}
}

func (b *node) readLogSinceStart() string {
	log := b.readLog()
	return log[strings.LastIndex(log, "--- start"):]
}

func (b *node) hasLoggedRemedy() bool { return strings.Contains(b.readLogSinceStart(), tooOldRemedy) }

// awaitRemedy waits until one of the nodes has logged the remedy for a release that is too old.
func (r *run) awaitRemedy(nodes ...*node) {
	r.t.Helper()
	// Another process reports no write to its log, so the test polls it.
	for limit := time.Now().Add(healWithin); !slices.ContainsFunc(nodes, (*node).hasLoggedRemedy); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(limit) {
			r.t.Fatalf("the log of node %d lacks the remedy:\n%s", nodes[0].id, nodes[0].readLogSinceStart())
		}
	}
}

func (r *run) checkNoneTooOld() {
	r.t.Helper()
	for _, b := range slices.Concat(r.nodes, r.controllers) {
		if b.hasLoggedRemedy() {
			r.t.Errorf("node %d takes another for too old:\n%s", b.id, b.readLogSinceStart())
		}
	}
}

// storeIdleState stores a config and a group's offset that no client renews, and returns their check.
func (r *run) storeIdleState() (check func()) {
	const name, retention = "idle", "123456789"
	t, admin := r.t, kadm.NewClient(r.admin)
	if _, err := admin.CreateTopic(t.Context(), 1, brokers, map[string]*string{"retention.ms": new(retention)}, name); err != nil {
		t.Fatal(err)
	}
	compat.AwaitTopics(t, r.admin, name)
	var offsets kadm.Offsets
	offsets.AddOffset(name, 0, 7, -1)
	if err := admin.CommitAllOffsets(t.Context(), name, offsets); err != nil {
		t.Fatal(err)
	}
	return func() {
		committed, err := admin.FetchOffsets(t.Context(), name)
		if o, _ := committed.Lookup(name, 0); err != nil || o.At != 7 {
			t.Errorf("the idle group has the offset %+v, want 7; error: %v", o, err)
		}
		configs, err := admin.DescribeTopicConfigs(t.Context(), name)
		isKept := func(c kadm.Config) bool { return c.Key == "retention.ms" && c.MaybeValue() == retention }
		if err != nil || !slices.ContainsFunc(configs[0].Configs, isKept) {
			t.Errorf("the topic has lost its retention.ms; error: %v", err)
		}
	}
}

// checkLogins checks the logs since each node's upgrade.
func (r *run) checkLogins() {
	r.t.Helper()
	for _, b := range slices.Concat(r.nodes, r.controllers) {
		for line := range strings.Lines(b.readLogSinceStart()) {
			if strings.Contains(line, "authentication failed") || strings.Contains(line, "this node's password") {
				r.t.Errorf("node %d logs %s", b.id, line)
			}
		}
	}
}

// checkVersions checks that weir cluster status shows all nodes as alive, and knows their versions and health.
func (r *run) checkVersions(binary string, asked *node) {
	r.t.Helper()
	// On a busy machine, a node can miss the second that it has to respond.
	for limit := time.Now().Add(healWithin); ; time.Sleep(200 * time.Millisecond) {
		out, err := exec.Command(binary, "cluster", "status", "--json", "--bootstrap-server", asked.addr).Output()
		var status struct {
			Members []struct{ Broker, Version, Health string }
		}
		if err == nil {
			err = json.Unmarshal(out, &status)
		}
		healthy := 0
		for _, m := range status.Members {
			if m.Broker == "alive" && m.Version != "unknown" && m.Health == "ok" {
				healthy++
			}
		}
		if healthy == brokers {
			return
		}
		if time.Now().After(limit) {
			r.t.Fatalf("the status lacks healthy nodes: %v\n%s", err, out)
		}
	}
}

// checkOutOfRange checks that a broker rejects an offset beyond its log. It does so only while it
// trusts its metadata, which a controller of either release must be able to confirm.
func (r *run) checkOutOfRange(leader *node) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), healWithin)
	defer cancel()
	topic := fmt.Sprint("empty-", leader.id)
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{int32(leader.id)}}}}}
	if _, err := create.RequestWith(ctx, r.admin); err != nil {
		r.t.Fatal(err)
	}
	compat.AwaitTopics(r.t, r.admin, topic)
	consumer, err := kgo.NewClient(kgo.SeedBrokers(leader.addr), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NoResetOffset().At(1)}}))
	if err != nil {
		r.t.Fatal(err)
	}
	defer consumer.Close()
	if err := consumer.PollFetches(ctx).Err(); !errors.Is(err, kerr.OffsetOutOfRange) {
		r.t.Fatalf("a consumer beyond the end of a log of broker %d got %v, want OFFSET_OUT_OF_RANGE", leader.id, err)
	}
	if _, err := kadm.NewClient(r.admin).DeleteTopic(ctx, topic); err != nil {
		r.t.Fatal(err)
	}
}
