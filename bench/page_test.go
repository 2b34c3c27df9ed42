package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The page, the chart and the README's table match the stored results.
func TestPageIsFresh(t *testing.T) {
	files, err := publishedFiles("..")
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range files {
		if got, err := os.ReadFile(filepath.Join("..", name)); err != nil || string(got) != want {
			t.Errorf("%s is out of date: run bench/run -page (error: %v)", name, err)
		}
	}
}

func TestRowsHaveMediansAndSpread(t *testing.T) {
	o := fixture()
	o.Works["produce 1 KiB"] = map[string][]result{
		"kafka": {{"MB/s": 700}, {"MB/s": 996}, {"MB/s": 504}},
		"weir":  {{"MB/s": 900}, {"MB/s": 1900}},
	}
	rows, err := o.measure([]row{
		{"Start", "start, empty", "ms", "ms"}, {"Produce", "produce 1 KiB", "MB/s", "MB/s"},
	})
	if err != nil {
		t.Fatal(err)
	}
	const want = "| Start | 1.5 s (1.0–2.0) | 35 ms (30–40) |\n| Produce | 700 MB/s (500–1000) | 1400 MB/s (900–1900) |\n"
	if got := formatTable(rows); !strings.HasSuffix(got, want) {
		t.Errorf("the table is\n%swant\n%s", got, want)
	}
	if got := listNotAhead(rows); got != "* Produce\n" {
		t.Errorf("Weir is not ahead in %q, want only the row whose runs overlap", got)
	}
	if chart := formatChart(rows); !strings.Contains(chart, ">43×<") || !strings.Contains(chart, ">2.0×<") {
		t.Errorf("the chart lacks the ratios 43 and 2.0:\n%s", chart)
	}
	if _, err := o.measure([]row{{"Memory", "start, empty", "RSS MiB", "MiB"}}); err == nil {
		t.Error("a row was accepted although one of Kafka's runs lacks its value")
	}
}

func TestPhasesOfATableShareCommitAndMachine(t *testing.T) {
	for name, spoil := range map[string]func(*outcome){
		"":        func(*outcome) {},
		"commit":  func(o *outcome) { o.Commit = "89abcde" },
		"machine": func(o *outcome) { o.Machine = "another" },
		"Kafka":   func(o *outcome) { o.Kafka = "3.9.0" },
		"phase":   func(o *outcome) { o.Phase = "unpublished" },
	} {
		var all []outcome
		for _, phase := range headline.phases {
			o := fixture()
			o.Phase = phase
			all = append(all, o)
		}
		spoil(&all[1])
		if _, err := headline.mergePhases(all); (err == nil) != (name == "") {
			t.Errorf("with another %q, the error is %v", name, err)
		}
	}
}

// Results of test runs are not committed.
func TestStoredResultsAreRead(t *testing.T) {
	var manual strings.Builder
	pages, err := filepath.Glob("../docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		manual.Write(text)
	}
	files, err := os.ReadDir("results")
	if err != nil {
		t.Fatal(err)
	}
	isPhase := map[string]bool{}
	for _, p := range phases {
		isPhase[resultFile("", p.name)] = true
	}
	for _, file := range files {
		if name := "bench/results/" + file.Name(); !isPhase[file.Name()] && !strings.Contains(manual.String(), name) {
			t.Errorf("neither the benchmarks nor the manual read %s: remove it", name)
		}
	}
}

// The README's figures are from one commit and one machine: it has the rows of the first table, whose
// phases mergePhases compares, and its text adds no measurement.
func TestReadmeHasOneOrigin(t *testing.T) {
	all, err := readResults("results")
	if err != nil {
		t.Fatal(err)
	}
	o, err := headline.mergePhases(all)
	if err != nil {
		t.Fatal(err)
	}
	rows, err := o.measure(headline.rows)
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(read(filepath.Join("..", readmeFile)), "\n## Performance\n")
	text, _, _ = strings.Cut(text, "\n## ")
	before, after, found := strings.Cut(text, formatTable(rows)+"\n")
	if !found {
		t.Fatalf("the section Performance lacks the table of commit %s, or has more rows:\n%s", o.Commit, text)
	}
	const segmentSize = "segment of 64 MiB" // a constant of the broker
	prose := strings.Replace(before+after, segmentSize, "", 1)
	if figure := regexp.MustCompile(`\d+|\b(twice|half|times)\b`).FindString(prose); figure != "" {
		t.Errorf("the section Performance has the figure %q outside its table: link to %s instead", figure, pageFile)
	}
}
