package main

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// formatReport compares all figures with their targets, for contributors. why has the known reason
// for each figure that misses its target.
func formatReport(all []outcome, why map[string]string) []byte {
	out := new(bytes.Buffer)
	fmt.Fprintln(out, "The tables compare the best run of each broker, unless a figure names a percentile "+
		"or the worst run.\nThe bar is the target for Weir.")
	var missed []figure
	for _, t := range topics {
		missed = append(missed, writeTopic(out, t, all)...)
	}
	fmt.Fprintf(out, "\n## What misses its bar\n\n")
	if len(missed) == 0 {
		fmt.Fprintf(out, "Nothing that was measured.\n")
	}
	for _, f := range missed {
		reason := why[f.work+": "+f.title()]
		if reason == "" {
			reason = "not explained yet"
		}
		fmt.Fprintf(out, "* %s, %s: %s\n", f.work, f.title(), reason)
	}
	if tests, err := findTestTimes(all); err == nil {
		out.WriteString(tests.section())
	}
	if o, err := findInterfaces(all); err == nil {
		fmt.Fprintf(out, "\n## Interfaces\n\n%s", formatInterfaces(scenes(), o))
	}
	writePhases(out, all)
	return out.Bytes()
}

// writeTopic writes the table of a topic, and returns the figures that miss their bar.
func writeTopic(out io.Writer, t topic, all []outcome) (missed []figure) {
	fmt.Fprintf(out, "\n## %s\n\n", t.title)
	fmt.Fprint(out, "| work | figure | Kafka | Weir | ratio | bar | |\n|---|---|---|---|---|---|---|\n")
	for _, f := range t.figures {
		kafka, ours := f.findValues(all)
		verdict := "holds"
		switch {
		case math.IsNaN(ours) || math.IsNaN(kafka) && !f.weirOnly:
			verdict = "not measured"
		case !f.hasBar():
			verdict = ""
		case !f.meetsBar(kafka, ours):
			verdict = "**misses**"
			missed = append(missed, f)
		}
		fmt.Fprintf(out, "| %s | %s | %s | %s | %s | %s | %s |\n", f.work, f.title(), number(kafka),
			number(ours), number(ours/kafka), f.bar(), verdict)
	}
	return missed
}

// writePhases names the commit, the day and the machine of each phase.
func writePhases(out io.Writer, all []outcome) {
	fmt.Fprintf(out, "\n## Where the figures come from\n\n| phase | commit | date | minutes | "+
		"runs of each |\n|---|---|---|---|---|\n")
	machines := map[string][]string{}
	for _, o := range all {
		var runs []string
		for _, work := range slices.Sorted(maps.Keys(o.Works)) {
			if n := strconv.Itoa(o.runs(work)); !slices.Contains(runs, n) {
				runs = append(runs, n)
			}
		}
		slices.Sort(runs)
		date, _ := time.Parse(time.DateOnly, o.Date) // readResults has checked the format
		commit := o.Commit
		if o.Kafka != kafkaVersion {
			commit += ", Kafka " + o.Kafka
		}
		fmt.Fprintf(out, "| %s | %s | %s | %.0f | %s |\n", o.Phase, commit,
			date.Format("2 January 2006"), math.Ceil(o.Minutes), strings.Join(runs, " or "))
		machines[o.Machine] = append(machines[o.Machine], o.Phase)
	}
	fmt.Fprintf(out, "\n| machine | phases |\n|---|---|\n")
	for _, m := range slices.Sorted(maps.Keys(machines)) {
		fmt.Fprintf(out, "| %s | %s |\n", m, strings.Join(machines[m], ", "))
	}
}

// machine describes the host.
func machine() string {
	model := "unknown processor"
	memory := "?"
	for line := range strings.Lines(read("/proc/cpuinfo")) {
		if name, value, _ := strings.Cut(line, ":"); strings.TrimSpace(name) == "model name" {
			model = strings.TrimSpace(value)
			break
		}
	}
	for line := range strings.Lines(read("/proc/meminfo")) {
		var kib float64
		if n, _ := fmt.Sscanf(line, "MemTotal: %f kB", &kib); n == 1 {
			memory = number(kib / mib)
			break
		}
	}
	return fmt.Sprintf("%d processors (%s), %s GiB, %s %s, %s", runtime.NumCPU(), model, memory,
		runtime.GOOS, strings.TrimSpace(read("/proc/sys/kernel/osrelease")), runtime.Version())
}

func read(path string) string {
	text, _ := os.ReadFile(path) // an unreadable file leaves a gap in the description
	return string(text)
}

func command(name string, args ...string) string {
	out, err := exec.Command(name, args...).Output()
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(out))
}

// readReasons reads lines of "work: figure = why it misses".
func readReasons(path string) (map[string]string, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	why := map[string]string{}
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		figure, reason, ok := strings.Cut(line, " = ")
		if !ok {
			return nil, fmt.Errorf("%s: not \"work: figure = why\": %s", path, line)
		}
		why[figure] = reason
	}
	return why, nil
}
