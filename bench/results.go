package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"
)

// outcome holds all runs of one phase, for both brokers, with the commit, day and machine. A phase
// is replaced as a whole, because figures of different days are not comparable.
type outcome struct {
	Phase   string  `json:"phase"`
	Commit  string  `json:"commit"` // of the binary that was measured
	Kafka   string  `json:"kafka"`
	Date    string  `json:"date"`
	Minutes float64 `json:"minutes"`
	Machine string  `json:"machine"`
	Scale   float64 `json:"scale"`
	// Works holds the runs by work and broker, in the order in which they were made.
	Works map[string]map[string][]result `json:"works"`
}

// keptRuns is the least number of runs of each broker in a phase that is kept.
const keptRuns = 5

// runs returns the number of runs behind the figures of a work: the smaller number of the two
// brokers.
func (o outcome) runs(work string) int {
	least := math.MaxInt
	for _, runs := range o.Works[work] {
		least = min(least, len(runs))
	}
	return least
}

func resultFile(folder, phase string) string { return filepath.Join(folder, phase+".json") }

// store writes the phase to its file, without the values that no figure uses.
func (o outcome) store(folder string) error {
	if o.Phase != testTimePhase && o.Phase != interfacesPhase { // these have their own tables
		o.Works = usedValues(o.Works)
	}
	text, err := json.MarshalIndent(o, "", " ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	// Write to another name first: an interrupted run must not destroy the figures of the run
	// before.
	fresh := resultFile(folder, o.Phase) + ".new"
	if err := os.WriteFile(fresh, append(text, '\n'), 0o644); err != nil {
		return err
	}
	return os.Rename(fresh, resultFile(folder, o.Phase))
}

// usedValues returns the values of works that some figure needs.
func usedValues(works map[string]map[string][]result) map[string]map[string][]result {
	out := map[string]map[string][]result{}
	for _, f := range figures {
		for broker, runs := range works[f.work] {
			if out[f.work] == nil {
				out[f.work] = map[string][]result{}
			}
			if out[f.work][broker] == nil {
				out[f.work][broker] = make([]result, len(runs))
			}
			for i, r := range runs {
				if out[f.work][broker][i] == nil {
					out[f.work][broker][i] = result{}
				}
				for _, name := range []string{f.name, f.divisor} {
					if v, ok := r[name]; ok {
						out[f.work][broker][i][name] = v
					}
				}
			}
		}
	}
	return out
}

// readResults reads the phases that have a file, in the order in which they run.
func readResults(folder string) ([]outcome, error) {
	var all []outcome
	for _, p := range phases {
		path := resultFile(folder, p.name)
		text, err := os.ReadFile(path)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		var o outcome
		if err := json.Unmarshal(text, &o); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		if o.Phase != p.name || o.Scale != 1 {
			return nil, fmt.Errorf("%s: phase %q at scale %g", path, o.Phase, o.Scale)
		}
		if _, err := time.Parse(time.DateOnly, o.Date); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		all = append(all, o)
	}
	return all, nil
}

// value returns a figure of one run, or NaN when the run has no such figure.
func (r result) value(name string) float64 {
	if v, ok := r[name]; ok {
		return v
	}
	return math.NaN()
}

// commit names the commit that bench/run built bin/weir from. Uncommitted changes are marked,
// except those in the files that a run itself writes.
func commit() string {
	revision := command("git", "rev-parse", "--short=7", "HEAD")
	if command("git", "status", "--porcelain", "--", ":!bench", ":!docs", ":!"+readmeFile) != "" {
		revision += " with changes"
	}
	return revision
}
