package flags

import (
	"slices"
	"strconv"
	"strings"
)

// many stands for the number of values of an argument that takes all following values.
const many = 1 << 30

// Argument is an argument of a Parser. By default, it takes one string.
type Argument struct {
	flags    []string
	help     string
	hidden   bool
	takes    int    // the number of values
	kind     string // the Java class of the value, "" for String
	metavar  string
	choices  []string
	fallback string
	hasDef   bool
	required bool
	appends  bool
	group    *Group
	prints   string // the text that ends the tool

	given  bool
	values []string
}

// Help sets the help text.
func (a *Argument) Help(text string) *Argument {
	a.help = text
	return a
}

// Hidden leaves the argument out of all texts.
func (a *Argument) Hidden() *Argument {
	a.hidden = true
	return a
}

// Switch makes the argument one without a value.
func (a *Argument) Switch() *Argument {
	a.takes = 0
	return a
}

// Many makes an argument that takes all values up to the next option, and at least one.
func (a *Argument) Many() *Argument {
	a.takes = many
	return a
}

// Append keeps all values if the argument is given several times. By default, the last value
// counts.
func (a *Argument) Append() *Argument {
	a.appends = true
	return a
}

// Integer makes the value a Java Integer.
func (a *Argument) Integer() *Argument {
	a.kind = "Integer"
	return a
}

// Short makes the value a Java Short.
func (a *Argument) Short() *Argument {
	a.kind = "Short"
	return a
}

// Long makes the value a Java Long.
func (a *Argument) Long() *Argument {
	a.kind = "Long"
	return a
}

// Double makes the value a Java Double.
func (a *Argument) Double() *Argument {
	a.kind = "Double"
	return a
}

// Named sets the word that stands for the value in the usage text.
func (a *Argument) Named(metavar string) *Argument {
	a.metavar = metavar
	return a
}

// Choices sets the valid values.
func (a *Argument) Choices(values ...string) *Argument {
	a.choices = values
	return a
}

// Default sets the value for a command line without the argument.
func (a *Argument) Default(value string) *Argument {
	a.fallback = value
	a.hasDef = true
	return a
}

// Prints makes the argument end the tool after it has printed a text, such as its version.
func (a *Argument) Prints(text string) *Argument {
	a.takes = 0
	a.prints = text
	return a
}

// Required makes the parser refuse a command line without the argument.
func (a *Argument) Required() *Argument {
	a.required = true
	return a
}

// Given reports whether the command line has the argument. It returns false for a nil Argument.
func (a *Argument) Given() bool { return a != nil && a.given }

// Values returns all values.
func (a *Argument) Values() []string { return a.values }

// Text returns the value or its default.
func (a *Argument) Text() string {
	if len(a.values) == 0 {
		return a.fallback
	}
	return a.values[len(a.values)-1]
}

// Int returns the value of a whole number, or 0.
func (a *Argument) Int() int64 {
	n, _ := strconv.ParseInt(a.Text(), 10, 64) // Parse has checked the value
	return n
}

// Float returns the value of a number, or 0.
func (a *Argument) Float() float64 {
	n, _ := strconv.ParseFloat(a.Text(), 64)
	return n
}

// String returns the names as messages show them, such as --cluster-id/-t.
func (a *Argument) String() string { return strings.Join(a.flags, "/") }

// flag parses the option at the beginning of args with its values, and returns the rest of args.
func (p *Parser) flag(args []string) ([]string, error) {
	name, value, inline := strings.Cut(args[0], "=")
	a, err := p.resolve(name)
	if err != nil {
		return nil, err
	}
	if a == nil {
		if a, value, err = p.letters(args[0]); err != nil || a == nil {
			return args[1:], err
		}
		inline = value != ""
	}
	return p.setValue(a, value, inline, args[1:])
}

// resolve returns the argument with this name, or the only argument whose name begins with it. It
// returns nil if there is none.
func (p *Parser) resolve(name string) (*Argument, error) {
	if a := p.byFlag[name]; a != nil {
		return a, nil
	}
	var near []string
	for f := range p.byFlag {
		if strings.HasPrefix(f, name) {
			near = append(near, f)
		}
	}
	if len(near) == 0 {
		return nil, nil
	}
	if len(near) == 1 {
		return p.byFlag[near[0]], nil
	}
	slices.Sort(near)
	return nil, p.fail("ambiguous option: %s could match %s", name, strings.Join(near, ", "))
}

// letters parses several one-letter options in one word, such as -gN. The last option may have a
// value, as in -c1.
func (p *Parser) letters(arg string) (last *Argument, value string, err error) {
	unknown := &ParserError{parser: p, unknown: arg, Message: "unrecognized arguments: '" + arg + "'"}
	if strings.HasPrefix(arg, "--") {
		return nil, "", unknown
	}
	for i, letter := range arg[1:] {
		a := p.byFlag["-"+string(letter)]
		switch {
		case a == nil:
			return nil, "", unknown
		case a.takes > 0:
			return a, arg[1+i+len(string(letter)):], nil
		}
		if _, err := p.setValue(a, "", false, nil); err != nil {
			return nil, "", err
		}
	}
	return nil, "", nil
}

// setValue gives an argument its values.
func (p *Parser) setValue(a *Argument, value string, inline bool, next []string) ([]string, error) {
	if g := a.group; g != nil {
		if g.used != nil && g.used != a {
			return nil, p.failAt(a, "not allowed with argument %s", g.used)
		}
		g.used = a
	}
	if a.flags[0] == "-h" {
		return nil, &helpRequest{p}
	}
	if a.prints != "" {
		return nil, &helpRequest{&Parser{fixed: a.prints}}
	}
	if a.takes == 0 {
		if inline {
			return nil, p.failAt(a, "ignore implicit argument '%s'", value)
		}
		a.given = true
		return next, nil
	}
	values := []string{value}
	if !inline {
		values = nil
		for len(values) < a.takes && len(next) > 0 {
			var err error
			if next, err = p.expand(next); err != nil {
				return nil, err
			}
			if len(next) == 0 || p.isFlag(next[0]) {
				break
			}
			values, next = append(values, next[0]), next[1:]
		}
	}
	switch {
	case len(values) == 0 && a.takes == 1:
		return nil, p.failAt(a, "expected one argument")
	case len(values) == 0:
		return nil, p.failAt(a, "expected 1 argument(s)")
	}
	for _, v := range values {
		if err := p.convert(a, v); err != nil {
			return nil, err
		}
	}
	if !a.appends {
		a.values = nil
	}
	a.given, a.values = true, append(a.values, values...)
	return next, nil
}

// convert checks a value. The errors of numbers are Java's.
func (p *Parser) convert(a *Argument, v string) error {
	var err error
	switch a.kind {
	case "":
	case "Double":
		_, err = strconv.ParseFloat(strings.TrimSpace(v), 64)
	default:
		_, err = strconv.ParseInt(v, 10, bits[a.kind])
	}
	if err != nil {
		return p.failAt(a, "could not convert '%s' to %s (For input string: \"%s\")", v, a.kind, v)
	}
	if len(a.choices) > 0 && !slices.Contains(a.choices, v) {
		return p.failAt(a, "invalid choice: '%s' (choose from {%s})", v, strings.Join(a.choices, ","))
	}
	return nil
}
