package commands

import (
	"context"
	"strings"
	"testing"

	"weir/broker/brokertest"
)

// The lists of topics say where the older records of a branch come from, and how many are here.
func TestOlderRecords(t *testing.T) {
	t.Parallel()
	source := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	source.run("1\n2\n3\n4\n", func(ctx context.Context, o Options, s Streams) error { return Produce(ctx, o, s, "orders", false) })
	branch := shell{t, Options{Server: brokertest.Start(t, brokertest.Branch(source.Server)).Addr()}}
	show := func(name ...string) string {
		text := branch.session(func(ctx context.Context, s *Session) error { return s.ShowTopics(ctx, name) })
		return strings.ReplaceAll(text, source.Server, "SOURCE")
	}
	branch.want(show(), `SERVER: 1 topic

TOPIC   PARTITIONS  REPLICAS  OFFSETS  PROBLEM  OLDER RECORDS
orders  1           1         4                 from SOURCE, 0% copied
`)
	branch.run("5\n", func(ctx context.Context, o Options, s Streams) error { return Produce(ctx, o, s, "orders", false) })
	branch.want(branch.run("", func(ctx context.Context, o Options, s Streams) error {
		return Consume(ctx, o, s, Reading{Topic: "orders"})
	}), "1\n2\n3\n4\n5\n")
	branch.want(show("orders"), `SERVER: topic orders, 1 partition, remote records from SOURCE, 100% copied

PARTITION  LEADER  REPLICAS  IN SYNC  FIRST OFFSET  NEXT OFFSET
0          1       1         1        0             5
`)
	branch.JSON = true
	want := `"older": {
      "source": "SOURCE",
      "records": 4,
      "here": 4
    }`
	if got := show(); !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}
