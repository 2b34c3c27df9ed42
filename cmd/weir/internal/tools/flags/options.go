package flags

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// Options are the options of a tool. Declare them with Flag and Value, and call Parse.
//
// As in joptsimple, a value is converted when the tool asks for it, not by Parse. An invalid value
// is an error only for a tool that uses it: look at ValueError after reading the values.
type Options struct {
	all        []*Option
	byName     map[string]*Option
	abbreviate bool
	args       int
	rest       []string
	order      []*Option // as given, with repetitions
	err        error
}

// NewOptions returns Options with --help and --version, which all tools have. With abbreviate, a
// unique beginning of a name stands for the name.
func NewOptions(abbreviate bool) *Options {
	o := NewBareOptions(abbreviate)
	o.Flag("help", "Print this help.").ForHelp()
	o.Flag("version", "Print the version.").ForHelp()
	return o
}

// NewBareOptions returns Options without --help and --version.
func NewBareOptions(abbreviate bool) *Options {
	return &Options{byName: map[string]*Option{}, abbreviate: abbreviate}
}

// Flag declares an option without a value. Further names are synonyms.
func (o *Options) Flag(name, help string, synonyms ...string) *Option {
	names := append([]string{name}, synonyms...)
	slices.SortFunc(names, func(a, b string) int {
		if (len(a) == 1) != (len(b) == 1) {
			return min(len(a), 2) - min(len(b), 2) // short names are first
		}
		return strings.Compare(a, b)
	})
	f := &Option{set: o, names: names, help: help}
	o.all = append(o.all, f)
	for _, n := range names {
		o.byName[n] = f
	}
	return f
}

// Named returns the option of a name.
func (o *Options) Named(name string) *Option { return o.byName[name] }

// Value declares an option with a value. argument describes the value in the usage text.
func (o *Options) Value(name, argument, help string, synonyms ...string) *Option {
	f := o.Flag(name, help, synonyms...)
	f.takes, f.argument = required, argument
	return f
}

// Parse reads the arguments of a command line. The message of an error is joptsimple's.
func (o *Options) Parse(args []string) error {
	o.args = len(args)
	for i := 0; i < len(args); {
		arg := args[i]
		i++
		var used int
		var err error
		switch {
		case arg == "--":
			o.rest = append(o.rest, args[i:]...)
			i = len(args)
		case strings.HasPrefix(arg, "--"):
			used, err = o.long(arg[2:], args[i:])
		case strings.HasPrefix(arg, "-") && arg != "-":
			used, err = o.short(arg[1:], args[i:])
		default:
			o.rest = append(o.rest, arg)
		}
		if err != nil {
			return err
		}
		i += used
	}
	return o.missing()
}

// long parses an option that begins with two hyphens. It returns the number of
// following arguments that are values of the option.
func (o *Options) long(arg string, next []string) (int, error) {
	name, value, inline := strings.Cut(arg, "=")
	f := o.find(name)
	if f == nil {
		return 0, unrecognized(name)
	}
	return f.read(value, inline, next)
}

// short reads an option that begins with one hyphen. joptsimple also accepts a long name there, and
// several options of one letter together.
func (o *Options) short(arg string, next []string) (int, error) {
	name, value, inline := strings.Cut(arg, "=")
	if f := o.find(name); f != nil {
		return f.read(value, inline, next)
	}
	letters := []rune(arg)
	for _, letter := range letters {
		f := o.find(string(letter))
		if f == nil {
			return 0, unrecognized(string(letter))
		}
		if f.takes != nothing {
			break
		}
	}
	for i, letter := range letters {
		f := o.find(string(letter))
		if f.takes != nothing {
			return f.read(string(letters[i+1:]), i+1 < len(letters), next)
		}
		f.markGiven()
	}
	return 0, nil
}

// find returns the option of a name or, if the tool allows that, of a unique beginning of it.
func (o *Options) find(name string) *Option {
	if f := o.byName[name]; f != nil || !o.abbreviate {
		return f
	}
	var found *Option
	for full, f := range o.byName {
		if strings.HasPrefix(full, name) {
			if found != nil && found != f {
				return nil
			}
			found = f
		}
	}
	return found
}

// missing returns an error if a required option is missing, or if an option is given without
// another that it needs. An option marked with ForHelp needs no others.
func (o *Options) missing() error {
	var names []string
	for _, f := range o.all {
		if f.help4 && f.given {
			return nil
		}
		if f.must && !f.given {
			names = append(names, strings.Join(f.names, "/"))
		}
	}
	if len(names) > 0 {
		return fmt.Errorf("Missing required option(s) [%s]", strings.Join(names, ", "))
	}
	for _, f := range o.all {
		if f.given && len(f.onlyWith) > 0 && Given(f.onlyWith...) == 0 {
			names = append(names, strings.Join(f.names, "/"))
		}
	}
	if len(names) > 0 {
		return fmt.Errorf("Option(s) [%s] are unavailable given other options on the command line",
			strings.Join(names, ", "))
	}
	return nil
}

// Empty reports whether the command line had no arguments.
func (o *Options) Empty() bool { return o.args == 0 }

// Order returns the options in the order of the command line, with repetitions.
func (o *Options) Order() []*Option { return o.order }

// Rest returns the arguments that are not options.
func (o *Options) Rest() []string { return o.rest }

// ValueError returns the first error of reading values.
func (o *Options) ValueError() error { return o.err }

func (o *Options) fail(format string, a ...any) {
	if o.err == nil {
		o.err = fmt.Errorf(format, a...)
	}
}

func unrecognized(name string) error { return fmt.Errorf("%s is not a recognized option", name) }

// Misuse is an error of the caller. The tool prints the message and its usage on standard error,
// and ends with exit code 1.
type Misuse struct {
	Message string
	Options *Options
}

func (m *Misuse) Error() string { return m.Message }

// Print writes the message and the usage.
func (m *Misuse) Print(w io.Writer) {
	fmt.Fprintln(w, m.Message)
	io.WriteString(w, m.Options.Usage())
}

// Misuse returns a Misuse with this message.
func (o *Options) Misuse(format string, a ...any) error {
	return &Misuse{fmt.Sprintf(format, a...), o}
}

// Need returns a Misuse if one of the options is not given.
func (o *Options) Need(all ...*Option) error {
	for _, f := range all {
		if !f.given {
			return o.Misuse("Missing required argument %q", f)
		}
	}
	return nil
}

// Exclude returns a Misuse if used is given together with one of the others.
func (o *Options) Exclude(used *Option, others ...*Option) error {
	if !used.given {
		return nil
	}
	for _, f := range others {
		if f.given {
			return o.Misuse("Option %q can't be used with option %q", used, f)
		}
	}
	return nil
}

// Names returns the options as Kafka's messages list them.
func Names(all []*Option) string {
	names := make([]string, len(all))
	for i, f := range all {
		names[i] = f.String()
	}
	return strings.Join(names, ", ")
}

// Without returns all options but one.
func Without(all []*Option, option *Option) []*Option {
	return slices.DeleteFunc(slices.Clone(all), func(f *Option) bool { return f == option })
}

// Given returns how many of the options are given.
func Given(all ...*Option) int {
	n := 0
	for _, f := range all {
		if f.given {
			n++
		}
	}
	return n
}
