package console

import (
	"testing"

	"weir/config"
)

func TestAmounts(t *testing.T) {
	for _, x := range []struct{ name, typed, value, words string }{
		{"retention.ms", "7d", "604800000", "7 days"},
		{"retention.ms", "90 m", "5400000", "1 hour 30 minutes"},
		{"retention.ms", "1 day 2 hours", "93600000", "1 day 2 hours"},
		{"retention.ms", "3650 days 1 second 5 ms", "315360001005", "3650 days 1 second 5 ms"},
		{"retention.ms", "1d", "86400000", "1 day"},
		{"retention.ms", "-1", "-1", ""},
		{"retention.ms", "500", "500", ""},
		{"retention.ms", "week", "week", ""},
		{"flush.ms", "9223372036854775807", "9223372036854775807", ""},
		{"retention.bytes", "1.5GB", "1500000000", "1.5 GB"},
		{"segment.bytes", "64MiB", "67108864", "67 MB"},
		{"segment.bytes", "xMB", "xMB", ""},
		{"producer_byte_rate", "10 MB", "10000000", "10 MB"},
		{"cleanup.policy", "7d", "7d", ""},
	} {
		value := config.ParseAmount(x.name, x.typed)
		if words := amountInWords(x.name, value); value != x.value || words != x.words {
			t.Errorf("%s %s: %s, %q", x.name, x.typed, value, words)
		}
	}
}
