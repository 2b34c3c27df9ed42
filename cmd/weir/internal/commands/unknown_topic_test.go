package commands

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"weir/broker/brokertest"
)

// The first record creates a topic, and a user who has mistyped the name reads that.
func TestProduceToNewTopic(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	var errs strings.Builder
	produce := func(input, topic string) {
		t.Helper()
		errs.Reset()
		if err := Produce(t.Context(), sh.Options, Streams{strings.NewReader(input), io.Discard, &errs}, topic,
			false); err != nil {
			t.Fatal(err)
		}
	}
	produce("", "orders")
	sh.want(sh.session(func(ctx context.Context, s *Session) error { return s.Topics(ctx) }), "SERVER: 0 topics\n")
	produce("one\n", "orders")
	sh.want(errs.String(), sh.Server+": topic orders does not exist yet, so the first record creates it\n"+
		sh.Server+": 1 record written to topic orders\n")
	produce("two\n", "ordres")
	if !strings.Contains(errs.String(), "Did you mean orders?") {
		t.Errorf("got %s", errs.String())
	}
	sh.want(sh.run("", func(ctx context.Context, o Options, std Streams) error {
		return Consume(ctx, o, std, Reading{Topic: "orders"})
	}), "one\n")
}

// A broker can leave it to administrators to create topics.
func TestProduceCreatesNoTopic(t *testing.T) {
	old := creation
	creation = 100 * time.Millisecond
	t.Cleanup(func() { creation = old })
	server := brokertest.Start(t, brokertest.Set("auto.create.topics.enable", "false")).Addr()
	err := Produce(t.Context(), Options{Server: server}, Streams{strings.NewReader("x\n"), io.Discard, io.Discard}, "t",
		false)
	if err == nil || !strings.Contains(err.Error(), "weir topics create t -b "+server+" creates it") {
		t.Errorf("got the error %v", err)
	}
}
