package branch_test

import (
	"errors"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	. "weir/broker/internal/remote/branch"
	"weir/internal/testkit/testport"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/proxy"
	"weir/proxy/filter"
)

// hooks is a filter that changes the responses of the source.
type hooks []filter.Hook

func (h hooks) Hooks() []filter.Hook { return h }

// openThrough begins a branch of a topic with 100 records, and reads the source through a filter.
func openThrough(t *testing.T, patience time.Duration, hook filter.Hook) *bed {
	t.Helper()
	b := newBed(t)
	b.createTopic("t", nil)
	b.produceMany("t", 100, 10)
	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{
		Upstream: []string{b.source.Addr()}, Listen: "127.0.0.1:0", BasePort: -1,
		Filters: []filter.Filter{hooks{hook}},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	SetPatience(&b.cfg, patience)
	b.openAt(p.Addr())
	return b
}

// A former leader with a shorter log returns OFFSET_OUT_OF_RANGE for records that the leader has.
func TestOutOfRangeAtFormerLeader(t *testing.T) {
	t.Parallel()
	var fetches atomic.Int32
	b := openThrough(t, testwait.Limit, filter.OnResponse(func(_ *filter.Exchange, r *kmsg.FetchResponse) error {
		if fetches.Add(1) <= 2 {
			p := &r.Topics[0].Partitions[0]
			p.ErrorCode, p.RecordBatches = int16(protocol.OffsetOutOfRange), nil
		}
		return nil
	}))
	if got := listAll(t, b.branch.Part("t", 0), 0, false); len(got) != 100 {
		t.Errorf("got %d records, want 100", len(got))
	}
}

// If the leader's log does end before the records, they are lost, and the branch does not wait.
func TestSourceIsTruncated(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	b.createTopic("t", nil)
	b.produceMany("t", 100, 10)
	b.open()
	b.cfg.Point.Topics[0].Partitions[0].End = 200
	b.reopen()
	p := b.branch.Part("t", 0)
	if _, _, _, err := readOnce(t.Context(), p, 150, false); !errors.Is(err, protocol.OffsetOutOfRange) {
		t.Errorf("records after the end of the source: %v", err)
	}
}

// The only broker that knows a topic is down. The other one has no controller, so it has neither
// learned of the topic nor of the failure. The topic is still there when the cluster recovers.
func TestTopicUnknownToLaggingBroker(t *testing.T) {
	t.Parallel()
	down := netip.MustParseAddrPort(testport.FreeAddress(t))
	var lags atomic.Bool
	// The patience is longer than the time for which a deleted topic must be unknown.
	b := openThrough(t, 3*time.Second, filter.OnResponse(func(_ *filter.Exchange, r *kmsg.MetadataResponse) error {
		if lags.Load() {
			r.Brokers = append(r.Brokers, kmsg.MetadataResponseBroker{
				NodeID: 2, Host: down.Addr().String(), Port: int32(down.Port()),
			})
			for i := range r.Topics {
				r.Topics[i].ErrorCode, r.Topics[i].Partitions = int16(protocol.UnknownTopicOrPartition), nil
			}
		}
		return nil
	}))
	lags.Store(true)
	if err := b.cfg.Source.RefreshTopics(t.Context(), []string{"t"}); err != nil {
		t.Fatal(err)
	}
	p := b.branch.Part("t", 0)
	if _, _, _, err := readOnce(t.Context(), p, 0, false); err == nil || errors.Is(err, protocol.OffsetOutOfRange) {
		t.Errorf("while the broker lags: %v, want an error after which clients retry", err)
	}
	lags.Store(false)
	if got := listAll(t, p, 0, false); len(got) != 100 {
		t.Errorf("got %d records, want 100", len(got))
	}
}
