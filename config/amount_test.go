package config

import "testing"

func TestParseAmount(t *testing.T) {
	for _, c := range []struct{ name, typed, want string }{
		{"retention.ms", "7d", "604800000"},
		{"retention.ms", "1.5D", "129600000"},
		{"retention.ms", "1d 12h", "129600000"},
		{"retention.ms", "1M", "1M"},
		{"retention.ms", "10MB", "10MB"},
		{"retention.ms", "999999999d", "999999999d"},
		{"retention.bytes", "10MB", "10000000"},
		{"retention.bytes", "7d", "7d"},
		{"retention.bytes", "99999999TB", "99999999TB"},
		{"log.cleaner.dedupe.buffer.size", "1 MiB", "1048576"},
		{"cleanup.policy", "Compact, Delete", "Compact, Delete"},
	} {
		if got := ParseAmount(c.name, c.typed); got != c.want {
			t.Errorf("%s=%s: got %s, want %s", c.name, c.typed, got, c.want)
		}
	}
}
