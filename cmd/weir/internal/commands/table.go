package commands

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"unicode/utf8"
)

// table is what a command prints: a title and rows, or the same as JSON.
type table struct {
	title   string
	columns []string
	rows    [][]string
	bad     func(row []string) bool // rows that need attention; nil for none
	empty   string                  // what to do if there are no rows
	values  any                     // for --json
	below   *table                  // printed after this one, or nil
	footer  string                  // printed last, as it is
}

// addRow adds a row about a subject. A terminal gets its problem, if any, in a last column PROBLEM.
// Scripts split rows at white space, so for them it is a warning.
func (s *Session) addRow(t *table, subject, problem string, cells ...string) {
	switch {
	case problem == "" || s.JSON:
	case Terminal(s.Out):
		t.columns, cells = append(t.columns[:len(cells)], "PROBLEM"), append(cells, problem)
	default:
		s.warn("%s: %s", subject, problem)
	}
	t.rows = append(t.rows, cells)
}

// The escape sequences of terminals.
const (
	bold  = "\x1b[1m"
	red   = "\x1b[31m"
	reset = "\x1b[0m"
)

// print writes the table, as JSON with --json. An error repeats the title, which can be the only
// report of a change.
func (s *Session) print(t table) (err error) {
	if s.JSON {
		e := json.NewEncoder(s.Out)
		e.SetIndent("", "  ")
		err = e.Encode(t.values)
	} else {
		_, err = io.WriteString(s.Out, t.format(Terminal(s.Out)))
	}
	if err != nil {
		return fmt.Errorf("%w (%s): %w", errOutput, escapeHidden(strings.TrimSpace(t.title)), err)
	}
	return nil
}

// format returns the text of the table. Only terminals get colours, unless NO_COLOR is set, and
// only for them does format escape characters that cannot be seen: scripts need the names as they
// are.
func (t *table) format(terminal bool) string {
	if terminal {
		t.escape()
	}
	paint := func(_, text string) string { return text }
	if terminal && os.Getenv("NO_COLOR") == "" {
		paint = func(colour, text string) string { return colour + text + reset }
	}
	widths := make([]int, len(t.columns))
	for _, row := range append([][]string{t.columns}, t.rows...) {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	var b strings.Builder
	b.WriteString(t.title + "\n")
	line := func(colour string, row []string) {
		var out strings.Builder
		for i, cell := range row {
			out.WriteString(cell + strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell)+2))
		}
		text := strings.TrimRight(out.String(), " ")
		if colour != "" {
			text = paint(colour, text)
		}
		b.WriteString(text + "\n")
	}
	if len(t.rows) > 0 {
		b.WriteByte('\n')
		line(bold, t.columns)
	}
	if len(t.rows) == 0 && t.empty != "" {
		b.WriteString("\n" + t.empty + "\n")
	}
	for _, row := range t.rows {
		colour := ""
		if t.bad != nil && t.bad(row) {
			colour = red
		}
		line(colour, row)
	}
	if t.below != nil {
		b.WriteString("\n" + t.below.format(terminal))
	}
	return b.String() + t.footer
}

// escape replaces characters that cannot be seen in the title and the rows. A client chooses the
// name of its group, and the name must not control the terminal.
func (t *table) escape() {
	t.title = escapeHidden(t.title)
	t.empty = escapeHidden(t.empty)
	for _, row := range t.rows {
		for i, cell := range row {
			row[i] = escapeHidden(cell)
		}
	}
}

// ControlsTerminal reports whether a text has characters that cannot be seen.
func ControlsTerminal(text string) bool { return escapeHidden(text) != text }

// escapeHidden replaces characters that cannot be seen with escapes such as \x1b. Joiners stay:
// they are part of letters and of emoji.
func escapeHidden(text string) string {
	var b strings.Builder
	for _, r := range text {
		if strconv.IsGraphic(r) || r == '\u200c' || r == '\u200d' {
			b.WriteRune(r)
			continue
		}
		quoted := strconv.QuoteRune(r)
		b.WriteString(quoted[1 : len(quoted)-1])
	}
	return b.String()
}
