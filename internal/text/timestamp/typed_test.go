package timestamp

import (
	"testing"
	"time"
)

var typedTimes = map[string]string{
	"1w": "01-24T12:00", "10min": "01-31T11:50", "1h ago": "01-31T11:00", "1 day 2 Hours": "01-30T10:00",
	"1.5d": "01-30T00:00", "P1DT30M": "01-30T11:30", "9:30": "01-31T08:30", "14:30 UTC": "01-31T14:30",
	"14:30-05:00": "01-31T19:30", "2026-01-02": "01-01T23:00", "2026-01-02 utc": "01-02T00:00",
	"2026-01-02T15:00+02": "01-02T13:00", "2026-01-02 15:00 GMT+2": "01-02T13:00",
	"2026-01-02 15:00:00 +0530 IST": "01-02T09:30", "2026-01-02T15:00+01:00[Europe/Berlin]": "01-02T14:00",
	"1767362400000": "01-02T14:00", "1767362400": "",
	"": "", "1M": "", "P1M": "", "1 month": "", "-1h": "", "1h ag": "", "P": "", "99999999w": "", "25:00": "",
	"2026-01-02 15:00 CET": "", "2026-01-02T15:00+25": "", "2026-01-02 03:00Z PM": "", "2026-01-02T15:00Z - 1h": "",
}

func TestParseTyped(t *testing.T) {
	now := time.Date(2026, 1, 31, 13, 0, 0, 0, time.FixedZone("", 3600))
	for text, want := range typedTimes {
		if got, ok := ParseTyped(text, now); ok != (want != "") || ok && got.UTC().Format("01-02T15:04") != want {
			t.Errorf("%q: got %v, %v, want %q", text, got.UTC(), ok, want)
		}
	}
}

func FuzzParseTyped(f *testing.F) {
	for text := range typedTimes {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		now := time.Date(2026, 1, 31, 13, 0, 0, 0, time.UTC)
		at, ok := ParseTyped(text, now)
		if again, _ := ParseTyped(at.Format(time.RFC3339Nano), now); ok && !again.Equal(at) {
			t.Errorf("%q is %v, and then %v", text, at, again)
		}
	})
}
