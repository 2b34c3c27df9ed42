package main

import (
	"strings"
	"testing"
	"time"
)

// The value of --set can have another unit than the setting.
func TestSettingWithUnit(t *testing.T) {
	for set, want := range map[string]string{
		"log.retention.ms=7d": "\nlog.retention.ms=604800000\n", "log.retention.hours=2d": "\nlog.retention.hours=48\n",
	} {
		code, out, errs := output(nil, "config", "print", "--set", set)
		if code != 0 || !strings.Contains(out, want) {
			t.Errorf("--set %s: exit code %d, %s, want %s", set, code, errs, want)
		}
	}
}

func TestSince(t *testing.T) {
	for text, want := range map[string]time.Time{
		"2026-01-31":                time.Date(2026, 1, 31, 0, 0, 0, 0, time.Local),
		"2026-01-31 12:30":          time.Date(2026, 1, 31, 12, 30, 0, 0, time.Local),
		"2026-01-31T12:30:05.5":     time.Date(2026, 1, 31, 12, 30, 5, 5e8, time.Local),
		"2026-01-31T12:30:05+01:00": time.Date(2026, 1, 31, 11, 30, 5, 0, time.UTC),
	} {
		var s since
		if err := s.Set(text); err != nil || !s.Equal(want) {
			t.Errorf("%s: got %v, %v; want %v", text, s, err, want)
		}
	}
	var s since
	if err := s.Set("2d"); err != nil || s.After(time.Now().Add(-48*time.Hour)) {
		t.Errorf("2d: got %v, %v", s, err)
	}
	for _, text := range []string{"", "yesterday", "-1h", "2026-13-01"} {
		if s.Set(text) == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
