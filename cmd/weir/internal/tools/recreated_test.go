package tools

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
)

func TestConsumersReadARecreatedTopic(t *testing.T) {
	t.Parallel()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	b := brokertest.Start(t, brokertest.Set("group.share.heartbeat.interval.ms", "200"),
		brokertest.Set("group.share.min.heartbeat.interval.ms", "200"))
	produce := func(values ...string) {
		c := franz(t, b.Addr(), kgo.AllowAutoTopicCreation())
		defer c.Close()
		for _, v := range values {
			must(c.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte(v)}).First())
		}
	}
	admin := franz(t, b.Addr())
	defer admin.Close()
	must(admin.Request(t.Context(), &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "share",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}}}))
	produce("old")

	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	outputs := map[string]*buffer{}
	for args, run := range map[string]func(context.Context, []string, Streams) int{
		"--topic t --from-beginning":           runConsoleConsumer,
		"--topic t --from-beginning --group g": runConsoleConsumer,
		"--topic t --partition 0 --offset 0":   runConsoleConsumer,
		"--include t.* --from-beginning":       runConsoleConsumer,
		"--topic t --group share":              runConsoleShareConsumer,
	} {
		out := new(buffer)
		outputs[args] = out
		running.Go(func() {
			run(ctx, strings.Fields(args+" --bootstrap-server "+b.Addr()), Streams{Out: out, Err: t.Output()})
		})
	}
	await := func(want string) {
		for args, out := range outputs {
			testwait.Condition(t, args+" prints "+want, func() bool { return out.String() == want })
		}
	}
	await("old\n")
	must(kadm.NewClient(admin).DeleteTopic(t.Context(), "t"))
	produce("a", "b", "c")
	await("old\na\nb\nc\n")
}
