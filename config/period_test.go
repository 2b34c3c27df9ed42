package config

import "testing"

func TestWithoutUnit(t *testing.T) {
	for _, x := range []struct{ name, typed, want string }{
		{"retention.ms", "7d", "604800000"},
		{"log.retention.ms", "1d 12h", "129600000"},
		{"log.retention.hours", "7d", "168"},
		{"log.retention.hours", "90m", "90m"},
		{"log.retention.minutes", "2h", "120"},
		{"quota.window.size.seconds", "1m", "60"},
		{"retention.ms", "1w", "604800000"},
		{"retention.ms", "1M", "1M"},
		{"retention.ms", "-1", "-1"},
		{"retention.ms", "5000", "5000"},
		{"retention.ms", "soon", "soon"},
		{"retention.ms", "", ""},
		{"log.retention.bytes", "7d", "7d"},
		{"ms", "7d", "604800000"},
		{"", "7d", "7d"},
	} {
		if got := WithoutUnit(x.name, x.typed); got != x.want {
			t.Errorf("%s=%s: got %s, want %s", x.name, x.typed, got, x.want)
		}
	}
}
