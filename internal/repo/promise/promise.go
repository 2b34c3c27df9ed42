package promise

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
)

var add = flag.Bool("add", false, "add new lines to the lists of docs/api")

// Check fails the test for each line of the list in file that is not in have. Empty lines and lines
// that begin with # are comments. With the flag -add it adds the lines that the list does not have
// and that mayAdd allows, and never removes any.
func Check(t *testing.T, file string, have []string, mayAdd func(line string) bool) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if len(have) == 0 {
		t.Fatalf("nothing was found to compare with %s", file)
	}
	comments, promised := parse(string(text))
	for _, line := range Lost(promised, have) {
		t.Errorf("this line of %s is no longer true. Keep it true; if a type has moved, leave "+
			"an alias:\n\t%s", file, line)
	}
	added := slices.DeleteFunc(Lost(have, promised), func(line string) bool { return !mayAdd(line) })
	if len(added) == 0 {
		return
	}
	if !*add {
		t.Logf("%d lines are not in %s yet; to promise them, run this test with -add", len(added),
			file)
		return
	}
	all := append(promised, added...)
	slices.Sort(all)
	text = []byte(comments + strings.Join(slices.Compact(all), "\n") + "\n")
	if err := os.WriteFile(file, text, 0o644); err != nil {
		t.Fatal(err)
	}
}

// Lost returns the lines of promised that are not in have.
func Lost(promised, have []string) []string {
	there := make(map[string]bool, len(have))
	for _, line := range have {
		there[line] = true
	}
	var lost []string
	for _, line := range promised {
		if !there[line] {
			lost = append(lost, line)
		}
	}
	return lost
}

// parse splits a list into the comments at its head and its lines.
func parse(text string) (comments string, lines []string) {
	for line := range strings.Lines(text) {
		if s := strings.TrimSpace(line); s != "" && !strings.HasPrefix(s, "#") {
			lines = append(lines, s)
		} else if len(lines) == 0 {
			comments += line
		}
	}
	return comments, lines
}
