package commands

import (
	"context"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/proxy"
	"weir/proxy/filter"
)

// slow is a filter that delays the first response with records.
type slow struct{ first *sync.Once }

func (s slow) Hooks() []filter.Hook {
	return []filter.Hook{filter.OnResponse(func(_ *filter.Exchange, r *kmsg.FetchResponse) error {
		if len(r.Topics) > 0 && len(r.Topics[0].Partitions[0].RecordBatches) > 0 {
			s.first.Do(func() { <-time.After(3300 * time.Millisecond) })
		}
		return nil
	})}
}

// Consume prints all records, however long the brokers take.
func TestConsumeWaitsForSlowBrokers(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{Upstream: []string{b.Addr()}, Listen: "127.0.0.1:0",
		Filters: []filter.Filter{slow{new(sync.Once)}}}}})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	sh := shell{t, Options{Server: p.Addr()}}
	sh.create("t", 1)
	sh.run("one\ntwo\n", func(ctx context.Context, o Options, std Streams) error {
		return Produce(ctx, o, std, "t", false)
	})
	sh.want(sh.run("", func(ctx context.Context, o Options, std Streams) error {
		return Consume(ctx, o, std, Reading{Topic: "t"})
	}), "one\ntwo\n")
}

// endless is an input that has some lines. When they are read, the user presses Ctrl-C.
type endless struct {
	lines  io.Reader
	cancel func()
	end    chan struct{} // closed after the test
}

func (e endless) Read(b []byte) (int, error) {
	n, err := e.lines.Read(b)
	if err == io.EOF {
		e.cancel()
		<-e.end // a terminal waits forever
	}
	return n, err
}

// The lines that were read before Ctrl-C are written.
func TestProduceUntilInterrupted(t *testing.T) {
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.create("t", 1)
	ctx, cancel := context.WithCancel(t.Context())
	end := make(chan struct{})
	t.Cleanup(func() { close(end) })
	var errs strings.Builder
	err := Produce(ctx, sh.Options, Streams{endless{strings.NewReader("one\ntwo\n"), cancel, end}, io.Discard, &errs},
		"t", false)
	if err != context.Canceled {
		t.Errorf("%v\n%s", err, errs.String())
	}
	sh.want(sh.run("", func(ctx context.Context, o Options, std Streams) error {
		return Consume(ctx, o, std, Reading{Topic: "t"})
	}), "one\ntwo\n")
}
