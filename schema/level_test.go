package schema

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// letters is a schema whose records have the letters of a word. A consumer can read a record if its
// own word has all letters of the record.
type letters string

func (l letters) Text() string                  { return string(l) }
func (l letters) Identity() string              { return string(l) }
func (l letters) Normalized() (string, error)   { return string(l), nil }
func (l letters) Render(string) (string, error) { return string(l), nil }

func (l letters) Fields() []string                       { return nil }
func (l letters) ListTags() []Tags                       { return nil }
func (l letters) ChangeTags([]TagChange) (string, error) { return string(l), nil }

func (l letters) ExplainUnreadable(writer Schema, names Names) []string {
	var reasons []string
	for _, letter := range string(writer.(letters)) {
		if !strings.ContainsRune(string(l), letter) {
			reasons = append(reasons, fmt.Sprintf("%c is only in the %s schema", letter, names.Writer))
		}
	}
	return reasons
}

func TestFindIncompatibilities(t *testing.T) {
	earlier := []Schema{letters("abc"), letters("a"), letters("ab")}
	for _, c := range []struct {
		level    Level
		latest   letters
		position int
		reasons  []string
	}{
		{None, "x", -1, nil},
		{Backward, "ab", -1, nil},
		{Backward, "a", 2, []string{"b is only in the old schema"}},
		{BackwardTransitive, "ab", 0, []string{"c is only in the old schema"}},
		{BackwardTransitive, "abcd", -1, nil},
		{Forward, "b", -1, nil},
		{Forward, "abc", 2, []string{"c is only in the new schema"}},
		{ForwardTransitive, "b", 1, []string{"b is only in the new schema"}},
		{ForwardTransitive, "a", -1, nil},
		{Full, "ba", -1, nil},
		{Full, "ac", 2, []string{"c is only in the new schema", "b is only in the old schema"}},
		{FullTransitive, "ab", 1, []string{"b is only in the new schema"}},
	} {
		position, reasons := FindIncompatibilities(c.level, c.latest, earlier)
		if position != c.position || !slices.Equal(reasons, c.reasons) {
			t.Errorf("%s, %q: got %d %q, want %d %q", c.level, c.latest, position, reasons, c.position, c.reasons)
		}
	}
	if position, _ := FindIncompatibilities(Full, letters("a"), nil); position != -1 {
		t.Error("the first version of a schema does not fit")
	}
}

func TestParseLevel(t *testing.T) {
	if level, ok := ParseLevel("full_transitive"); !ok || level != FullTransitive {
		t.Errorf("got %q, %v", level, ok)
	}
	if _, ok := ParseLevel("BACKWARDS"); ok {
		t.Error("BACKWARDS is no level")
	}
}
