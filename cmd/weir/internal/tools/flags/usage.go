package flags

import (
	"slices"
	"strings"
	"unicode"
)

// The layout of a usage text: two columns in 80 characters.
const (
	usageWidth = 80
	usageGap   = 2
)

// Usage returns the table of options, in joptsimple's layout.
func (o *Options) Usage() string {
	sorted := slices.Clone(o.all)
	slices.SortFunc(sorted, func(a, b *Option) int { return strings.Compare(a.names[0], b.names[0]) })
	rows := [][2]string{{"Option", "Description"}, {"------", "-----------"}}
	if slices.ContainsFunc(o.all, func(f *Option) bool { return f.must }) {
		rows = [][2]string{{"Option (* = required)", "Description"}, {"---------------------", "-----------"}}
	}
	for _, f := range sorted {
		rows = append(rows, [2]string{f.usage(), f.description()})
	}
	left := min((usageWidth-usageGap)/2, widest(rows, 0))
	right := min(usageWidth-left-usageGap, widest(rows, 1))
	var out strings.Builder
	for _, row := range rows {
		names := wrap(row[0], left)
		helps := wrap(row[1], right)
		for i := range max(len(names), len(helps)) {
			out.WriteString(pad(lineAt(names, i), left+usageGap))
			out.WriteString(pad(lineAt(helps, i), right))
			out.WriteByte('\n')
		}
	}
	return out.String()
}

// usage returns the left column for an option: its names and its value.
func (f *Option) usage() string {
	var b strings.Builder
	if f.must {
		b.WriteString("* ")
	}
	for i, name := range f.names {
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString("-")
		if len(name) > 1 {
			b.WriteString("-")
		}
		b.WriteString(name)
	}
	if f.takes == nothing {
		return b.String()
	}
	open, end := " <", ">"
	if f.takes == optional {
		open = " ["
		end = "]"
	}
	b.WriteString(open)
	if f.kind == "" {
		b.WriteString("String")
	}
	b.WriteString(f.kind)
	if f.argument != "" {
		b.WriteString(": " + f.argument)
	}
	b.WriteString(end)
	return b.String()
}

func (f *Option) description() string {
	switch len(f.defaults) {
	case 0:
		return f.help
	case 1:
		return strings.TrimSpace(f.help + " (default: " + f.defaults[0] + ")")
	}
	return strings.TrimSpace(f.help + " (default: [" + strings.Join(f.defaults, ", ") + "])")
}

func widest(rows [][2]string, column int) int {
	w := 0
	for _, r := range rows {
		w = max(w, len(r[column]))
	}
	return w
}

func lineAt(lines []string, i int) string {
	if i < len(lines) {
		return lines[i]
	}
	return ""
}

func pad(s string, width int) string {
	return s + strings.Repeat(" ", max(0, width-len([]rune(s))))
}

// wrap breaks text into lines. Lines after the first are indented by two spaces.
func wrap(text string, width int) []string {
	var lines []string
	for line := range strings.SplitSeq(strings.TrimSpace(text), "\n") {
		piece := ""
		for _, word := range words(line) {
			if len(piece)+len(word) > width {
				lines = append(lines, strings.TrimRight(piece, " "))
				piece = "  " + word
			} else {
				piece += word
			}
		}
		if piece != "" {
			lines = append(lines, piece)
		}
	}
	return lines
}

// words splits a line where Java may break it: after spaces, after some signs before a letter, and
// before some brackets.
func words(line string) []string {
	var out []string
	start := 0
	runes := []rune(line)
	for i := 1; i < len(runes); i++ {
		before, after := runes[i-1], runes[i]
		space := before == ' ' && after != ' '
		joined := strings.ContainsRune("-:,", before) && unicode.IsLetter(after) ||
			unicode.IsLetter(before) && after == '(' || unicode.IsDigit(before) && after == '>'
		if space || joined {
			out = append(out, string(runes[start:i]))
			start = i
		}
	}
	return append(out, string(runes[start:]))
}
