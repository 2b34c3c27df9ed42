package console

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// byteUnits are the units in which sizes can be typed, the longer names first.
var byteUnits = []struct {
	name  string
	bytes float64
}{
	{"kib", 1 << 10}, {"mib", 1 << 20}, {"gib", 1 << 30}, {"tib", 1 << 40},
	{"kb", 1e3}, {"mb", 1e6}, {"gb", 1e9}, {"tb", 1e12},
}

// isDuration reports whether a setting is a number of milliseconds.
func isDuration(name string) bool { return strings.HasSuffix(name, ".ms") }

// isSize reports whether a setting or a quota is a number of bytes.
func isSize(name string) bool {
	return strings.HasSuffix(name, ".bytes") || strings.HasSuffix(name, "_byte_rate")
}

// amountInWords returns a number of milliseconds or bytes in a unit that is easier to read, "" if
// there is none.
func amountInWords(name, value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	switch {
	case err != nil || n < 1000 || n >= 1<<62:
		return ""
	case isSize(name):
		return size(n)
	case isDuration(name):
		return period(n)
	}
	return ""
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

// parseAmount reads amounts such as 7d and 10MB for settings that count milliseconds or bytes. It
// returns other texts as they are, because the brokers check them.
func parseAmount(name, text string) string {
	low := strings.ToLower(strings.ReplaceAll(text, " ", ""))
	if n := len(low); isDuration(name) && n > 1 && units[low[n-1]] > 0 {
		if amount, err := strconv.ParseFloat(low[:n-1], 64); err == nil {
			return strconv.FormatInt(int64(amount*float64(units[low[n-1]]/time.Millisecond)), 10)
		}
	}
	if !isSize(name) {
		return text
	}
	for _, unit := range byteUnits {
		if number, ok := strings.CutSuffix(low, unit.name); ok {
			if amount, err := strconv.ParseFloat(number, 64); err == nil {
				return strconv.FormatInt(int64(amount*unit.bytes), 10)
			}
			return text
		}
	}
	return text
}
