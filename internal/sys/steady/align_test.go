package steady

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAlign(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		<-time.After(30 * ms) // the fake clock starts at a tick
		for pause, want := range map[time.Duration]time.Duration{
			0: 0, 999 * ms: 999 * ms, 1000 * ms: 970 * ms, 1170 * ms: 1170 * ms, 1800 * ms: 1770 * ms,
		} {
			if got := Align(pause); got != want {
				t.Errorf("Align(%v) = %v, want %v", pause, got, want)
			}
		}
	})
}
