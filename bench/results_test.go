package main

import (
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func fixture() outcome {
	return outcome{
		Phase: "start", Commit: "0123456", Kafka: kafkaVersion, Date: "2026-02-03", Minutes: 1.2, Machine: "a machine", Scale: 1,
		Works: map[string]map[string][]result{"start, empty": {
			"kafka": {{"ms": 2000, "RSS MiB": 380}, {"ms": 1000, "RSS MiB": 400}, {"ms": 1500}},
			"weir":  {{"ms": 30, "RSS MiB": 11, "threads": 7}, {"ms": 40, "RSS MiB": 12}},
		}},
	}
}

// The report is generated from stored phases, and shows the bars, the misses with their reasons, and
// the origin of the figures.
func TestReportOfKeptPhases(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "results")
	if err := fixture().store(folder); err != nil {
		t.Fatal(err)
	}
	again := fixture()
	again.Commit = "89abcde"
	if err := again.store(folder); err != nil { // replaces the first result
		t.Fatal(err)
	}
	all, err := readResults(folder)
	if err != nil || len(all) != 1 {
		t.Fatalf("read %d phases, want 1 (error: %v)", len(all), err)
	}
	if runs := all[0].Works["start, empty"]["weir"]; len(runs) != 2 || len(runs[0]) != 2 || runs[0]["ms"] != 30 {
		t.Errorf("stored %v, want only the two values that figures use", runs)
	}
	text := string(formatReport(all, map[string]string{"start, empty: ms": "because", "start, empty: RSS MiB": "never shown"}))
	for _, want := range []string{
		"| start | 89abcde | 3 February 2026 | 2 | 2 |\n",
		"\n| a machine | start |\n",
		"| start, empty | ms | 1000 | 30 | 0.03 | <= 0.02 x | **misses** |\n",
		// one of Kafka's runs has no such figure
		"| start, empty | RSS MiB | - | 11 | - | < 25 | not measured |\n",
		"| 10,000 partitions | start, clean ms | - | - | - | <= 0.1 x | not measured |\n",
		"* start, empty, ms: because\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the report does not contain %q:\n%s", want, text)
		}
	}
	if strings.Contains(text, "never shown") {
		t.Error("the report gives a reason for a figure that does not miss its bar")
	}
}

// A quotient compares the best values of the same broker, and its bar does not depend on Kafka.
func TestQuotient(t *testing.T) {
	f := figure{name: "a", divisor: "b", ratio: 1.08}
	got := f.valueOf([]result{{"a": 12, "b": 10}, {"a": 11, "b": 11}})
	if got != 1.1 || f.meetsBar(2, got) || !f.meetsBar(1, 1.08) || f.bar() != "<= 1.08" {
		t.Errorf("got quotient %v with bar %q, want 1.1 with bar \"<= 1.08\"", got, f.bar())
	}
}

// A figure with a quantile compares that quantile, not the best run.
func TestQuantileOfRuns(t *testing.T) {
	runs := []result{{"gap": 5}, {"gap": 1}, {"gap": 3}}
	for at, want := range map[float64]float64{0: 1, 0.5: 3, 1: 5} {
		if got := (figure{name: "gap", quantile: at}).valueOf(runs); got != want {
			t.Errorf("quantile %v = %v, want %v", at, got, want)
		}
	}
	if got := (figure{name: "gap", quantile: 0.5}); got.title() != "gap, p50" || !math.IsNaN(got.valueOf(nil)) {
		t.Errorf("title = %q, value without runs = %v; want \"gap, p50\" and NaN", got.title(), got.valueOf(nil))
	}
}

// A quotient with a quantile divides the values of the same run.
func TestQuantileOfQuotients(t *testing.T) {
	f := figure{name: "a", divisor: "b", quantile: 0.5}
	got := f.valueOf([]result{{"a": 8, "b": 2}, {"a": 3, "b": 1}, {"a": 9, "b": 9}})
	if got != 3 || f.title() != "a over b, p50" || f.hasBar() {
		t.Errorf("%q is %v with the bar %q, want 3 without a bar", f.title(), got, f.bar())
	}
}

// Results that are not from a full run, or are damaged, cause an error.
func TestResultsThatAreRefused(t *testing.T) {
	for name, spoil := range map[string]func(*outcome){
		"scale": func(o *outcome) { o.Scale = 0.5 },
		"date":  func(o *outcome) { o.Date = "yesterday" },
	} {
		o := fixture()
		spoil(&o)
		folder := t.TempDir()
		if err := o.store(folder); err != nil {
			t.Fatal(err)
		}
		if _, err := readResults(folder); err == nil {
			t.Errorf("a result with a wrong %s was accepted", name)
		}
	}
	folder := t.TempDir()
	if err := os.WriteFile(resultFile(folder, "start"), []byte("{"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := readResults(folder); err == nil || !strings.Contains(err.Error(), "start.json") {
		t.Errorf("damaged file: got error %v, want one that names start.json", err)
	}
}

// A figure counts as worse than before only if no run of the older binary was as bad.
func TestWorseThanBefore(t *testing.T) {
	before := []result{{"ms": 10}, {"ms": 14}}
	f := figure{work: "w", name: "ms"}
	for now, want := range map[float64]bool{9: false, 10.9: false, 13: false, 15: true} {
		if got := f.isWorse(before, []result{{"ms": now}, {"ms": now + 9}}); got != want {
			t.Errorf("worse(10 and 14 before, %g now) = %v, want %v", now, got, want)
		}
	}
	f.higherIsBetter = true
	for now, want := range map[float64]bool{15: false, 12.7: false, 11: false, 9: true} {
		if got := f.isWorse(before, []result{{"ms": now}}); got != want {
			t.Errorf("more is better: worse(10 and 14 before, %g now) = %v, want %v", now, got, want)
		}
	}
	text := string(formatComparison([]outcome{{Works: map[string]map[string][]result{"start, empty": {
		earlierWeir: {{"ms": 10}}, "weir": {{"ms": 20}},
	}}}}))
	if want := "| start, empty | ms | 10 | 20 | 2 | **worse** |\n"; !strings.Contains(text, want) {
		t.Errorf("the comparison does not contain %q:\n%s", want, text)
	}
}
