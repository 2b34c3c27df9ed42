package tools

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// incomparable are flags that no scenario can have, by commands.
var incomparable = map[string][]string{
	// The clients have other metrics.
	"kafka-consumer-perf-test": {"--print-metrics"}, "kafka-share-consumer-perf-test": {"--print-metrics"},
	// Weir has no such files.
	"kafka-dump-log": {"--cluster-metadata-decoder", "--remote-log-metadata-decoder"},
	// In Kafka, these are errors.
	"kafka-e2e-latency": {"--help", "--version"},
	// In Kafka, the help is a page of text.
	"kafka-streams-application-reset": {"--help"},
}

var (
	flagName    = regexp.MustCompile(`(?:^|[\s\[(])(--[a-z][a-zA-Z.-]*)`)
	subCommands = regexp.MustCompile(`\{([a-zA-Z,-]+)\}`)
)

// Each flag is in a scenario. So the scenarios compare all flags with those of Kafka's tools.
func TestScenariosHaveAllFlags(t *testing.T) {
	used := map[string]map[string]bool{}
	err := filepath.WalkDir("testdata", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".txt" {
			return err
		}
		text, err := os.ReadFile(path)
		for line := range strings.Lines(string(text)) {
			if !strings.ContainsRune("$%~", rune(line[0])) {
				continue
			}
			args := servers{}.arguments(strings.TrimSpace(line[1:]))
			if used[args[0]] == nil {
				used[args[0]] = map[string]bool{}
			}
			for _, arg := range args[1:] {
				name, _, _ := strings.Cut(arg, "=")
				used[args[0]][name] = true
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range All {
		if isScript(c) || c.Name == "kafka-metadata-shell" { // Kafka's reads other files
			continue
		}
		for _, flag := range flagsOf(t, c.Name) {
			if !used[c.Name][flag] && !slices.Contains(incomparable[c.Name], flag) {
				t.Errorf("no scenario has %s %s", c.Name, flag)
			}
		}
	}
}

// flagsOf returns the flags in the usage of a command and its sub-commands.
func flagsOf(t *testing.T, name string) []string {
	t.Helper()
	usage := command(t, invocation{name: name, args: []string{"--help"}}).clean('$', true)
	var subs []string
	if name == "kafka-transactions" {
		subs = slices.Collect(maps.Keys(txnCommands))
	}
	for _, m := range subCommands.FindAllStringSubmatch(usage, -1) {
		subs = append(subs, strings.Split(m[1], ",")...)
	}
	for _, sub := range subs {
		usage += command(t, invocation{name: name, args: []string{sub, "--help"}}).clean('$', true)
	}
	var flags []string
	for _, m := range flagName.FindAllStringSubmatch(usage, -1) {
		flags = append(flags, m[1])
	}
	if len(flags) < 3 {
		t.Errorf("%s has only the flags %q", name, flags)
	}
	slices.Sort(flags)
	return slices.Compact(flags)
}
