package consumer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
)

// startPool returns a pool for a broker with a topic, "orders", that has the records 0 to n-1 in
// one partition.
func startPool(t *testing.T, n int) *Pool {
	t.Helper()
	options := []kgo.Opt{
		kgo.SeedBrokers(brokertest.Start(t).Addr()), kgo.MetadataMinAge(10 * time.Millisecond),
	}
	client, err := kgo.NewClient(append(options, kgo.AllowAutoTopicCreation())...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	for i := range n {
		r := &kgo.Record{Topic: "orders", Value: fmt.Append(nil, i)}
		if err := client.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	p := NewPool(Config{
		Client: options, Admin: kadm.NewClient(client), Idle: time.Hour, Limit: 10,
		Log: slog.New(slog.DiscardHandler),
	})
	t.Cleanup(p.Close)
	return p
}

// subscribe creates an instance that reads the topic as a member of group g.
func subscribe(t *testing.T, p *Pool, name string, s Settings) *Instance {
	t.Helper()
	key := Key{"g", name}
	if err := p.Create(key, s); err != nil {
		t.Fatal(err)
	}
	var found *Instance
	err := p.UseInstance(key, func(i *Instance) error {
		found = i
		return i.Subscribe(t.Context(), []string{"orders"})
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// read reads until there are more bytes than minBytes.
func read(ctx context.Context, i *Instance, l Limits) ([]string, error) {
	var values []string
	l.Wait = time.Minute
	err := i.Read(ctx, l, func(r *kgo.Record) error {
		values = append(values, string(r.Value))
		return nil
	})
	return values, err
}

func mustRead(t *testing.T, i *Instance, l Limits, want ...string) {
	t.Helper()
	if got, err := read(t.Context(), i, l); err != nil || !slices.Equal(got, want) {
		t.Errorf("got the records %v, %v, want %v", got, err, want)
	}
}

var three = Limits{MinBytes: 2, MaxBytes: 4} // bytes; each record has one

// TestNextInstance reads some records with one instance, and the others with the next. The first
// instance commits what its client has read, and not what it has fetched.
func TestNextInstance(t *testing.T) {
	p := startPool(t, 6)
	for i, want := range [][]string{{"0", "1", "2"}, {"3", "4", "5"}} {
		name := fmt.Sprint(i)
		mustRead(t, subscribe(t, p, name, Settings{Reset: ResetEarliest}), three, want...)
		if err := p.Delete(Key{"g", name}); err != nil {
			t.Fatal(err)
		}
	}
}

// TestManualCommit does the same without commits, so that each instance reads the same records.
func TestManualCommit(t *testing.T) {
	p := startPool(t, 3)
	for i := range 2 {
		s := Settings{Reset: ResetEarliest, ManualCommit: true}
		mustRead(t, subscribe(t, p, fmt.Sprint(i), s), three, "0", "1", "2")
		if err := p.Delete(Key{"g", fmt.Sprint(i)}); err != nil {
			t.Fatal(err)
		}
	}
}

// TestLostClient reads the records again that a client did not get, because it has disconnected.
func TestLostClient(t *testing.T) {
	p := startPool(t, 3)
	i := subscribe(t, p, "a", Settings{Reset: ResetEarliest})
	ctx, cancel := context.WithCancel(t.Context())
	err := i.Read(ctx, Limits{Wait: time.Minute, MinBytes: -1, MaxBytes: 100},
		func(*kgo.Record) error {
			cancel()
			return nil
		})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("the read ends with %v", err)
	}
	mustRead(t, i, three, "0", "1", "2")
}

// TestRefusedRecord stops before a record that cannot be decoded, until the client moves on.
func TestRefusedRecord(t *testing.T) {
	p := startPool(t, 3)
	i := subscribe(t, p, "a", Settings{Reset: ResetEarliest})
	bad := errors.New("bad")
	for _, want := range []struct {
		records int
		err     error
	}{{1, nil}, {0, bad}, {0, bad}} {
		n := 0
		err := i.Read(t.Context(), Limits{Wait: time.Minute, MinBytes: 2, MaxBytes: 100},
			func(r *kgo.Record) error {
				if string(r.Value) == "1" {
					return bad
				}
				n++
				return nil
			})
		if n != want.records || err != want.err {
			t.Errorf("got %d records, %v, want %d, %v", n, err, want.records, want.err)
		}
	}
	if err := i.Seek(t.Context(), map[Partition]int64{{"orders", 0}: 2}); err != nil {
		t.Fatal(err)
	}
	mustRead(t, i, Limits{MinBytes: 0, MaxBytes: 100}, "2")
}

// TestTwoMembers gives the partition of a member that leaves the group to the other member.
func TestTwoMembers(t *testing.T) {
	p := startPool(t, 6)
	first := subscribe(t, p, "first", Settings{Reset: ResetEarliest})
	mustRead(t, first, three, "0", "1", "2")
	second := subscribe(t, p, "second", Settings{Reset: ResetEarliest})
	joined := make(chan []string)
	go func() {
		values, err := read(t.Context(), second, Limits{MinBytes: 0, MaxBytes: 100})
		if err != nil {
			t.Error(err)
		}
		joined <- values
	}()
	if err := p.Delete(Key{"g", "first"}); err != nil {
		t.Fatal(err)
	}
	if got := <-joined; !slices.Equal(got, []string{"3", "4", "5"}) {
		t.Errorf("the other member reads %v", got)
	}
}
