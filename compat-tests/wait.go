package compat

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/workload"
)

// WaitLimit is how long a test waits for something that must happen, even on an overloaded machine.
const WaitLimit = 2 * time.Minute

// WaitContext returns a context that ends after WaitLimit. t.Context alone ends after the test, so
// a test that waits for it hangs instead of failing.
func WaitContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), WaitLimit)
	t.Cleanup(cancel)
	return ctx
}

// AwaitMetadata waits until every live broker serves requests from the metadata that the controller has
// now. The client needs Describe on the cluster, and must not use a proxy.
func AwaitMetadata(t testing.TB, client *kgo.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), WaitLimit)
	defer cancel()
	if err := workload.AwaitMetadata(ctx, client); err != nil {
		t.Fatal(err)
	}
}

// AwaitTopics waits until every running broker knows some new topics. Brokers learn of a topic only
// after the controller has responded to its creation. Unlike AwaitMetadata, it also works through a
// proxy, and with earlier versions of Weir.
func AwaitTopics(t testing.TB, client *kgo.Client, topics ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), WaitLimit)
	defer cancel()
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{} // none yet: the client would cache that they are unknown
	cluster, err := q.RequestWith(ctx, client)
	if err != nil {
		t.Fatal(err)
	}
	for i := range topics {
		q.Topics = append(q.Topics, kmsg.MetadataRequestTopic{Topic: &topics[i]})
	}
	isUnknown := func(topic kmsg.MetadataResponseTopic) bool { return len(topic.Partitions) == 0 }
	for _, b := range cluster.Brokers {
		for ; ; time.Sleep(10 * time.Millisecond) {
			r, err := q.RequestWith(ctx, client.Broker(int(b.NodeID)))
			if ctx.Err() != nil {
				t.Fatalf("broker %d does not know the topics %q after %v", b.NodeID, topics, WaitLimit)
			}
			if err != nil || !slices.ContainsFunc(r.Topics, isUnknown) {
				break
			}
		}
	}
}
