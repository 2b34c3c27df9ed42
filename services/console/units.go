package console

import (
	"math"
	"strconv"
	"strings"

	"weir/config"
)

// isDuration reports whether a setting is a number of milliseconds.
func isDuration(name string) bool { return strings.HasSuffix(name, ".ms") }

// isSize reports whether a setting or a quota is a number of bytes.
func isSize(name string) bool {
	return strings.HasSuffix(name, ".bytes") || strings.HasSuffix(name, "_byte_rate")
}

// amountInWords returns a number of milliseconds or bytes in a unit that is easier to read, "" if
// there is none. Forms accept what it returns.
func amountInWords(name, value string) (words string) {
	n, err := strconv.ParseInt(value, 10, 64)
	switch {
	case err != nil || n < 1000:
		return ""
	case isSize(name):
		words = size(n)
	case isDuration(name):
		words = period(n)
	}
	if config.ParseAmount(name, words) == words { // too large for any unit
		return ""
	}
	return words
}

// withoutSuffix removes the words that pages print after a limit, such as "per second".
func withoutSuffix(typed string, suffixes ...string) string {
	for _, suffix := range suffixes {
		typed = strings.TrimSuffix(strings.TrimSpace(typed), suffix)
	}
	return strings.TrimSpace(typed)
}

// period formats a number of milliseconds.
func period(ms int64) string {
	const second, minute, hour, day = 1000, 60_000, 3_600_000, 86_400_000
	for _, unit := range []struct {
		ms   int64
		name string
	}{{day, "day"}, {hour, "hour"}, {minute, "minute"}, {second, "second"}} {
		if ms >= unit.ms {
			n := strconv.FormatFloat(math.Floor(10*float64(ms)/float64(unit.ms))/10, 'f', -1, 64)
			if n == "1" {
				return "1 " + unit.name
			}
			return n + " " + unit.name + "s"
		}
	}
	return strconv.FormatInt(ms, 10) + " ms"
}
