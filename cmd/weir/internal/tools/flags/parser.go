package flags

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
)

// Parser reads the command line of a tool that Kafka builds with argparse4j. Declare the arguments
// with Option, and sub-commands with Command. Then call Run.
type Parser struct {
	name, description string
	showDefaults      bool
	metavar           string // stands for the sub-commands
	files             bool   // @FILE stands for the arguments in a file

	up        *Parser
	command   string // "" for the tool itself
	help      string // of a sub-command
	args      []*Argument
	byFlag    map[string]*Argument
	groups    []*Group
	commands  []*Parser
	chosen    string
	separated bool   // the argument -- was there
	fixed     string // the whole help text
	helpCode  int    // the exit code after help
}

// NewParser returns the parser of a tool.
func NewParser(name, description string) *Parser {
	p := &Parser{name: name, description: description, byFlag: map[string]*Argument{}}
	p.Option("-h", "--help").Switch().Help("show this help message and exit")
	return p
}

// ShowDefaults adds the default values to the help text.
func (p *Parser) ShowDefaults() *Parser {
	p.showDefaults = true
	return p
}

// FailAfterHelp makes Run return the exit code 1 after help. Some of Kafka's tools do so.
func (p *Parser) FailAfterHelp() *Parser {
	p.helpCode = 1
	return p
}

// FromFiles lets the user put the arguments in a file, one on each line, and pass the file as
// @FILE.
func (p *Parser) FromFiles() *Parser {
	p.files = true
	return p
}

// Command declares a sub-command. If a tool has sub-commands, the command line must name one of
// them.
func (p *Parser) Command(name, help string) *Parser {
	c := NewParser(p.name, "")
	c.up, c.command, c.help, c.files = p, name, help, p.files
	p.commands = append(p.commands, c)
	return c
}

// CommandsNamed sets the word that stands for the sub-commands in the usage. By default it lists
// them.
func (p *Parser) CommandsNamed(metavar string) *Parser {
	p.metavar = metavar
	return p
}

// Chosen returns the name of the sub-command that the user chose.
func (p *Parser) Chosen() string { return p.chosen }

// Group is a set of arguments of which the user may give only one.
type Group struct {
	parser   *Parser
	required bool
	args     []*Argument
	used     *Argument
}

// OneOf declares a group. If it is required, one of its arguments must be given.
func (p *Parser) OneOf(required bool) *Group {
	g := &Group{parser: p, required: required}
	p.groups = append(p.groups, g)
	return g
}

// Option declares an argument of the group.
func (g *Group) Option(flags ...string) *Argument {
	a := g.parser.Option(flags...)
	a.group = g
	g.args = append(g.args, a)
	return a
}

// Option declares an argument by all its names, each with its hyphens.
func (p *Parser) Option(flags ...string) *Argument {
	a := &Argument{flags: flags, takes: 1}
	for _, f := range flags {
		p.byFlag[f] = a
	}
	p.args = append(p.args, a)
	return a
}

// ParserError is a command line that a Parser does not accept.
type ParserError struct {
	Message string
	parser  *Parser
	unknown string // the argument that does not exist
}

func (e *ParserError) Error() string { return e.Message }

func (p *Parser) fail(format string, a ...any) error {
	return &ParserError{Message: fmt.Sprintf(format, a...), parser: p}
}

func (p *Parser) failAt(a *Argument, format string, values ...any) error {
	return p.fail("argument %s: %s", a, fmt.Sprintf(format, values...))
}

// helpRequest ends parsing: the user wants the help of a parser.
type helpRequest struct{ parser *Parser }

func (*helpRequest) Error() string { return "help" }

// Run parses the arguments. If it reports true, the tool ends with the exit code: the user asked
// for help, or the arguments were wrong.
func (p *Parser) Run(args []string, out, errs io.Writer) (code int, done bool) {
	err := p.Parse(args)
	if help, ok := errors.AsType[*helpRequest](err); ok && help.parser.fixed == "" {
		code = p.helpCode
	}
	if p.Helped(err, out) {
		return code, true
	}
	if err != nil {
		p.Refuse(err, errs)
		return 1, true
	}
	return 0, false
}

// Refuse prints an error about the command line, after the usage of the sub-command that it
// concerns.
func (p *Parser) Refuse(err error, errs io.Writer) {
	if e, ok := errors.AsType[*ParserError](err); ok {
		p = e.parser
		defer func() { _, _ = io.WriteString(errs, e.suggest()) }()
	}
	_, _ = io.WriteString(errs, p.usage()+fill(fmt.Sprintf("%s: error: %s\n", p.name, err), 0, ""))
}

// Parse reads the arguments. Most tools call Run.
func (p *Parser) Parse(args []string) error {
	later, err := p.parse(args)
	if err != nil {
		return err
	}
	return later
}

// parse returns two errors. later reports a missing argument. It only counts if there is no other
// error.
func (p *Parser) parse(args []string) (later, err error) {
	for len(args) > 0 {
		if args, err = p.expand(args); err != nil || len(args) == 0 {
			break
		}
		switch {
		case !p.separated && args[0] == "--":
			p.separated = true
			args = args[1:]
		case p.isFlag(args[0]):
			if args, err = p.flag(args); err != nil {
				return nil, err
			}
		case len(p.commands) > 0 && !p.separated:
			later := p.missing()
			return p.sub(args, later)
		default:
			return nil, p.fail("unrecognized arguments: '%s'", strings.Join(args, " "))
		}
	}
	if err == nil && len(p.commands) > 0 {
		err = p.fail("too few arguments")
	}
	return p.missing(), err
}

// expand replaces @FILE at the beginning of the arguments.
func (p *Parser) expand(args []string) ([]string, error) {
	for p.files && len(args) > 0 && len(args[0]) > 1 && args[0][0] == '@' {
		text, err := os.ReadFile(args[0][1:])
		if err != nil {
			return nil, p.fail("Could not read arguments from file '%s'", args[0][1:])
		}
		args = append(strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' || r == '\r' }),
			args[1:]...)
	}
	return args, nil
}

// isFlag reports whether an argument names an option. Negative numbers are values.
func (p *Parser) isFlag(arg string) bool {
	if p.separated || !strings.HasPrefix(arg, "-") || strings.Trim(arg, "-") == "" {
		return arg == "--" && !p.separated
	}
	_, err := strconv.ParseUint(arg[1:], 10, 64)
	return err != nil
}

// sub continues with a sub-command. A unique beginning of its name is enough.
func (p *Parser) sub(args []string, later error) (error, error) {
	var near []string
	var found *Parser
	for _, c := range p.commands {
		if c.command == args[0] {
			near = []string{c.command}
			found = c
			break
		}
		if strings.HasPrefix(c.command, args[0]) {
			near = append(near, c.command)
			found = c
		}
	}
	switch len(near) {
	case 1:
		p.chosen = found.command
		missing, err := found.parse(args[1:])
		if later == nil {
			later = missing
		}
		return later, err
	case 0:
		return nil, &ParserError{parser: p, unknown: args[0],
			Message: fmt.Sprintf("invalid choice: '%s' (choose from '%s')", args[0], strings.Join(p.names(), "', '"))}
	}
	slices.Sort(near)
	return nil, p.fail("ambiguous command: %s could match %s", args[0], strings.Join(near, ", "))
}

func (p *Parser) names() []string {
	var all []string
	for _, c := range p.commands {
		all = append(all, c.command)
	}
	return all
}

// missing returns an error if a required argument or group is not there. Of several arguments,
// argparse4j names the last.
func (p *Parser) missing() error {
	for _, a := range slices.Backward(p.args) {
		if a.required && !a.given {
			return p.fail("argument %s is required", a)
		}
	}
	for _, g := range p.groups {
		if !g.required || g.used != nil {
			continue
		}
		names := ""
		for _, a := range g.args {
			names += a.String() + " "
		}
		return p.fail("one of the arguments %sis required", names)
	}
	return nil
}

// Fail returns an error that Refuse prints after the usage of the tool.
func (p *Parser) Fail(message string) error { return &ParserError{Message: message, parser: p} }

// Helped prints help and reports true if Parse has returned err because the user asked for help.
func (p *Parser) Helped(err error, out io.Writer) bool {
	help, ok := errors.AsType[*helpRequest](err)
	if ok {
		_, _ = io.WriteString(out, help.parser.Help())
	}
	return ok
}

// Count returns how many of the arguments are given.
func Count(all ...*Argument) int {
	n := 0
	for _, a := range all {
		if a.given {
			n++
		}
	}
	return n
}
