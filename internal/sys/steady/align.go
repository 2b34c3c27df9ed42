package steady

import "time"

// Tick is the distance between the moments at which periodic work runs. Waking an idle process costs
// more than such work does, so timers should expire together.
const Tick = 200 * time.Millisecond

// SinceTick returns how long before t the last tick was. Ticks follow the system clock, so that the
// periodic requests of different nodes arrive together too. Setting the clock only shifts them.
func SinceTick(t time.Time) time.Duration { return t.Sub(t.Truncate(Tick)) }

// Align shortens a pause that begins now, so that it ends at a tick. Short pauses stay as they are.
func Align(pause time.Duration) time.Duration {
	if pause < 5*Tick {
		return pause
	}
	return pause - SinceTick(time.Now().Add(pause))
}
