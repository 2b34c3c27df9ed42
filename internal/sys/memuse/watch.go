package memuse

import (
	"context"
	"log/slog"
	"time"

	"weir/internal/sys/budget"
	"weir/internal/sys/steady"
)

const (
	interval = 2 * time.Second // steady.Tick while the use grows

	// In percent, see Use.fullness.
	warnFrom   = 90
	warnGrowth = 10 // since the last warning, for another one

	calmChecks = 30 // consecutive ones below warnFrom, after which a shortage is over
)

// Watch logs a warning when the process approaches its memory limit, until ctx is done. Without a
// limit, it returns immediately.
func Watch(ctx context.Context, log *slog.Logger) {
	if budget.Process().Limits.Memory > 0 {
		watch(ctx, log, Measure)
	}
}

func watch(ctx context.Context, log *slog.Logger, measure func() Use) {
	next, calm := int64(warnFrom), 0
	pause, fullness := interval, int64(0)
	for steady.Sleep(ctx, steady.Align(pause)) == nil {
		use := measure()
		if pause = interval; use.fullness() > fullness {
			pause = steady.Tick
		}
		fullness = use.fullness()
		if calm++; fullness >= warnFrom {
			calm = 0
		}
		switch {
		case fullness >= next:
			next = fullness + warnGrowth
			largest := use.Holders()[0]
			log.Warn("memory is nearly exhausted. At the limit, the broker slows down or is killed: raise the limit, or "+
				largest.remedy, "limit", use.Limits.DescribeMemory(), "used_mib", use.Total()>>20,
				"largest_holder", largest.Name, "holder_mib", largest.Bytes>>20)
		case calm == calmChecks:
			next = warnFrom
		}
	}
}
