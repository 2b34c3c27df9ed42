package tier

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"weir/wal"
)

// logTo returns what the store logs from now on, without details.
func logTo(b *bed) *bytes.Buffer {
	out := new(bytes.Buffer)
	b.Store.log = slog.New(slog.NewTextHandler(out, nil))
	return out
}

// Retention may delete a segment during its upload, which then fails. Nothing is wrong.
func TestRetentionDuringUpload(t *testing.T) {
	b := newBed(t, nil)
	b.write(60)
	b.runOnce()
	out := logTo(b)
	b.write(60)
	b.bucket.fail = func() bool {
		b.bucket.fail = nil
		if _, err := b.log.Retain(wal.Retention{Bytes: 0, Ms: -1, Upto: b.log.End()}); err != nil {
			t.Error(err)
		}
		return true
	}
	b.runOnce()
	if b.bucket.fail != nil || out.Len() > 0 {
		t.Errorf("the log has %q", out)
	}
}

// The store often starts together with the broker.
func TestStoreStartsLater(t *testing.T) {
	b := newBed(t, nil)
	out := logTo(b)
	b.bucket.down = errDown
	b.runOnce()
	if text := out.String(); !strings.Contains(text, "level=WARN") || strings.Contains(text, "level=ERROR") {
		t.Errorf("after the start, the log has %q", text)
	}
	b.now = b.now.Add(time.Minute)
	b.runOnce()
	if text := out.String(); !strings.Contains(text, "level=ERROR") {
		t.Errorf("a minute later, the log has %q", text)
	}
}
