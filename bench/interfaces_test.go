package main

import (
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
)

func TestStoredInterfacesAreComplete(t *testing.T) {
	all, err := readResults("results")
	if err != nil {
		t.Fatal(err)
	}
	o, err := findInterfaces(all)
	if err != nil {
		t.Fatal(err)
	}
	rows := 0
	for _, c := range scenes() {
		for _, row := range c.rows {
			rows++
			if runs := o.Works[row.weir.name]; runs == nil || (runs[baselineName] == nil) != (row.baseline.run == nil) {
				t.Errorf("the results of %q are out of date: run bench/run interfaces", row.weir.name)
			}
		}
	}
	if rows != len(o.Works) {
		t.Errorf("%d rows have %d results: give each row its own name, and run bench/run interfaces", rows, len(o.Works))
	}
}

// A probe that fails or is stopped gets no figure, even after a good run, and the others continue.
func TestInterfaceTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		runs := map[string]int{}
		fake := func(name string, run func(t *trial, nth int) float64) probe {
			return probe{name: name, run: func(t *trial) float64 {
				runs[name]++
				return run(t, runs[name])
			}}
		}
		baseline := fake("peer", func(t *trial, _ int) float64 { return float64(t.n) / 1000 })
		all := []scene{{2, "records", func(*trial) {}, []comparison{
			{fake("incomplete", func(_ *trial, nth int) float64 { expect("records", min(nth, 2), 1); return 0.001 }), baseline},
			{fake("endless", func(t *trial, _ int) float64 { <-t.ctx.Done(); check(t.ctx.Err()); return 0.001 }), baseline},
			{fake("quadratic", func(t *trial, nth int) float64 { return float64(t.n*t.n*(1+nth%3)) / 1000 }), baseline},
			{weir: fake("unselected", func(*trial, int) float64 { return math.NaN() })},
		}}}
		s := &suite{scale: 1, dir: t.TempDir(), works: works{}}
		options := publishedOptions
		options.rows = "^[^u]"
		err := s.runScenes(all, options)
		if !errors.Is(err, errTimeLimit) || !strings.Contains(err.Error(), "incomplete, size 2: the result has 2 records instead of 1") {
			t.Errorf("the error is %v, want both failures", err)
		}
		const want = "| incomplete | 2 records | fails / fails | - | peer | 2.0 / 20 | - / - |\n" +
			"| endless | 2 records | over the time limit / over the time limit | - | peer | 2.0 / 20 | - / - |\n" +
			"| quadratic | 2 records | 4.0 / 400 | 100 | peer | 2.0 / 20 | 2.0 / 20 |\n"
		if got := formatInterfaces(all, outcome{Scale: 1, Works: s.works}); !strings.HasSuffix(got, want) {
			t.Errorf("the table is\n%swant\n%s", got, want)
		}
		if runs["peer"] != 2*probeRuns {
			t.Errorf("the shared baseline ran %d times, want %d", runs["peer"], 2*probeRuns)
		}
	})
}
