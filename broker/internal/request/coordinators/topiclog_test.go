package coordinators

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/broker/internal/coordinator"
	"weir/internal/testkit/testdamage"
	"weir/protocol"
)

// replayed collects the records of a load.
type replayed struct {
	got     []string
	skipped int
}

func (r *replayed) Record(at coordinator.Position, x coordinator.Record) {
	value := "tombstone"
	if x.Value != nil {
		value = string(x.Value[:min(len(x.Value), 10)])
	}
	r.got = append(r.got, fmt.Sprintf("%d %d/%d %s=%s", at.Offset, at.ProducerID, at.ProducerEpoch, x.Key, value))
}

func (r *replayed) Marker(at coordinator.Position, commit bool) {
	r.got = append(r.got, fmt.Sprintf("%d %d/%d commit %v", at.Offset, at.ProducerID, at.ProducerEpoch, commit))
}

func (r *replayed) Skipped(offset int64, err error) { r.skipped++ }

func records(pairs ...string) (out []coordinator.Record) {
	for _, p := range pairs {
		key, value, ok := strings.Cut(p, "=")
		r := coordinator.Record{Key: []byte(key)}
		if ok {
			r.Value = []byte(value)
		}
		out = append(out, r)
	}
	return out
}

func TestTopicLog(t *testing.T) {
	for _, codec := range []string{"0", "4"} {
		b := newBed(t, "offsets.topic.compression.codec="+codec)
		l := b.groups.leadership.log
		p := &coordinator.Producer{ID: 4, Epoch: 1}
		for i, batch := range []coordinator.Batch{
			{Records: records("a=1", "b=2")},
			{Records: records("a")},
			{Records: records("c=3"), Producer: p},
			{Records: records("d=4"), Producer: p}, // coordinators write no sequence numbers
			{Producer: p, Marker: &coordinator.Marker{Commit: true, CoordinatorEpoch: 3}},
			{Records: records("e=")},
		} {
			batch.TimestampMs = time.Now().UnixMilli()
			base, err := l.Append(1, &batch)
			if want := []int64{0, 2, 3, 4, 5, 6}[i]; err != nil || base != want {
				t.Fatalf("batch %d: offset %d, %v", i, base, err)
			}
		}
		want := []string{"0 -1/-1 a=1", "1 -1/-1 b=2", "2 -1/-1 a=tombstone", "3 4/1 c=3", "4 4/1 d=4", "5 4/1 commit true", "6 -1/-1 e="}
		var r replayed
		if end, err := l.Load(t.Context(), 1, 0, &r); err != nil || end != 7 || !slices.Equal(r.got, want) || r.skipped > 0 {
			t.Errorf("loaded to %d, %v, %d skipped: %q", end, err, r.skipped, r.got)
		}
		if hw := l.Committed(1, 0); hw != 7 {
			t.Errorf("high watermark %d", hw)
		}
		woken := make(chan struct{}, 10)
		stop := l.Watch(1, 8, func() { woken <- struct{}{} })
		if len(woken) > 0 {
			t.Error("woken before the high watermark was reached")
		}
		if _, err := l.Append(1, &coordinator.Batch{Records: records("f=6"), TimestampMs: time.Now().UnixMilli()}); err != nil {
			t.Fatal(err)
		}
		<-woken
		stop()
	}
}

func TestTopicLogRefusals(t *testing.T) {
	b := newBed(t)
	l := b.groups.leadership.log
	if _, err := l.Load(t.Context(), 1, 7, &replayed{}); !errors.Is(err, protocol.UnknownLeaderEpoch) {
		t.Errorf("a future epoch: %v", err)
	}
	if _, err := l.Append(partitions, &coordinator.Batch{Records: records("a=1")}); !errors.Is(err, protocol.UnknownTopicOrPartition) {
		t.Errorf("no such partition: %v", err)
	}
	for _, at := range [][2]int32{{partitions, 0}, {1, 1}} {
		if hw := l.Committed(at[0], at[1]); hw != -1 {
			t.Errorf("partition %d, epoch %d, which it does not lead: high watermark %d", at[0], at[1], hw)
		}
	}
	big := coordinator.Batch{Records: []coordinator.Record{{Key: []byte("k"), Value: make([]byte, l.MaxBatchBytes(0))}}, TimestampMs: time.Now().UnixMilli()}
	if _, err := l.Append(0, &big); !errors.Is(err, protocol.MessageTooLarge) {
		t.Errorf("too large: %v", err)
	}
	for _, epoch := range []int32{-1, 1} {
		if _, err := l.Append(0, &coordinator.Batch{Records: records("a=1"), LeaderEpoch: epoch, TimestampMs: time.Now().UnixMilli()}); !errors.Is(err, protocol.FencedLeaderEpoch) {
			t.Errorf("leader epoch %d, it is 0: %v", epoch, err)
		}
	}
	old := coordinator.Batch{Records: records("a=1"), Producer: &coordinator.Producer{ID: 4, Epoch: 5}, TimestampMs: time.Now().UnixMilli()}
	if _, err := l.Append(0, &old); err != nil {
		t.Fatal(err)
	}
	old.Producer = &coordinator.Producer{ID: 4, Epoch: 4}
	if _, err := l.Append(0, &old); !errors.Is(err, protocol.InvalidProducerEpoch) {
		t.Errorf("an old epoch: %v", err)
	}
}

// A load of several segments returns every record once, although it reads parts that end within
// batches.
func TestTopicLogLoadsSegments(t *testing.T) {
	b := newBed(t, "offsets.load.buffer.size=100000")
	l := b.groups.leadership.log
	var want []string
	value := strings.Repeat("v", 2000)
	for i := range 200 {
		batch := coordinator.Batch{TimestampMs: time.Now().UnixMilli()}
		for j := range 1 + i%20 {
			key := fmt.Sprintf("%d.%d", i, j)
			want = append(want, fmt.Sprintf("%d -1/-1 %s=%s", len(want), key, value[:10]))
			batch.Records = append(batch.Records, coordinator.Record{Key: []byte(key), Value: []byte(value)})
		}
		if _, err := l.Append(0, &batch); err != nil {
			t.Fatal(err)
		}
	}
	var r replayed
	end, err := l.Load(t.Context(), 0, 0, &r)
	if err != nil || end != int64(len(want)) || !slices.Equal(r.got, want) {
		t.Errorf("%d of %d records, to %d, %v", len(r.got), len(want), end, err)
	}
}

// A load fails at a damaged batch, because the state before it is stale.
func TestTopicLogDamaged(t *testing.T) {
	b := newBed(t)
	b.set(2, offsetsTopic, "cleanup.policy", "delete") // accepts records without a key
	l := b.groups.leadership.log
	for p, damage := range []func(testing.TB, string, string){testdamage.Value, testdamage.Header} {
		for i := range 3 {
			batch := coordinator.Batch{TimestampMs: time.Now().UnixMilli(),
				Records: []coordinator.Record{{Value: fmt.Appendf(nil, "commit %d.%d", p, i)}}}
			if _, err := l.Append(int32(p), &batch); err != nil {
				t.Fatal(err)
			}
		}
		damage(t, b.dir, fmt.Sprintf("commit %d.1", p))
		_, err := l.Load(t.Context(), int32(p), 0, &replayed{})
		if !errors.Is(err, coordinator.ErrDamaged) || !strings.Contains(err.Error(), "at offset 1:") {
			t.Errorf("partition %d: got %v, want damage at offset 1", p, err)
		}
	}
}
