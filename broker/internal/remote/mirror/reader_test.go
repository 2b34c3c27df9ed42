package mirror

import (
	"io"
	"log/slog"
	"os"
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
