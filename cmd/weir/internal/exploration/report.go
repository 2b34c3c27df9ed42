package exploration

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"weir/broker/explore"
)

// Outcome sums up an exploration.
type Outcome string

// The outcomes.
const (
	NotReproduced  Outcome = "not_reproduced"
	Reported       Outcome = "reported"
	NothingChecked Outcome = "nothing_checked"
	SuiteFailed    Outcome = "suite_failed"
	Incomplete     Outcome = "incomplete"
	Unconfirmed    Outcome = "unconfirmed"
)

// ExitCode returns the exit code of weir run. 1 is Weir's own failure, and 2 is a panic.
func (o Outcome) ExitCode() int {
	return map[Outcome]int{Reported: 3, NothingChecked: 4, SuiteFailed: 5, Incomplete: 6, Unconfirmed: 7}[o]
}

// Report is the result of an exploration. docs/reference/commands.md describes its JSON.
type Report struct {
	Outcome   Outcome            `json:"outcome"`
	Stopped   string             `json:"stopped,omitempty"` // why the exploration did not finish
	Results   []explore.Result   `json:"results"`
	Producers []explore.Producer `json:"producers"`
}

func newReport(outcome Outcome, stopped string) *Report {
	return &Report{Outcome: outcome, Stopped: stopped, Results: []explore.Result{}, Producers: []explore.Producer{}}
}

// summarize returns the report of results. stopped is "" if all runs have finished.
func summarize(results []explore.Result, producers []explore.Producer, allow []Allowance, stopped string) *Report {
	r := newReport(NothingChecked, stopped)
	r.Producers = append(r.Producers, producers...)
	for _, x := range results {
		if slices.ContainsFunc(allow, func(a Allowance) bool { return a.accepts(x) }) {
			x.Verdict = explore.Allowed
		}
		r.Results = append(r.Results, x)
	}
	switch {
	case r.count(explore.Reported) > 0:
		r.Outcome = Reported
	case stopped != "":
		r.Outcome = Incomplete
	case slices.ContainsFunc(r.Results, needsReview):
		r.Outcome = Unconfirmed
	case r.count(explore.Allowed)+r.count(explore.NotReproduced) > 0:
		r.Outcome = NotReproduced
	}
	return r
}

func (r *Report) count(verdict explore.Verdict) (n int) {
	for _, x := range r.Results {
		if x.Verdict == verdict {
			n++
		}
	}
	return n
}

// Allowance accepts the suspects of a group and its output.
type Allowance struct {
	text    string
	pattern *regexp.Regexp
}

// ParseAllowance parses the value of --allow, in which * matches any text. A topic's name has no colon, but a group's may.
func ParseAllowance(text string) (Allowance, error) {
	group, output, _ := strings.CutLast(text, ":")
	expand := func(name, wildcard string) string { return strings.ReplaceAll(regexp.QuoteMeta(name), `\*`, wildcard) }
	pattern, err := regexp.Compile("(?s)^" + expand(group, ".*") + ":" + expand(output, "[^:]*") + "$")
	if group == "" || output == "" || err != nil {
		return Allowance{}, fmt.Errorf("--allow %s: specify a group and its output topic, as in billing:invoices", text)
	}
	return Allowance{text, pattern}, nil
}

func (a Allowance) accepts(r explore.Result) bool {
	isSuspect := r.Verdict == explore.Reported || r.Verdict == explore.Unconfirmed
	return isSuspect && a.pattern.MatchString(r.Group+":"+r.Output)
}

// needsReview reports whether a result is a likely loss, although it is no report. A rejection has a run only if an
// earlier one has seen the same output follow its input.
func needsReview(r explore.Result) bool {
	return r.Verdict == explore.Unconfirmed && r.Check == explore.FailedOutputCommitted
}
