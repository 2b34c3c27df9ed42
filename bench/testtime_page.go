package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// The targets for the time of a test, in milliseconds.
const (
	testNoise      = 50  // a peer is faster if each of its runs beats each of Weir's by more
	longestWait    = 250 // for a step with default configs
	longestQuickly = 500 // for a case with quick configs
)

// timer is a known cause of misses.
type timer struct {
	misses string  // a regular expression for "TARGET CLIENT CASE STEP"; see testMiss
	upToMs float64 // a longer step has another cause
	text   string
}

const unexplained = "**Not explained yet.**"

var timers = []timer{
	{"wait (confluent-kafka.*|kafka-python|aiokafka|java.*|franz-go) E commit", 5250,
		"The client commits automatically every 5 s."},
	{"quick (confluent-kafka.*|kafka-python|aiokafka|java-848) E commit", 5250,
		"The client commits automatically every 5 s. Quick configs keep that interval, because with a shorter one this client would " +
			"[commit while a handler still works](../test/waits.md#waits); kafka-python shares aiokafka's configs."},
	{"wait sarama E commit", 1400, "sarama commits automatically every second."},
	{"wait (confluent-kafka|kafka-python|aiokafka|kafkajs|java|sarama|kafka-go) C rebalance", 3400,
		"The first member of a classic group learns of the rebalance at its next heartbeat, every 3 s."},
	{"wait franz-go C rebalance", 950,
		"A cooperative rebalance has two rounds, and franz-go notices each at a heartbeat 500 ms after it has joined."},
	{"wait kafka-go [AB] send", 1250, "kafka-go's writer waits for its `BatchTimeout` of 1 s."},
	{"wait confluent-kafka B join", 1750,
		"librdkafka tries to join once a second, and asks again for the missing topic after 2 s."},
	{"(peer|wait) franz-go B join", 650, "franz-go asks again for the missing topic after a random backoff of 250 ms or more."},
	{"(peer|wait|quick) confluent-kafka.* D init", 750,
		"In about three of ten runs on each broker, librdkafka has no connection when it looks for the transaction " +
			"coordinator, and tries again after 500 ms. No config changes that."},
	{"(wait|quick) kafka-python D init", 400, "kafka-python backs off for 100 ms before each of two requests."},
	{"(wait|quick) sarama (. commit|C rebalance)", 500,
		"sarama sends one request at a time on a connection, so up to three requests each wait for an idle Fetch of 50 ms."},
}

// testMiss is a step that makes Weir miss a target.
type testMiss struct {
	target     string // peer, wait or quick
	work, step string
	ms         float64 // the step's median
}

func (m testMiss) reason() string {
	for _, t := range timers {
		if m.ms <= t.upToMs && regexp.MustCompile("^(?:"+t.misses+")$").MatchString(m.target+" "+m.work+" "+m.step) {
			return t.text
		}
	}
	return unexplained
}

// testRuns are the runs of a case with one client and one broker.
type testRuns []result

// sample summarizes a value, which is 0 in a run that lacks it.
func (runs testRuns) sample(name string) sample {
	var values []float64
	for _, r := range runs {
		values = append(values, r[name])
	}
	return newSample(values)
}

func (runs testRuns) fails() bool { return runs.sample(testFailed).highest > 0 }

// steps returns the steps, beginning with the one that exceeds its time in other runs the most.
func (runs testRuns) steps(other testRuns) []string {
	steps := slices.Clone(testSteps)
	excess := func(step string) int { return int(runs.sample(step).median - other.sample(step).median) }
	slices.SortStableFunc(steps, func(a, b string) int { return excess(b) - excess(a) })
	return steps
}

func (runs testRuns) String() string {
	switch {
	case len(runs) == 0:
		return "-"
	case runs.fails():
		return "fails"
	}
	return fmt.Sprintf("%.2f", runs.sample(testTotal).median/1000)
}

// testTimes is the outcome of the phase.
type testTimes struct{ outcome }

func (o testTimes) misses() (all []testMiss) {
	for _, client := range testClients {
		for _, c := range casesOf(client) {
			work := c.work(client)
			add := func(target string, runs testRuns, step string) {
				m := testMiss{target, work, step, runs.sample(step).median}
				if runs.fails() {
					m.step, m.ms = testFailed, runs.sample(testTotal).highest
				}
				if !slices.Contains(all, m) {
					all = append(all, m)
				}
			}
			weir, quick := testRuns(o.Works[work]["weir"]), testRuns(o.Works[work][quickWeir])
			if len(weir) == 0 || len(quick) == 0 {
				continue
			}
			for _, name := range []string{"kafka", "kfake"} {
				if peer := testRuns(o.Works[work][name]); len(peer) > 0 && !peer.fails() &&
					(weir.fails() || peer.sample(testTotal).highest+testNoise < weir.sample(testTotal).lowest) {
					add("peer", weir, weir.steps(peer)[0])
				}
			}
			for _, step := range testSteps {
				if weir.fails() || weir.sample(step).median > longestWait {
					add("wait", weir, step)
				}
			}
			if quick.fails() || quick.sample(testTotal).median > longestQuickly {
				add("quick", quick, quick.steps(testRuns{{}})[0])
			}
		}
	}
	return all
}

const testTimeHead = `
## The time of a test

Once its broker runs, an application's test mostly waits for timers. These tests create and close their clients:

%s
The table has seconds for **Kafka / [kfake](https://pkg.go.dev/github.com/twmb/franz-go/pkg/kfake) / Weir / Weir with
quick client configs**. Weir runs with ` + "`--ephemeral`" + `. The first three have default client configs, and the last has
those that the [test packages](../stack/README.md) offer. Clients that end in 848 use KIP-848 groups.
"fails" means that a run had an error or took more than 15 s.

`

// section returns the table, and each miss with its timer.
func (o testTimes) section() string {
	var cases, head, out strings.Builder
	for _, c := range testCases {
		fmt.Fprintf(&cases, "* **%s:** %s\n", c.name, c.text)
		fmt.Fprintf(&head, " %s |", c.name)
	}
	fmt.Fprintf(&out, testTimeHead+"| |%s\n|%s\n", &cases, &head, strings.Repeat("---|", len(testCases)+1))
	for _, client := range testClients {
		fmt.Fprintf(&out, "| %s |", client.name)
		for _, c := range testCases {
			if runs := o.Works[c.work(client)]; runs != nil {
				fmt.Fprintf(&out, " %s / %s / %s / %s", testRuns(runs["kafka"]), testRuns(runs["kfake"]),
					testRuns(runs["weir"]), testRuns(runs[quickWeir]))
			}
			out.WriteString(" |")
		}
		out.WriteString("\n")
	}
	misses := o.misses()
	for _, target := range []struct{ name, text string }{
		{"peer", fmt.Sprintf("Cases in which each run of a peer beats each of Weir's by more than %d ms, and the step that differs most", testNoise)},
		{"wait", fmt.Sprintf("Steps that take more than %d ms on Weir with default client configs", longestWait)},
		{"quick", fmt.Sprintf("Cases that take more than %d ms with quick client configs, and their longest step", longestQuickly)},
	} {
		var reasons []string
		steps := map[string][]string{}
		for _, m := range misses {
			if reason := m.reason(); m.target == target.name {
				if steps[reason] == nil {
					reasons = append(reasons, reason)
				}
				steps[reason] = append(steps[reason], fmt.Sprintf("%s, %s (%.2f s)", m.work, m.step, m.ms/1000))
			}
		}
		if len(reasons) == 0 {
			fmt.Fprintf(&out, "\n%s: none.\n", target.text)
			continue
		}
		fmt.Fprintf(&out, "\n%s:\n\n| Step | Timer |\n|---|---|\n", target.text)
		for _, reason := range reasons {
			fmt.Fprintf(&out, "| %s | %s |\n", strings.Join(steps[reason], "; "), reason)
		}
	}
	return out.String()
}

func findTestTimes(all []outcome) (testTimes, error) {
	o, err := section{phases: []string{testTimePhase}}.mergePhases(all)
	return testTimes{o}, err
}
