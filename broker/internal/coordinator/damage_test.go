package coordinator

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Requests fail immediately while the log is damaged. The damage is logged once, and the partition
// is loaded after a repair.
func TestDamagedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		b := newBed(t, func(c *Config[*toy]) { c.Logger = slog.New(slog.NewTextHandler(&logged, nil)) })
		b.log.failLoad = fmt.Errorf("%w at offset 7", ErrDamaged)
		b.lead()
		<-time.After(10*damagedPause + damagedPause/2) // between two attempts
		b.ask(read).want(t, "with damage", "error: "+ErrDamaged.Error())
		if text := logged.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "partition=0") ||
			!strings.Contains(text, "offset 7") {
			t.Errorf("want one line with the partition and the offset, got:\n%s", text)
		}
		b.log.set(func() { b.log.failLoad = nil })
		<-time.After(damagedPause)
		b.ask(read).want(t, "after the repair", "0")
	})
}
