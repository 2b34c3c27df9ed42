package where

import (
	"strings"
	"testing"
	"time"
)

func TestTimesInAllNotations(t *testing.T) {
	// All fields are noon in UTC, which is 13:00 for the user.
	r := Record{Value: []byte(`{"at":"2026-01-02T12:00:00Z","s":1767355200,"ms":1767355200000,"us":"1767355200000000",
		"ns":1767355200000000000,"float":1767355200.0,"day":"2026-01-02","sql":"2026-01-02 12:00:00",
		"local":"2026-01-02T12:00:00","clock":"12:00:00","wait":"10m"}`)}
	conditions := map[string]bool{
		"at = 1767355200000": true, "at > 1767355200000": false, "at < 1767355200001": true, "at = 1767355200": true,
		"local = 1767355200000": true, "local = 2026-01-02 12:00": true, "day = 20455": true, "day > 20455": false,
		"sql = 2026-01-02T12:00": true, "day < 1h": true,
		// These are strings.
		"at > 2026-01-02T12:30": false, "at >= 2026-01-02T12:00": true, "at = 2026-01-02": false, "day = 2026-01-02": true,
		"sql < 2026-01-02 12:30": true, "clock < 12:30": true, "wait = 10m": true, `at = "1767355200000"`: false,
		"ms = 1767355200": false,
	}
	for _, field := range []string{"at", "s", "ms", "us", "ns", "float"} {
		for rest, want := range map[string]bool{" = 2026-01-02 13:00": true, " > 2026-01-02 14:00": false, " > 2026-01-01": true,
			" > 12:30": true, " > 13:30": false, " > 3h": true, " > 1h": false, " != 2026-01-02T12:00:00Z": false} {
			conditions[field+rest] = want
		}
	}
	now := time.Date(2026, 1, 2, 15, 0, 0, 0, time.FixedZone("", 3600))
	for text, want := range conditions {
		f := mustParse(t, text)
		if f.SetNow(now); f.Match(r) != want || f.Omissions() != "" {
			t.Errorf("%s: want %v. %s", text, want, f.Omissions())
		}
		hints := strings.Join(f.Hints(), " ")
		if strings.Contains(hints, "For your time zone, write 2026-01-02T12:30:00+01:00") != (text == "at > 2026-01-02T12:30") {
			t.Errorf("%s has the hints %q", text, hints)
		}
	}
}

func TestWholeValuesAndNames(t *testing.T) {
	const double = "\x40\x29\x00\x00\x00\x00\x00\x00"
	for _, c := range []struct {
		where, value string
		want         bool
	}{
		{"@value ~ FULL", "disk full", true}, {"@value = disk", "disk full", false}, {"@value != disk", "disk", false},
		{"@value ~ tea", `{"a":"tea"}`, true}, {"@value = 1", `{"@value":1}`, true}, {"@value > 9", "10", true},
		{"@value = 42", "\x00\x00\x00\x2a", true}, {"@value.double = 12.5", double, true}, {"@value.double > 13", double, false},
		{"@value.int = 1", `{"int":1}`, true}, {"@value.int = 1633771873", "aaaa", true},
		{"id = 2", `{"id":2,"a":NaN,"b":[-Infinity,Infinity]}`, true}, {"id = 2", `{"id":2,"a":NaNa}`, false},
		{"id = 2", `{"id":2,"a":1NaN}`, false}, {"a = NaN", `{"a":NaN}`, true}, {"a > 1", `{"a":NaN}`, false},
		{"jobId = 0", `{"job_id":0}`, true}, {"jobId != 0", `{"job_id":0}`, false}, {"jobId = 1", `{"jobId":2,"job_id":1}`, false},
	} {
		f := mustParse(t, c.where)
		if got := f.Match(Record{Value: []byte(c.value)}); got != c.want || got && f.Hints() != nil {
			t.Errorf("%s in %q: %v, %q", c.where, c.value, got, f.Hints())
		}
	}
}

func TestOmissions(t *testing.T) {
	const unparsed = "The filter omitted 3 records that could not be parsed"
	for text, want := range map[string]string{
		"total > 1,000":           unparsed + ", and 1 record that could not be compared.",
		"total = 1,000":           unparsed + ", and 1 record that could not be compared.",
		"total > 1":               unparsed + ", and 1 record that could not be compared.",
		"total > 1 or total ~ n/": unparsed + ".",
		"at > yesterday":          unparsed + ", and 1 record that could not be compared.",
		"at > 20260102":           unparsed + ", and 1 record that could not be compared.",
		"@key = 1":                "", "@value ~ x": "",
	} {
		f := mustParse(t, text)
		for _, value := range []string{`{"total":2000}`, `{"total":"n/a"}`, `{"total":null}`, `{"at":"2026-01-02"}`, "", "5",
			"text", "404 not found", `{"other":1,`} {
			f.Match(Record{Value: []byte(value)})
		}
		if got := f.Omissions(); got != want {
			t.Errorf("%s: %s", text, got)
		}
	}
}

// As strings, all of these follow "1h" and precede "3h".
func TestTimesOfOtherLibraries(t *testing.T) {
	now := time.Date(2026, 1, 2, 14, 0, 0, 0, time.UTC)
	for field, isKnown := range map[string]bool{
		"2026-01-02T12:00:00.000+0000": true, "2026-01-02 13:00:00+01": true, "2026-01-02T12:00Z": true,
		"2026-01-02T07:00-05:00": true, "2026-01-02T13:00:00+01:00[Europe/Berlin]": true, "2026-01-02T12:00Z[UTC]": true,
		"2026-01-02 12:00:00,000": true, "2026-01-02 12:00:00 CET": false, "2026-01-02T12": false,
	} {
		for text, want := range map[string]bool{"at > 1h": false, "at > 3h": true, "at < 1h": true, "at < 3h": false,
			"at >= 12:00": true, "at > 12:00": false} {
			f := mustParse(t, text)
			f.SetNow(now)
			if got := f.Match(Record{Value: []byte(`{"at":"` + field + `"}`)}); got != (want && isKnown) || isKnown != (f.Omissions() == "") {
				t.Errorf("%s for %s: %v. %s", text, field, got, f.Omissions())
			}
		}
	}
	r := Record{Value: []byte(`{"at":"2026-01-02T13:00:00.000+0100"}`)}
	for _, text := range []string{"at = 1767355200000", "at < 2026-01-02T12:30:00Z", "at > 2026-01-02T12:30", "at > 2026-01-02"} {
		if !mustParse(t, text).Match(r) {
			t.Errorf("%s does not match", text)
		}
	}
}

// consume --decode prints such fields as numbers.
func TestTimesAndSmallNumbers(t *testing.T) {
	r := Record{Value: []byte(`{"unset":"1970-01-01T00:00:00Z","day":"1994-08-23"}`)}
	for text, want := range map[string]bool{"unset = 0": true, "unset != 0": false, "unset > 0": false, "day > 0": true,
		`unset > "0"`: true, "day > 1994": true, "day = 9000": false} {
		if f := mustParse(t, text); f.Match(r) != want || (f.Omissions() != "") != (text == "day = 9000") {
			t.Errorf("%s: want %v. %s", text, want, f.Omissions())
		}
	}
}
