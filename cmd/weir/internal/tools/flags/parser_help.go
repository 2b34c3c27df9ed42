package flags

import (
	"strings"
	"unicode"
)

// The layout of argparse4j's texts.
const (
	fillWidth = 75
	helpAt    = 25 // the column of the help texts
)

// Help returns the help text.
func (p *Parser) Help() string {
	if p.fixed != "" {
		return p.fixed
	}
	var b strings.Builder
	b.WriteString(p.usage())
	if p.description != "" {
		b.WriteString("\n" + fill(p.description, 0, "") + "\n")
	}
	if len(p.commands) > 0 {
		b.WriteString("\npositional arguments:\n")
		row(&b, "{"+strings.Join(p.names(), ",")+"}", "")
		for _, c := range p.commands {
			row(&b, "  "+c.command, c.help)
		}
	}
	b.WriteString("\noptional arguments:\n")
	for _, a := range p.args {
		p.argument(&b, a)
	}
	return b.String()
}

func (p *Parser) argument(b *strings.Builder, a *Argument) {
	if a.hidden {
		return
	}
	names := make([]string, len(a.flags))
	for i, f := range a.flags {
		names[i] = strings.TrimSpace(f + " " + a.placeholder())
	}
	help := a.help
	if p.showDefaults && (a.hasDef || a.takes == 0 && a.flags[0] != "-h") {
		value := a.fallback
		if a.takes == 0 {
			value = "false"
		}
		help = strings.TrimSpace(help + " (default: " + value + ")")
	}
	row(b, strings.Join(names, ", "), help)
}

// row writes a line of a table, with the help text in a column of its own.
func row(b *strings.Builder, title, help string) {
	b.WriteString("  " + title)
	if help == "" {
		b.WriteByte('\n')
		return
	}
	indent := strings.Repeat(" ", helpAt)
	if len(title) <= helpAt-4 {
		b.WriteString(indent[len(title)+2:])
	} else {
		b.WriteString("\n" + indent)
	}
	b.WriteString(fill(help, helpAt, indent) + "\n")
}

// placeholder returns the word that stands for the value.
func (a *Argument) placeholder() string {
	word := a.metavar
	switch {
	case a.takes == 0:
		return ""
	case word != "":
	case len(a.choices) > 0:
		word = "{" + strings.Join(a.choices, ",") + "}"
	default:
		name := a.flags[0]
		for _, f := range a.flags {
			if strings.HasPrefix(f, "--") {
				name = f
				break
			}
		}
		word = strings.ToUpper(strings.ReplaceAll(strings.TrimLeft(name, "-"), "-", "_"))
	}
	if a.takes == many {
		return word + " [" + word + " ...]"
	}
	return word
}

// syntax returns the argument as the usage shows it.
func (a *Argument) syntax(brackets bool) string {
	s := strings.TrimSpace(a.flags[0] + " " + a.placeholder())
	if brackets && !a.required {
		return "[" + s + "]"
	}
	return s
}

// usage returns the first lines of the help text, which errors show too.
func (p *Parser) usage() string {
	var words []string
	for up := p.up; up != nil; up = up.up {
		var above []string
		for _, a := range up.args {
			if a.required && !a.hidden && a.group == nil {
				above = append(above, a.syntax(true))
			}
		}
		for _, g := range up.groups {
			if g.required {
				above = append(above, g.syntax()...)
			}
		}
		if up.command != "" {
			above = append([]string{up.command}, above...)
		}
		words = append(above, words...)
	}
	if p.command != "" {
		words = append(words, p.command)
	}
	for _, a := range p.args {
		if a.group == nil && !a.hidden {
			words = append(words, a.syntax(true))
		}
	}
	for _, g := range p.groups {
		words = append(words, g.syntax()...)
	}
	if len(p.commands) > 0 {
		word := p.metavar
		if word == "" {
			word = "{" + strings.Join(p.names(), ",") + "}"
		}
		words = append(words, word, "...")
	}
	head := "usage: " + p.name
	indent := strings.Repeat(" ", min(len(head), 30))
	line := len(head)
	if len(head) > 30 {
		indent = strings.Repeat(" ", 6)
		head += "\n" + indent
		line = 2 * len(indent)
	}
	for i, w := range words {
		if i > 0 && line+len(w)+1 > fillWidth {
			head += "\n" + indent
			line = len(indent)
		}
		head += " " + w
		line += 1 + len(w)
	}
	return head + "\n"
}

// syntax returns the group as the usage shows it: one word for each argument, and bars between
// them.
func (g *Group) syntax() []string {
	var words []string
	for _, a := range g.args {
		if a.hidden {
			continue
		}
		if len(words) > 0 {
			words = append(words, "|")
		}
		words = append(words, a.syntax(false))
	}
	switch {
	case len(words) == 0:
	case !g.required:
		words[0] = "[" + words[0]
		words[len(words)-1] += "]"
	case len(words) > 1:
		words[0] = "(" + words[0]
		words[len(words)-1] += ")"
	}
	return words
}

// fill breaks text into lines of equal length, and adds spaces between words to lines that are too
// short. The first line begins at a column, and the others are indented.
func fill(text string, column int, indent string) string {
	var all, line strings.Builder
	width := column
	for _, piece := range breaks(text) {
		n := len([]rune(piece))
		if width += n; width > fillWidth {
			all.WriteString(justify(line.String(), width-n) + "\n" + indent)
			line.Reset()
			width = len(indent) + n
		}
		line.WriteString(piece)
		if strings.HasSuffix(piece, "\n") {
			all.WriteString(line.String() + indent)
			line.Reset()
			width = len(indent)
		}
	}
	return all.String() + line.String()
}

// justify widens the gaps of a line that ends in a column. The gaps in the middle grow first.
func justify(line string, column int) string {
	trimmed := strings.Trim(line, " ")
	column -= len(line) - len(trimmed)
	gaps := 0
	for i := range trimmed {
		if i > 0 && trimmed[i] == ' ' && trimmed[i-1] != ' ' {
			gaps++
		}
	}
	if gaps == 0 {
		return trimmed
	}
	width := (fillWidth - column) / gaps
	rest := (fillWidth - column) % gaps
	first := (gaps - rest + 1) / 2
	var b strings.Builder
	gap := 0
	for i := range len(trimmed) {
		if i > 0 && trimmed[i] == ' ' && trimmed[i-1] != ' ' {
			more := width
			if first <= gap && gap < first+rest {
				more++
			}
			b.WriteString(strings.Repeat(" ", more))
			gap++
		}
		b.WriteByte(trimmed[i])
	}
	return b.String()
}

// breaks splits text where Java's line breaker allows a new line.
func breaks(text string) []string {
	var out []string
	runes := []rune(" " + text)
	start := 1
	for i := 2; i < len(runes); i++ {
		if mayBreak(runes[i-2], runes[i-1], runes[i]) {
			out = append(out, string(runes[start:i]))
			start = i
		}
	}
	return append(out, string(runes[start:]))
}

// mayBreak reports whether a new line may begin between b and c. a is the character before b. The
// rules are those of java.text.BreakIterator for ASCII text.
func mayBreak(a, b, c rune) bool {
	plain := unicode.IsLetter(c) || strings.ContainsRune("(/=[<", c)
	switch {
	case b == '\n':
		return true
	case c == ' ' || c == '\n':
		return false
	case b == ' ':
		return true
	case strings.ContainsRune("([{", b):
		return false
	case strings.ContainsRune("([{", c):
		return true
	case b == '-':
		return plain || strings.ContainsRune(".,\"%", c) || unicode.IsDigit(c) &&
			(unicode.IsLetter(a) || unicode.IsDigit(a))
	case b == '"' && (a == ' ' || a == '\''):
		return false
	case strings.ContainsRune("!\"%),.:;?]}", b):
		return plain || c == '-' || unicode.IsDigit(c) && (!unicode.IsDigit(a) || b != '.' && b != ',')
	}
	return false
}
