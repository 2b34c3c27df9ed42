package steady

import "time"

var begun = time.Now()

// Ms returns a time in milliseconds. The difference between two results is the time that has
// passed, even if the system clock was set in the meantime. Otherwise the result means nothing: it
// is no Unix time. t must come from time.Now, or from a clock of a test.
func Ms(t time.Time) int64 {
	ms, rest := begun.UnixMilli(), time.Duration(begun.Nanosecond()%int(time.Millisecond))
	return ms + (t.Sub(begun) + rest).Milliseconds()
}
