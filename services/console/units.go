package console

import (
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

// period formats a number of milliseconds exactly, as in "1 day 2 hours".
func period(ms int64) string {
	var terms []string
	for _, unit := range []struct {
		ms   int64
		name string
	}{{86_400_000, "day"}, {3_600_000, "hour"}, {60_000, "minute"}, {1000, "second"}} {
		if n := ms / unit.ms; n == 1 {
			terms = append(terms, "1 "+unit.name)
		} else if n > 1 { // plural would group the digits, which forms do not accept
			terms = append(terms, strconv.FormatInt(n, 10)+" "+unit.name+"s")
		}
		ms %= unit.ms
	}
	if ms > 0 || len(terms) == 0 {
		terms = append(terms, strconv.FormatInt(ms, 10)+" ms")
	}
	return strings.Join(terms, " ")
}
