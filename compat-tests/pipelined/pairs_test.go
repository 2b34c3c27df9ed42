package pipelined

import (
	"math/rand/v2"
	"slices"
	"testing"

	compat "weir/compat-tests"
	"weir/internal/testkit/testseed"
)

var settings = []string{
	"auto.create.topics.enable=false", "super.users=User:ANONYMOUS",
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
}

func TestMain(m *testing.M) { compat.Main(m) }

func TestOneBroker(t *testing.T) {
	comparePairs(t, newTarget(t, compat.Start(t, settings...).Addr, 1))
}

func TestThreeBrokers(t *testing.T) {
	cluster := compat.StartCluster(t, compat.ClusterConfig{Brokers: 3, Settings: settings})
	// At least one of the two forwards its requests to the controller.
	for _, b := range cluster[:2] {
		comparePairs(t, newTarget(t, b.Addr, 3))
	}
}

// TestKafka compares all pairs of requests that the controller handles. Kafka's broker learns of
// their effects only after the response, so other requests may or may not see them.
func TestKafka(t *testing.T) {
	kafka := newTarget(t, compat.SharedKafka(t, "4.4.0", settings...).Addr, 1)
	weir := newTarget(t, compat.Start(t, settings...).Addr, 1)
	for _, first := range controllerRequests {
		for _, second := range controllerRequests {
			compare(t, first, second, weir.newWorld(t, false), kafka.newWorld(t, false), true)
		}
	}
}

func comparePairs(t *testing.T, b *target) {
	seed := testseed.Get(t)
	random := rand.New(rand.NewPCG(seed, 0))
	firsts := slices.Concat(controllerRequests, brokerRequests)
	seconds := slices.Concat(firsts, lastRequests)
	for range 100 {
		first, second := firsts[random.IntN(len(firsts))], seconds[random.IntN(len(seconds))]
		compare(t, first, second, b.newWorld(t, true), b.newWorld(t, true), false)
	}
}

// compare pipelines a pair of requests in one world, and expects the same responses and state as in
// the reference.
func compare(t *testing.T, first, second request, w, reference *world, pipelineReference bool) {
	t.Helper()
	got, want := w.send(first, second, true), reference.send(first, second, pipelineReference)
	// The group coordinator removes the offsets of a deleted topic in the background.
	isRacy := first.name == "delete the topic" && second.usesGroup
	if got != want && !isRacy {
		t.Errorf("%s, then %s: got the responses %q, want %q", first.name, second.name, got, want)
	}
	var state, wantState string
	if !eventually(func() bool { state, wantState = w.state(), reference.state(); return state == wantState }) {
		t.Fatalf("%s, then %s: got the state\n%s\nwant\n%s", first.name, second.name, state, wantState)
	}
	w.remove()
	reference.remove()
}
