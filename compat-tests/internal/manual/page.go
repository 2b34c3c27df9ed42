package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Read returns a page of the repository at root.
func Read(t testing.TB, root, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "docs", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Section returns the text between a second-level heading and the next one.
func Section(t testing.TB, page, heading string) string {
	t.Helper()
	_, text, ok := strings.Cut(page, "\n## "+heading+"\n")
	if !ok {
		t.Fatalf("the page has no section %q", heading)
	}
	text, _, _ = strings.Cut(text, "\n## ")
	return text + "\n"
}

// Blocks returns the fenced code blocks in a language.
func Blocks(text, language string) (blocks []string) {
	for _, m := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```$").FindAllStringSubmatch(text, -1) {
		blocks = append(blocks, m[1])
	}
	return blocks
}

// Step is a block of commands.
type Step struct {
	Intro    string // the text since the previous step
	Commands string
	Output   string // what the page shows directly after the commands, if anything
}

var stepPattern = regexp.MustCompile("(?s)(.*?)```sh\n(.*?)```\n(?:\n```text\n(.*?)```\n)?")

// Steps returns a step for each block in the language sh. A block in the language text that follows it
// is its output.
func Steps(t testing.TB, text string) (steps []Step) {
	t.Helper()
	for _, m := range stepPattern.FindAllStringSubmatch(text, -1) {
		steps = append(steps, Step{Intro: m[1], Commands: m[2], Output: strings.TrimSpace(m[3])})
	}
	if len(steps) == 0 || len(steps) != strings.Count(text, "```sh") {
		t.Fatalf("found %d steps, want one for each block of commands", len(steps))
	}
	return steps
}

var timestamp = regexp.MustCompile(`\d{4}-\d\d-\d\dT[0-9:.]+Z`)

// Matches reports whether got contains the step's output. Timestamps may differ, and "..." on the page
// stands for any text.
func (s Step) Matches(got string) bool {
	want := regexp.QuoteMeta(timestamp.ReplaceAllString(s.Output, "TIME"))
	return regexp.MustCompile(strings.ReplaceAll(want, `\.\.\.`, "(?s:.*)")).MatchString(timestamp.ReplaceAllString(got, "TIME"))
}

var failure = regexp.MustCompile(`(?m)^(weir: |FAIL)`)

// fails reports whether the page shows an error of Weir or a failed test.
func (s Step) fails() bool { return failure.MatchString(s.Output) }
