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

// A cluster of each released commit is upgraded one broker after the other, under load. It recovers
// after each step, and no record is lost or duplicated. The test builds these commits, so it needs
// the repository's history.
func TestRollingUpgrade(t *testing.T) {
	current, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	for _, commit := range compat.ReleasedCommits {
		isSince := func(first string) bool {
			return slices.Index(compat.ReleasedCommits, commit) >= slices.Index(compat.ReleasedCommits, first)
		}
		layouts := []layout{joined, static}
		if isSince("0ec3bf5") {
			layouts = append(layouts, dedicated)
		}
		for _, quorum := range layouts {
			t.Run(commit+"/"+string(quorum), func(t *testing.T) {
				r := newRun(t, compat.BuildCommit(t, commit), quorum, false)
				r.underLoad(func(w *workload.Workload) {
					r.healed("the start", w)
					upgrade := func(b *node) {
						b.stop()
						b.args[0] = current
						b.begin()
						b.awaitReady()
						r.healed(fmt.Sprint("the upgrade of node ", b.id), w)
					}
					for _, c := range r.controllers {
						upgrade(c)
					}
					for done, i := range r.random.Perm(brokers) {
						b := r.nodes[i]
						upgrade(b)
						reporting := done + 1
						if isSince("f1b4504") {
							reporting = brokers // these releases report their version and health too
						}
						r.checkVersions(current, b, reporting)
						r.some(time.Second, 2*time.Second)
						r.checkOutOfRange(b)
					}
					if quorum == dedicated {
						r.checkLogins()
					}
				})
			})
		}
	}
}

// checkLogins checks the logs since each node's upgrade. Brokers are upgraded last, so theirs are from a time
// without earlier controllers, which try the wrong credentials.
func (r *run) checkLogins() {
	r.t.Helper()
	for _, b := range slices.Concat(r.nodes, r.controllers) {
		log := b.readLog()
		for line := range strings.Lines(log[strings.LastIndex(log, "--- start"):]) {
			if strings.Contains(line, "authentication failed") || strings.Contains(line, "this node's password") {
				r.t.Errorf("node %d logs %s", b.id, line)
			}
		}
	}
}

// checkVersions checks that weir cluster status shows all nodes as alive, and knows the version and
// the health of exactly the given number.
func (r *run) checkVersions(binary string, asked *node, reporting int) {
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
		healthy, unknown := 0, 0
		for _, m := range status.Members {
			switch {
			case m.Broker != "alive":
			case m.Version != "unknown" && m.Health == "ok":
				healthy++
			case m.Version == "unknown" && m.Health == "unknown":
				unknown++
			}
		}
		if healthy == reporting && unknown == brokers-reporting {
			return
		}
		if time.Now().After(limit) {
			r.t.Fatalf("status with %d reporting nodes: %v\n%s", reporting, err, out)
		}
	}
}

// checkOutOfRange checks that a broker rejects an offset beyond its log. It does so only while it
// trusts its metadata, which a controller of any release must be able to confirm.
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
