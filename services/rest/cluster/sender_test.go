package cluster

import (
	"cmp"
	"fmt"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"weir/internal/testkit/testwait"
)

func recreate(t *testing.T, p *Producer, partitions int32) {
	admin, ctx := kadm.NewClient(p.Client), testwait.Context(t)
	if _, err := admin.DeleteTopic(ctx, "t"); err != nil {
		t.Fatal(err)
	}
	if _, err := admin.CreateTopic(ctx, partitions, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
}

func expectOffset(t *testing.T, p *Producer, d *Delivery, want int) {
	t.Helper()
	if err := p.Wait(testwait.Context(t), d); err != nil || d.Offset != int64(want) {
		t.Fatalf("got offset %d, want %d: %v", d.Offset, want, err)
	}
}

// Each record has its own offset, in order, also if more are sent while the stale ones are repeated.
func TestRecreatedTopicStoresEveryRecord(t *testing.T) {
	for _, ahead := range []int{20, 5} {
		t.Run(fmt.Sprint(ahead, " records ahead"), func(t *testing.T) {
			p := newSmallTopic(t)
			expectOffset(t, p, p.Send(compressible(1)), 0)
			for range 2 {
				recreate(t, p, 1)
				var s Sequence
				var sent []*Delivery
				for i := range 20 {
					for len(sent) < min(i+ahead, 20) {
						sent = append(sent, s.Send(p, &kgo.Record{Topic: "t", Value: []byte(strconv.Itoa(len(sent)))}))
					}
					expectOffset(t, p, sent[i], i)
				}
			}
		})
	}
}

// Before Produce v13, a record reaches the new topic by its name, before the client notices the change.
// The record that is in flight at that moment can be stored twice, but none is lost.
func TestRecreatedTopicWithoutTopicIDs(t *testing.T) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 12)
	p := newSmallTopic(t, kgo.MaxVersions(versions))
	recreate(t, p, 2)
	expectOffset(t, p, p.Send(&kgo.Record{Topic: "t", Partition: 1}), 0)
	recreate(t, p, 2)
	ctx, last := testwait.Context(t), int64(-1)
	for first := p.sender; p.sender == first; p.RefreshMetadata() {
		d := p.Send(compressible(1))
		if err := cmp.Or(p.Wait(ctx, d), ctx.Err()); err != nil || d.Offset <= last {
			t.Fatalf("got offset %d after %d: %v", d.Offset, last, err)
		}
		last = d.Offset
	}
}

func TestSendersAreClosed(t *testing.T) {
	p, ctx := newSmallTopic(t), testwait.Context(t)
	expectClosed := func(s *sender) {
		t.Helper()
		select {
		case <-s.client.Context().Done():
		case <-ctx.Done():
			t.Fatal("the client is still open")
		}
	}
	p.replace(p.sender)
	second := p.sender
	second.misses.Store(maxMisses - 1)
	if p.Wait(ctx, p.Send(&kgo.Record{Topic: "t", Partition: 1})) == nil {
		t.Fatal("the record was stored in a missing partition")
	}
	expectClosed(second)
	d := p.Send(compressible(1))
	p.replace(p.sender)
	expectOffset(t, p, d, 0)
	p.Client.Close()
	expectClosed(p.sender)
}

func TestSequenceWaitsForEarlierSender(t *testing.T) {
	p := newSmallTopic(t, kgo.ProducerLinger(retryPause))
	var s Sequence
	first := s.Send(p, compressible(1))
	p.replace(p.sender)
	second := s.Send(p, compressible(1))
	if !first.isDone() {
		t.Error("the second record could overtake the first")
	}
	expectOffset(t, p, first, 0)
	expectOffset(t, p, second, 1)
}
