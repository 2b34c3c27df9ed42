package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

func main() {
	do := measure
	if len(os.Args) == 4 && os.Args[1] == bareName {
		do = func() error { return serveBare(os.Args[2], os.Args[3]) }
	}
	if len(os.Args) > 1 && os.Args[1] == "network" {
		do = func() error { return measureNetwork(os.Args[2:]) }
	}
	if len(os.Args) > 1 && os.Args[1] == interfacesPhase {
		do = func() error { return measureInterfaces(os.Args[2:]) }
	}
	if err := do(); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

var (
	resultsFolder = filepath.Join("bench", "results")
	dataFolder    = filepath.Join("bin", "bench-data")
	reasonsFile   = filepath.Join("bench", "misses.txt")
	pageFile      = filepath.Join("docs", "reference", "benchmarks.md")
	methodFile    = filepath.Join("bench", "README.md")
	chartFile     = filepath.Join("docs", "reference", "benchmarks.svg")
	readmeFile    = "README.md"
)

func measure() error {
	var known []string
	for _, p := range phases {
		known = append(known, p.name)
	}
	names := flag.String("brokers", "kafka,weir", "the brokers to measure, in this order")
	runs := flag.Int("runs", keptRuns, "runs of each broker, after the warm-up")
	factor := flag.Float64("scale", 1, "factor for sizes, counts and times; the figures are only "+
		"kept if it is 1")
	only := flag.String("only", "^("+strings.Join(publishedPhases(), "|")+")$",
		"run only the phases that match this regular expression: "+strings.Join(known, ", "))
	dir := flag.String("dir", dataFolder, "directory for the brokers' data; needs 30 GiB")
	page := flag.Bool("page", false,
		"measure nothing, only write "+pageFile+" from "+resultsFolder)
	report := flag.Bool("report", false,
		"measure nothing, only print all of "+resultsFolder+" with the targets and "+reasonsFile)
	flag.StringVar(&earlierBinary, "before", "", "an older binary of Weir to measure instead of "+
		"Kafka; prints what is worse now, and stores nothing")
	flag.Parse()
	if *page {
		return writePage()
	}
	if *report {
		return printReport()
	}
	pattern, err := regexp.Compile(*only)
	if err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	if !slices.ContainsFunc(known, pattern.MatchString) {
		return fmt.Errorf("-only: %q matches none of the phases %s", *only, strings.Join(known, ", "))
	}
	path, err := filepath.Abs(*dir)
	if err != nil {
		return err
	}
	if earlierBinary != "" {
		*names = earlierWeir + ",weir"
	}
	s := &suite{
		names: strings.Split(*names, ","),
		runs:  *runs,
		scale: scale(*factor),
		only:  pattern,
		dir:   path,
	}
	for _, n := range s.names {
		if n != "kafka" && n != "weir" && earlierBinary == "" {
			return fmt.Errorf("-brokers: %q is neither kafka nor weir", n)
		}
	}
	return s.run()
}

// writePage generates the page, its chart and the README's table from the stored results.
func writePage() error {
	files, err := publishedFiles(".")
	if err != nil {
		return err
	}
	for name, text := range files {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// printReport prints all stored results with their targets.
func printReport() error {
	all, err := readResults(resultsFolder)
	if err != nil {
		return err
	}
	why, err := readReasons(reasonsFile)
	if err != nil {
		return err
	}
	_, err = os.Stdout.Write(formatReport(all, why))
	return err
}
