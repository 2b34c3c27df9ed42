package redrive

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/broker/brokertest"
	"weir/client"
	"weir/client/fetch"
	"weir/internal/testkit/testwait"
)

func TestLostResponses(t *testing.T) {
	b := start(t)
	want := b.fill(600, "orders")
	for _, key := range []string{"AddPartitionsToTxn", "Produce", "AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn"} {
		b.control.Inject(brokertest.Fault{Keys: []string{key}, LoseResponse: true})
	}
	b.control.Inject(brokertest.Fault{Keys: []string{"Produce"}, Error: "NOT_LEADER_OR_FOLLOWER"})
	b.run(Options{}, "map[orders:600] failed=0 <nil>")
	b.has("orders", want["orders"]...)
}

// The rejection of a repeated request says nothing about the first attempt.
func TestRejectionAfterLostResponse(t *testing.T) {
	b := start(t)
	want := b.fill(1, "orders")
	b.control.Inject(brokertest.Fault{Keys: []string{"Produce"}, LoseResponse: true})
	b.control.Inject(brokertest.Fault{Keys: []string{"Produce"}, Error: "INVALID_RECORD"})
	b.run(Options{}, "map[] failed=0 cannot write")
	b.run(Options{}, "map[orders:1] failed=0 <nil>")
	b.hasWith(fetch.ReadCommitted, "orders", want["orders"])
}

func TestCancellationCompletesTheTransaction(t *testing.T) {
	b := start(t)
	want := b.fill(600, "orders")
	stall := b.control.Inject(brokertest.Fault{Keys: []string{"TxnOffsetCommit"}, Delay: time.Hour})
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		_, err := Run(ctx, b.client, Options{Source: "dead"})
		ended <- err
	}()
	stall.Wait(1)
	cancel()
	stall.Remove()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	b.run(Options{}, "map[orders:100] failed=0 <nil>")
	b.has("orders", want["orders"]...)
}

func TestConcurrentRuns(t *testing.T) {
	b := start(t)
	want := b.fill(3000, "orders")
	var running sync.WaitGroup
	var launch func(more int)
	launch = func(more int) {
		if more == 0 {
			return
		}
		next := sync.OnceFunc(func() { launch(more - 1) })
		running.Go(func() {
			_, err := Run(t.Context(), b.client, Options{Source: "dead", Progress: func(Result) { next() }})
			t.Log(err)
		})
	}
	launch(4)
	running.Wait()
	b.hasWith(fetch.ReadCommitted, "orders", want["orders"])
}

func TestUnreadablePartition(t *testing.T) {
	b := start(t)
	b.fill(1, "orders")
	b.control.Inject(brokertest.Fault{Keys: []string{"Fetch"}, Topic: "dead", Error: "CORRUPT_MESSAGE"})
	b.run(Options{}, "map[] failed=0 cannot read partition 0")
	b.run(Options{}, "map[orders:1] failed=0 <nil>")
}

// Each error names the next of the documented permissions, and these suffice.
func TestPermissions(t *testing.T) {
	b := start(t, brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
		brokertest.Set("allow.everyone.if.no.acl.found", "true"))
	want := b.fill(4, "orders")
	allow := func(user string, acls *kadm.ACLBuilder, operation kadm.ACLOperation) {
		acls.Allow("User:" + user).AllowHosts("*").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(operation)
		b.must(b.admin.CreateACLs(t.Context(), acls))
		testwait.Condition(t, "the ACLs", func() bool {
			found, err := b.admin.DescribeACLs(t.Context(), acls)
			return err == nil && len(found[len(found)-1].Described) > 0
		})
	}
	const prefix = "weir-redrive-"
	allow("other", kadm.NewACLs().Topics("dead", "orders").Groups(prefix).TransactionalIDs(prefix), kadm.OpAll)
	for _, step := range []struct {
		lacks     string
		acls      *kadm.ACLBuilder
		operation kadm.ACLOperation
	}{
		{"Describe on topic dead", kadm.NewACLs().Topics("dead", "orders"), kadm.OpDescribe},
		{"Read on group " + prefix, kadm.NewACLs().Groups(prefix), kadm.OpRead},
		{"Write on transactional id " + prefix, kadm.NewACLs().TransactionalIDs(prefix), kadm.OpWrite},
		{"Read on topic dead", kadm.NewACLs().Topics("dead"), kadm.OpRead},
		{"Write on topic orders", kadm.NewACLs().Topics("orders"), kadm.OpWrite},
	} {
		b.client.Client.PurgeTopicsFromClient("dead", "orders") // from the metadata cache
		b.run(Options{}, "map[] ", "the user lacks "+step.lacks)
		allow("ANONYMOUS", step.acls, step.operation)
	}
	b.run(Options{Where: b.where("@key < 2")}, "map[orders:2] failed=0 <nil>")
	allow("ANONYMOUS", kadm.NewACLs().Topics("orders"), kadm.OpRead)

	// Finding the other groups needs no permission on the cluster.
	b.must(b.admin.CreateACLs(t.Context(), kadm.NewACLs().Clusters().Allow("User:other").AllowHosts("*").Operations(kadm.OpAll)))
	testwait.Condition(t, "the cluster's ACL", func() bool {
		_, err := b.admin.ListPartitionReassignments(t.Context(), kadm.TopicsSet{"dead": {0: {}}})
		return client.IsDenied(err)
	})
	b.storeLegacy("", "@key = 7", pendingFrom(3))
	b.run(Options{}, "map[] failed=0 "+ErrUncertain.Error())
	b.run(Options{Where: b.where("@key = 7")}, "map[] failed=0 <nil>")
	b.run(Options{To: "orders", Where: b.where("@key = 2")}, "map[orders:1] failed=0 <nil>")
	b.run(Options{}, "map[orders:1] failed=0 <nil>")
	b.has("orders", want["orders"]...)
}

// Each transaction runs out of time after one batch.
func TestSlowBrokers(t *testing.T) {
	b := start(t)
	b.create("small", 1, "max.message.bytes=100")
	b.write(from("small", 0, "a"), from("orders", 1, "b"), from("small", 0, "the quick brown fox jumps over a lazy dog"),
		from("later", 0, "c"), from("orders", 0, "d"), from("small", 0, "e"))
	ctx, cancel := context.WithCancel(t.Context())
	r, err := Run(ctx, b.client, Options{Source: "dead", sendTime: -1, Progress: func(Result) { cancel() }})
	if !errors.Is(err, context.Canceled) || r.Done != 1 {
		t.Fatalf("%+v, %v", r, err)
	}
	b.run(Options{sendTime: -1}, "failed=2 <nil>", "2: topic small rejected")
	b.create("later", 1)
	b.run(Options{}, "map[later:1] failed=1 <nil>")
	b.has("small", "0:a", "0:e")
	b.has("orders", "0:d", "1:b")
}

func TestMaskedAndEncryptedRecords(t *testing.T) {
	b := start(t)
	b.create("other", 1)
	const secret, origin = "\xeeWE\x01...", "__connect.errors.topic=orders"
	masked, sealed := dead("", "weir-mask=x"), dead(secret)
	masked.Topic, sealed.Topic = "orders", "orders"
	b.write(masked, sealed)
	b.write(dead("", origin, "weir-mask=x"), dead(secret, origin), dead("", origin, "card="+secret))
	for _, offset := range []string{"0", "1"} {
		b.write(dead("", sharePrefix+"topic=orders", sharePrefix+"partition=0", sharePrefix+"offset="+offset))
	}
	b.run(Options{To: "other"}, "map[] failed=5 <nil>", "0: the proxy's mask", "1: it is encrypted")
	b.run(Options{Where: b.where("id = 1")}, "map[] failed=5 <nil>")
	b.run(Options{}, "map[orders:1] failed=4 <nil>") // an original stays readable in its own topic
}

// A record that has passed a retry topic returns to its main topic once, with or without To.
func TestExcludingReturnedRecords(t *testing.T) {
	b := start(t)
	b.write(dead("a", "kafka_dlt-original-topic=orders", "kafka_dlt-original-topic=orders-retry"), dead("b"))
	b.run(Options{}, "map[orders:1] failed=1 <nil>\n[]")
	b.run(Options{To: "orders", DryRun: true}, "map[orders:1] failed=0 <nil>")
	b.run(Options{To: "orders", Where: b.where("@headers.kafka_dlt-original-topic != orders")}, "map[orders:1] failed=0")
	b.run(Options{}, "map[] failed=1 <nil>") // b has no original topic
	b.run(Options{To: "orders"}, "map[] failed=0 <nil>")
}

func TestLargeBatchesAreSplit(t *testing.T) {
	b := start(t)
	large := strings.Repeat("x", maxBatchBytes)
	b.write(from("orders", 0, "a"+large), from("orders", 0, "b"+large))
	transactions := 0
	b.run(Options{sendTime: -1, Progress: func(Result) { transactions++ }}, "map[orders:2] failed=0 <nil>")
	if b.has("orders", "0:axxxxxxxxx", "0:bxxxxxxxxx"); transactions != 2 {
		t.Errorf("%d transactions", transactions)
	}
}
