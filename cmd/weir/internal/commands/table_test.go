package commands

import (
	"strings"
	"testing"
)

// The name of a group cannot control the terminal. Scripts get the name as it is.
func TestHiddenCharactersInNames(t *testing.T) {
	const name = "a\x1b[2Jb\u202ec\nd\u009be é"
	format := func(terminal bool) string {
		table := table{title: "group " + name, columns: []string{"GROUP"}, rows: [][]string{{name}}}
		return table.format(terminal)
	}
	const escaped = `a\x1b[2Jb\u202ec\nd\u009be é`
	text := strings.NewReplacer(bold, "", reset, "").Replace(format(true))
	if want := "group " + escaped + "\n\nGROUP\n" + escaped + "\n"; text != want {
		t.Errorf("a terminal gets %q, want %q", text, want)
	}
	if text := format(false); strings.Count(text, name) != 2 {
		t.Errorf("a script gets %q", text)
	}
}
