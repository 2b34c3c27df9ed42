package config

import (
	"strings"
	"testing"
	"time"
)

// People type times in many forms. Without a zone, the time is local.
func TestParseMoment(t *testing.T) {
	now := time.Date(2026, 12, 15, 12, 0, 0, 0, time.FixedZone("local", 3600))
	for text, want := range map[string]string{
		"2026-12-01":                  "2026-12-01T00:00:00+01:00",
		"2026-12-01Z":                 "2026-12-01T00:00:00Z",
		"2026-12-01-05:00":            "2026-12-01T00:00:00-05:00",
		"2026-12-01 T 08:00 + 02":     "2026-12-01T08:00:00+02:00",
		"1w":                          "2026-12-08T12:00:00+01:00",
		"08:00":                       "2026-12-15T08:00:00+01:00",
		"2026-12-01T08:00":            "2026-12-01T08:00:00+01:00",
		" 2026-12-01 08:00 ":          "2026-12-01T08:00:00+01:00",
		"2026-12-01 08:00:05":         "2026-12-01T08:00:05+01:00",
		"2026-12-01t08:00:05.250z":    "2026-12-01T08:00:05.25Z",
		"2026-12-01T08:00Z":           "2026-12-01T08:00:00Z",
		"2026-12-01 08:00 UTC":        "2026-12-01T08:00:00Z",
		"2026-12-01 08:00 +0530":      "2026-12-01T08:00:00+05:30",
		"2026-12-01T08:00:00-05:00":   "2026-12-01T08:00:00-05:00",
		"2026-12-01T08:00+02":         "2026-12-01T08:00:00+02:00",
		"2026-12-01 08:00:00.5 +0200": "2026-12-01T08:00:00.5+02:00",
	} {
		want, err := time.Parse(time.RFC3339Nano, want)
		if err != nil {
			t.Fatal(err)
		}
		if got, isFixed, ok := ParseMoment(text, now); !ok || isFixed != strings.Contains(text, "2026") || !got.Equal(want) {
			t.Errorf("%q is %v (fixed: %t, valid: %t), want %v", text, got, isFixed, ok, want)
		}
	}
	for text, want := range map[string]int64{"1767362400000": 1767362400000, "1970-01-01": 1, "1970-01-01Z": 1} {
		if got, isFixed, _ := ParseMoment(text, now); !isFixed || got.UnixMilli() != want {
			t.Errorf("%q is %v (fixed: %t), want %d ms", text, got, isFixed, want)
		}
	}
	for _, text := range []string{"", "now", "1M", "2026-13-01", "2026-12-01T25:00", "01.12.2026", "2026-12-01T08:00+99:00", "T", "UTC"} {
		if got, _, ok := ParseMoment(text, now); ok {
			t.Errorf("%q is %v, want an error", text, got)
		}
	}
}

// The expression must match the whole name, and commas separate several expressions, as in Kafka's
// commands.
func TestTopicPattern(t *testing.T) {
	for pattern, names := range map[string]map[string]bool{
		"orders.*":         {"orders": true, "orders-eu": true, "my-orders": false},
		"orders,payments":  {"orders": true, "payments": true, "orders,payments": false, "orders2": false},
		"o{1,2}":           {"oo": true, "ooo": false},
		"a|b,c":            {"a": true, "b": true, "c": true, "ab": false},
		`log\.[0-9]+`:      {"log.17": true, "log-17": false},
		" orders.* ":       {"orders": true},
		"(?i)ORDERS,BILLS": {"orders": true, "bills": true},
	} {
		p, err := TopicPattern(pattern)
		if err != nil {
			t.Errorf("%s: %v", pattern, err)
			continue
		}
		for name, want := range names {
			if got := p.MatchString(name); got != want {
				t.Errorf("%s matches %s: %t, want %t", pattern, name, got, want)
			}
		}
	}
	if _, err := TopicPattern("orders["); err == nil {
		t.Error("orders[ is no expression, but there is no error")
	}
}
