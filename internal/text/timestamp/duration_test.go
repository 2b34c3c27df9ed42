package timestamp

import (
	"testing"
	"time"
)

const invalid = time.Duration(-1)

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "-1h": -time.Hour, "5us": 5 * time.Microsecond, "+7d": 7 * day, "1d12h": 36 * time.Hour, "1d-1h": 23 * time.Hour,
		"1.1d": 95040 * time.Second, "2 Days": 2 * day, "P1W": 7 * day, "PT1.5H": 90 * time.Minute,
		"": invalid, "d": invalid, "7": invalid, "-1d": invalid, "1M": invalid, "1M2d": invalid, "P1M": invalid, "1h ago": invalid,
	} {
		if got, ok := ParseDuration(text); ok != (want != invalid) || ok && got != want {
			t.Errorf("%q: %v, %t; want %v", text, got, ok, want)
		}
	}
}

func TestParseJavaDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"p1dt2h": 26 * time.Hour, "PT1H-5M": 55 * time.Minute, "-PT1,001S": -1001 * time.Millisecond,
		"P99999999D": Overflow, "-P99999999D": -Overflow,
		"P": invalid, "P1DT": invalid, "P1W": invalid, "PT1.5H": invalid, "PT1M1H": invalid, "1h": invalid,
	} {
		if got, ok := ParseJavaDuration(text); ok != (want != invalid) || ok && got != want {
			t.Errorf("%q: %v, %t; want %v", text, got, ok, want)
		}
	}
}
