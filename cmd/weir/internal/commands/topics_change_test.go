package commands

import (
	"context"
	"io"
	"strings"
	"testing"

	"weir/broker/brokertest"
)

func TestChangeTopics(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	type step = func(context.Context, *Session) error
	for _, c := range []struct {
		do   step
		want string
	}{
		{func(ctx context.Context, s *Session) error {
			return s.CreateTopic(ctx, NewTopic{Name: "orders", Partitions: 2, Replicas: 1,
				Settings: map[string]string{"retention.ms": "1000000000", "max.message.bytes": "2000"}})
		}, "SERVER: topic orders created with 2 partitions\n"},
		{func(ctx context.Context, s *Session) error {
			return s.CreateTopic(ctx, NewTopic{Name: "copy", Partitions: -1, Replicas: -1, Like: "orders",
				Settings: map[string]string{"max.message.bytes": "3000"}})
		}, "SERVER: topic copy created with 2 partitions\n"},
		{func(ctx context.Context, s *Session) error { return s.Configs(ctx, []string{"copy"}, false) },
			"SERVER: 2 configs of 1 topic\n\nTOPIC  SETTING            VALUE       FROM\n" +
				"copy   max.message.bytes  3000        topic\ncopy   retention.ms       1000000000  topic\n"},
		{func(ctx context.Context, s *Session) error { return s.AddPartitions(ctx, "orders", 3) },
			"SERVER: topic orders has 3 partitions, 1 of them new\n"},
		{func(ctx context.Context, s *Session) error { return s.AddPartitions(ctx, "orders", 3) },
			"SERVER: topic orders has 3 partitions, 0 of them new\n"},
		{func(ctx context.Context, _ *Session) error {
			lines := Streams{strings.NewReader("a\nb\nc\n"), io.Discard, io.Discard}
			return Produce(ctx, sh.Options, lines, "copy", false)
		}, ""},
		{func(ctx context.Context, s *Session) error { return s.Trim(ctx, "copy", nil, "0") },
			"SERVER: 0 records of topic copy deleted\n"},
		{func(ctx context.Context, s *Session) error { return s.EmptyTopics(ctx, []string{"copy", "orders"}) },
			"SERVER: up to 3 records of topic copy deleted\n\nPARTITION  DELETED  FIRST OFFSET\nP          3        3\n" +
				"SERVER: 0 records of topic orders deleted\n"},
	} {
		// The client chooses the partition of records without a key.
		got := strings.Replace(sh.session(c.do), "\n1          3 ", "\nP          3 ", 1)
		sh.want(strings.Replace(got, "\n0          3 ", "\nP          3 ", 1), c.want)
	}

	compacted := map[string]string{"cleanup.policy": "compact"}
	for _, c := range []struct {
		do   step
		want string
	}{
		{func(ctx context.Context, s *Session) error { return s.AddPartitions(ctx, "orders", 2) },
			"has 3 partitions: partitions can only be added"},
		{func(ctx context.Context, s *Session) error { return s.Trim(ctx, "orders", []int32{4, 1}, "end") },
			"no partition 4"},
		{func(ctx context.Context, s *Session) error {
			err := s.CreateTopic(ctx, NewTopic{Name: "table", Partitions: 1, Replicas: 1, Settings: compacted})
			if err != nil {
				return err
			}
			return s.EmptyTopics(ctx, []string{"table"})
		}, "run: weir configs table cleanup.policy=compact,delete"},
	} {
		s, err := Connect(t.Context(), sh.Options, Streams{Out: io.Discard})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.do(t.Context(), s); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got the error %v, want %q", err, c.want)
		}
		s.Close()
	}
}

// TestTrim deletes the first records of one partition.
func TestTrim(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.create("t", 2)
	sh.writeAt("t", 0, "a1 a2", 1, 2)
	sh.writeAt("t", 1, "b1 b2", 1, 2)
	sh.JSON = true
	sh.want(sh.session(func(ctx context.Context, s *Session) error { return s.Trim(ctx, "t", []int32{1}, "2") }), `{
  "deleted": 2,
  "name": "t",
  "partitions": [
    {
      "partition": 1,
      "deleted": 2,
      "first": 2
    }
  ]
}
`)
	sh.JSON = false
	sh.want(sh.run("", func(ctx context.Context, o Options, std Streams) error {
		return Consume(ctx, o, std, Reading{Topic: "t", Last: new(10)})
	}), "a1\na2\nb2\n")
}

// A dry run says what a deletion then does, and deletes nothing.
func TestDryRun(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.create("t", 2)
	sh.writeAt("t", 0, "a1 a2", 1, 2)
	sh.writeAt("t", 1, "b1", 1) // the ends of the three transactions count as records
	rows := "\n\nPARTITION  DELETED  FIRST OFFSET\n0          1        1\n1          1        1\n"
	for _, c := range []struct {
		do          func(context.Context, *Session) error
		dry, really string
	}{
		{func(ctx context.Context, s *Session) error { return s.Trim(ctx, "t", nil, "1") },
			"SERVER: up to 2 records of topic t would be deleted" + rows, "SERVER: up to 2 records of topic t deleted" + rows},
		{func(ctx context.Context, s *Session) error { return s.DeleteTopics(ctx, []string{"t"}) },
			"SERVER: topic t would be deleted with 4 offsets\n", "SERVER: topic t deleted with 4 offsets\n"},
	} {
		sh.DryRun = true
		sh.want(sh.session(c.do), c.dry)
		sh.want(sh.session(c.do), c.dry)
		sh.DryRun = false
		sh.want(sh.session(c.do), c.really)
	}

	sh.session(func(ctx context.Context, s *Session) error {
		return s.CreateTopic(ctx, NewTopic{Name: "table", Partitions: 1, Replicas: 1,
			Settings: map[string]string{"cleanup.policy": "compact"}})
	})
	sh.DryRun = true
	s, err := Connect(t.Context(), sh.Options, Streams{Out: io.Discard})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	err = s.EmptyTopics(t.Context(), []string{"table"})
	if err == nil || !strings.Contains(err.Error(), "cannot delete records of topic") {
		t.Errorf("the dry run of a refused deletion returns the error %v", err)
	}
}
