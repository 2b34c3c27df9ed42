package main

import (
	"slices"
	"strings"
	"testing"
)

func TestStoredTestTimesHaveReasons(t *testing.T) {
	all, err := readResults("results")
	if err != nil {
		t.Fatal(err)
	}
	tests, err := findTestTimes(all)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range tests.misses() {
		if m.reason() == unexplained {
			t.Errorf("%+v has no reason: remove the wait, or add its cause to timers", m)
		}
	}
}

func TestMissesOfTestTimes(t *testing.T) {
	fast, failed := []result{{testTotal: 20, "join": 20}}, []result{{testFailed: 1, testTotal: 5}}
	commit := func(ms float64) []result { return []result{{testTotal: ms + 30, "join": 30, "commit": ms}} }
	tests := testTimes{outcome{Works: works{
		"java A":     {"kafka": failed, "kfake": fast, "weir": commit(40), quickWeir: fast}, // within the noise
		"java B":     {"kafka": fast, "kfake": fast, "weir": commit(100), quickWeir: append(commit(1), failed...)},
		"java E":     {"weir": commit(5000), quickWeir: commit(480)},
		"franz-go E": {"weir": commit(9000), quickWeir: fast},
	}}}
	want := []testMiss{
		{"peer", "java B", "commit", 100}, {"quick", "java B", testFailed, 31},
		{"wait", "java E", "commit", 5000}, {"quick", "java E", "commit", 480},
		{"wait", "franz-go E", "commit", 9000},
	}
	if got := tests.misses(); !slices.Equal(got, want) {
		t.Errorf("the misses are %v, want %v", got, want)
	}
	for _, want := range []string{
		"| java | fails / 0.02 / 0.07 / 0.02 | 0.02 / 0.02 / 0.13 / fails | | | - / - / 5.03 / 0.51 |\n",
		"| java E, commit (5.00 s) | The client commits automatically",
		"| franz-go E, commit (9.00 s) | " + unexplained, // longer than its timer
	} {
		if got := tests.section(); !strings.Contains(got, want) {
			t.Errorf("the section does not contain %q:\n%s", want, got)
		}
	}
}
