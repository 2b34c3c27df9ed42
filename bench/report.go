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
		writeItem(out, fmt.Sprintf("%s, %s: %s", f.work, f.title(), reason))
	}
	writePhases(out, all)
	return out.Bytes()
}

// notes explain the tables of some topics.
var notes = map[string]string{
	"Records": "A plain copy is a server that only moves the client's bytes to a file, or the file to " +
		"the client: the kernel's share of the work. 42c609d is an earlier commit of Weir.",
	"Start and memory": "The time of a container runs from docker run to the first response. Both images " +
		"are built here. Like the official one, Kafka's image has class data archives. " +
		"A test starts its broker with the package for its language, and Kafka in Java with " +
		"@EmbeddedKafka. The time ends with the first response to a request for metadata.",
	"Sick disks": "Each broker has a small ext4 file system, which is filled, or frozen with fsfreeze. " +
		"The disk returns after 60 s, so a gap of that length means that the cluster waited for it. " +
		"Kafka has neither a repair nor a scrub. The repair is the time of weir cluster scrub after " +
		"a replica was overwritten with zeros. The scrub runs at its default rate. Kafka has one run " +
		"of each fault, and Weir three. Other programs kept both processors busy during these runs, " +
		"so the times are longer than on a quiet machine.",
	"Balancing": "weir topics set-replicas copies a partition to one of three brokers at the default " +
		"cluster.balance.rate. Meanwhile a producer sends 1,000 records of 1 KiB per second to six other " +
		"partitions with three replicas. Periods with and without a move take turns.",
	"The proxy": "These figures are quotients, with a proxy in front of Kafka and in front of Weir. " +
		"The bar must hold for both.",
	confluentTopic: "The programs take turns in front of the same Weir broker. Confluent's have " +
		"version 7.9.9, built from the public sources, and the options of their start scripts. A " +
		"run registers 2,000 Avro schemas over one connection, and reads schemas by id over four. " +
		"It writes records of 100 bytes over four connections, 100 in a request, and reads them " +
		"with one consumer, for which Confluent's proxy mostly waits. " +
		"No registry of packages has these programs, so they are measured only " +
		"with bench/run -confluent FOLDER.",
	"Older records": "Both brokers keep 10 GiB of tiered records in a directory, Kafka with its " +
		"LocalTieredStorage. The S3 server is versitygw, with 2 GiB, on the same machine. The " +
		"CPU time with uploads is measured until they finish. In a new branch of Weir, one " +
		"consumer reads a record from each of 1,000 partitions (usual), and of 10,000 (tenfold).",
	"The console": "A search passes 3 million records in JSON, and finds one of them.",
	"The first build": "Go compiles the package with an empty cache. The build tag weir_lean leaves " +
		"out S3, Kerberos and AWS_MSK_IAM.",
	"Ten times the usual work": "What each piece of the work costs Weir, over what it costs at the " +
		"usual size.",
}

// writeTopic writes the table of a topic, and returns the figures that miss their bar.
func writeTopic(out io.Writer, t topic, all []outcome) (missed []figure) {
	fmt.Fprintf(out, "\n## %s\n\n", t.title)
	if note := notes[t.title]; note != "" {
		writeLines(out, "", note)
		fmt.Fprintln(out)
	}
	other := "Kafka"
	if t.title == confluentTopic {
		other = "Confluent"
	}
	fmt.Fprintf(out, "| work | figure | %s | Weir | ratio | bar | |\n"+
		"|---|---|---|---|---|---|---|\n", other)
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
		ratio := ours / kafka
		if f.forEachProxy {
			ratio = math.NaN()
		}
		fmt.Fprintf(out, "| %s | %s | %s | %s | %s | %s | %s |\n", f.work, f.title(), number(kafka),
			number(ours), number(ratio), f.bar(), verdict)
	}
	return missed
}

// writeItem writes an item of a list.
func writeItem(out io.Writer, text string) { writeLines(out, "* ", text) }

// writeLines writes a text in lines of at most 100 columns. The first one begins with a mark, and
// the others are indented by its length.
func writeLines(out io.Writer, mark, text string) {
	line := mark
	indent := strings.Repeat(" ", len(mark))
	for i, word := range strings.Fields(text) {
		switch {
		case i == 0:
			line += word
		case len(line)+1+len(word) > 100:
			fmt.Fprintln(out, line)
			line = indent + word
		default:
			line += " " + word
		}
	}
	fmt.Fprintln(out, line)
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
