package faults

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	changePause = 250 * time.Millisecond
	// A change sets the quota of one of these users to its number. So a delayed change does not
	// undo a later one.
	changeUsers = 400
	// While there is an active controller, no broker may answer from metadata that is older.
	sessionTimeout = 9 * time.Second
	busyFor        = time.Second // what a busy machine may add
	// how long a process that was frozen or cut off may take to receive what it lacks
	catchUpWithin = 2 * time.Second
	// after this time without a change, there may be no active controller
	controllerWithin = 2 * time.Second
)

// changes are changes of the metadata, in their order.
type changes struct {
	mu     sync.Mutex
	acked  []change
	steady time.Time // since then there has been an active controller
}

type change struct {
	n  int
	at time.Time // when it was acknowledged
}

func (c *changes) note(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if len(c.acked) == 0 || now.Sub(c.acked[len(c.acked)-1].at) > controllerWithin {
		c.steady = now
	}
	c.acked = append(c.acked, change{n, now})
}

// expected returns the newest change that every broker must know at a time, or 0.
func (c *changes) expected(at time.Time) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	limit := at.Add(-sessionTimeout - busyFor)
	if len(c.acked) == 0 || c.steady.After(limit) || at.Sub(c.acked[len(c.acked)-1].at) > controllerWithin {
		return 0
	}
	for i := len(c.acked) - 1; i >= 0; i-- {
		if c.acked[i].at.Before(limit) {
			return c.acked[i].n
		}
	}
	return 0
}

// make changes the metadata until ctx ends, through any broker that forwards the change in time.
func (c *changes) make(ctx context.Context, t testing.TB, seeds []string) {
	var brokers []*kgo.Broker
	for _, seed := range seeds {
		client, err := kgo.NewClient(common([]string{seed})...)
		if err != nil {
			t.Error(err)
			return
		}
		defer client.Close()
		brokers = append(brokers, client.SeedBrokers()[0])
	}
	tick := time.NewTicker(changePause)
	defer tick.Stop()
	for n, at := 1, 0; ctx.Err() == nil; n++ {
		request := kmsg.NewPtrAlterClientQuotasRequest()
		user := fmt.Sprint("nobody-", n%changeUsers)
		request.Entries = []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &user}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: float64(n)}},
		}}
		limit, cancel := context.WithTimeout(ctx, time.Second)
		response, err := brokers[at].Request(limit, request)
		cancel()
		if err == nil {
			err = kerr.ErrorForCode(response.(*kmsg.AlterClientQuotasResponse).Entries[0].ErrorCode)
		}
		if err != nil {
			at = (at + 1) % len(brokers)
			continue
		}
		c.note(n)
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// read reads the metadata from one broker until ctx ends, as a client does that knows no other
// broker.
func (c *changes) read(ctx context.Context, t testing.TB, b *node) {
	client, err := kgo.NewClient(common([]string{b.addr})...)
	if err != nil {
		t.Error(err)
		return
	}
	defer client.Close()
	var old time.Time // since then, all answers were too old
	answers, failures := 0, 0
	tick := time.NewTicker(changePause)
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
		request := kmsg.NewPtrDescribeClientQuotasRequest()
		request.Components = []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "user", MatchType: 2}}
		began := time.Now()
		limit, cancel := context.WithTimeout(ctx, time.Second)
		response, err := client.SeedBrokers()[0].Request(limit, request)
		cancel()
		if err != nil {
			failures++
			continue
		}
		answers++
		newest := 0
		for _, entry := range response.(*kmsg.DescribeClientQuotasResponse).Entries {
			newest = max(newest, int(entry.Values[0].Value))
		}
		want := c.expected(began)
		switch {
		case newest >= want:
			old = time.Time{}
		case old.IsZero():
			old = began
		case began.Sub(old) <= catchUpWithin:
		case b.isAlone.Load() && listsAnotherAsFenced(ctx, client, b.id):
			t.Logf("%s: broker %d is alone with old metadata, in which another broker is fenced", began.Format("15:04:05.000"), b.id)
			old = time.Time{}
		default:
			t.Errorf("%s: broker %d has metadata up to change %d, but must have change %d", began.Format("15:04:05.000"), b.id, newest, want)
			return
		}
	}
	t.Logf("broker %d answered %d requests for metadata, and left %d without an answer", b.id, answers, failures)
}

// listsAnotherAsFenced reports whether a broker's metadata lacks one of the other brokers. If that broker then reaches
// nobody, it cannot tell that the two have a controller, and serves clients like the last survivor of a cluster.
func listsAnotherAsFenced(ctx context.Context, client *kgo.Client, self int) bool {
	ctx, cancel := context.WithTimeout(ctx, sessionTimeout)
	defer cancel()
	response, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return false
	}
	others := slices.DeleteFunc(response.Brokers, func(b kmsg.MetadataResponseBroker) bool { return int(b.NodeID) == self })
	return len(others) < brokers-1
}
