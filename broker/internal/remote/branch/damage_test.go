package branch_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	. "weir/broker/internal/remote/branch"
	"weir/broker/internal/replication/remotelog"
	"weir/internal/testkit/testdamage"
	"weir/protocol"
)

// Clients get the records before a corrupt batch of the source, and then an error.
func TestSourceIsDamaged(t *testing.T) {
	dir := t.TempDir()
	b := newBed(t, brokertest.Set("log.dirs", dir))
	b.createTopic("orders", nil)
	for _, value := range []string{"before", "damaged", "after"} {
		if err := b.client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	testdamage.Value(t, dir, "damaged")
	SetPatience(&b.cfg, time.Millisecond)
	b.open()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for from, want := range []error{nil, protocol.CorruptMessage} {
		var got remotelog.Batches
		q := remotelog.Range{From: int64(from), Limit: 3, MaxBytes: 1 << 20, AtLeastOne: true}
		err := b.branch.Part("orders", 0).Read(ctx, &q, &got)
		if !errors.Is(err, want) || (got.Records.Size > 0) != (want == nil) {
			t.Errorf("offset %d: %d bytes, %v; want %v", from, got.Records.Size, err, want)
		}
		got.Records.Release()
	}
}
