package mirror

import (
	"io"
	"log/slog"
	"os"
	"slices"
	"testing"
	"time"

	"weir/protocol"
	"weir/protocol/record"
)

// A batch whose damaged header puts its end too low must not be skipped as already copied.
func TestCorruptBatchIsNotSkipped(t *testing.T) {
	var builder record.Builder
	builder.Add(0, nil, []byte("copied"))
	builder.Add(0, nil, []byte("new"))
	b := builder.Bytes()
	const lastOffsetDeltaLowByte = 26
	b[lastOffsetDeltaLowByte] ^= 1
	if len(skipBefore(b, 1)) != len(b) {
		t.Error("the batch was skipped")
	}
}

// On a link that is too slow for records, small requests still succeed, so only the reader notices.
func TestFetchTimeoutIsReportedAtOnce(t *testing.T) {
	for err, want := range map[error]protocol.Code{io.EOF: protocol.None, os.ErrDeadlineExceeded: protocol.NetworkException} {
		m := &mirror{}
		r := reader{x: &readers{}, mirrors: []*mirror{m}}
		r.x.init(&Config{Log: slog.New(slog.DiscardHandler), Now: time.Now}, nil)
		r.finishRequest(err)
		if got := protocol.Code(m.problem.Load()); got != want {
			t.Errorf("after %v: got %v, want %v", err, got, want)
		}
		r.x.giveUp(r.lost)
		r.finishRequest(nil)
		if got := protocol.Code(m.problem.Load()); got != protocol.None {
			t.Errorf("after %v and a success: got %v", err, got)
		}
	}
}

func TestHasGap(t *testing.T) {
	batch := func(base int64, records int) record.Batch {
		b := record.Builder{BaseOffset: base}
		for range records {
			b.Add(0, []byte("key"), nil)
		}
		return b.Bytes()
	}
	for name, c := range map[string]struct {
		records []byte
		want    bool
	}{
		"none":               {slices.Concat(batch(5, 2), batch(7, 1)), false},
		"before the first":   {batch(6, 1), true},
		"between batches":    {slices.Concat(batch(5, 1), batch(7, 1)), true},
		"an emptied batch":   {slices.Concat(batch(5, 1), batch(6, 0)), true},
		"a truncated second": {slices.Concat(batch(5, 1), batch(7, 1)[:20]), false},
	} {
		if got := hasGap(c.records, 5); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
