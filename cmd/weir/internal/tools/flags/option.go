package flags

import (
	"slices"
	"strconv"
	"strings"
)

// takes says whether an option has a value.
type takes int8

const (
	nothing takes = iota
	optional
	required
)

// Option is one option of a tool.
type Option struct {
	set       *Options
	names     []string
	help      string
	takes     takes
	argument  string // describes the value
	kind      string // the Java class of the value, "" for String
	among     []string
	defaults  []string
	separator string
	must      bool
	help4     bool
	onlyWith  []*Option

	given  bool
	values []string
}

// Integer makes the value a Java Integer.
func (f *Option) Integer() *Option {
	f.kind = "Integer"
	return f
}

// Long makes the value a Java Long.
func (f *Option) Long() *Option {
	f.kind = "Long"
	return f
}

// Short makes the value a Java Short.
func (f *Option) Short() *Option {
	f.kind = "Short"
	return f
}

// Double makes the value a Java Double.
func (f *Option) Double() *Option {
	f.kind = "Double"
	return f
}

// Among limits the value to a few words, in upper or lower case. The usage text shows kind as the
// type of the value.
func (f *Option) Among(kind string, words ...string) *Option {
	f.kind = kind
	f.among = words
	return f
}

// Optional makes the value optional.
func (f *Option) Optional() *Option {
	f.takes = optional
	return f
}

// Required makes Parse fail without this option.
func (f *Option) Required() *Option {
	f.must = true
	return f
}

// ForHelp marks an option that works without the required options.
func (f *Option) ForHelp() *Option {
	f.help4 = true
	return f
}

// AvailableIf makes Parse return an error if the option is given without any of the others.
func (f *Option) AvailableIf(others ...*Option) *Option {
	f.onlyWith = others
	return f
}

// Default sets the values for a command line without the option.
func (f *Option) Default(values ...string) *Option {
	f.defaults = values
	return f
}

// SeparatedBy splits one argument into several values.
func (f *Option) SeparatedBy(separator string) *Option {
	f.separator = separator
	return f
}

// read takes the value of the option from the argument itself (inline) or from the next one. It
// returns the number of arguments in next that it used.
func (f *Option) read(value string, inline bool, next []string) (int, error) {
	f.markGiven()
	switch {
	case f.takes == nothing:
		return 0, nil
	case inline:
		f.add(value)
		return 0, nil
	case f.takes == optional && (len(next) == 0 || !f.likes(next[0])):
		return 0, nil
	case len(next) == 0:
		return 0, &missingArgument{strings.Join(f.names, "/")}
	}
	f.add(next[0])
	return 1, nil
}

func (f *Option) markGiven() {
	f.given = true
	f.set.order = append(f.set.order, f)
}

type missingArgument struct{ option string }

func (e *missingArgument) Error() string { return "Option " + e.option + " requires an argument" }

// likes reports whether an argument is the optional value of f, and not the next option.
func (f *Option) likes(arg string) bool {
	if len(arg) > 1 && arg[0] == '-' && arg != "--" && f.kind == "" {
		return false
	}
	return f.valid(arg)
}

func (f *Option) add(value string) {
	n := len(f.values)
	if f.separator != "" {
		for part := range strings.SplitSeq(value, f.separator) {
			if part != "" {
				f.values = append(f.values, part)
			}
		}
	}
	if n == len(f.values) {
		f.values = append(f.values, value)
	}
}

// bits are the sizes of Java's whole numbers.
var bits = map[string]int{"Short": 16, "Integer": 32, "Long": 64}

func (f *Option) valid(value string) bool {
	if f.among != nil {
		return slices.ContainsFunc(f.among, func(w string) bool { return strings.EqualFold(w, value) })
	}
	var err error
	switch f.kind {
	case "":
	case "Double":
		_, err = strconv.ParseFloat(strings.TrimSpace(value), 64)
	default:
		_, err = strconv.ParseInt(value, 10, bits[f.kind])
	}
	return err == nil
}

// Given reports whether the command line has the option.
func (f *Option) Given() bool { return f.given }

// String returns the names as Kafka's messages show them, such as [topic].
func (f *Option) String() string { return "[" + strings.Join(f.names, ", ") + "]" }

// Values returns all values of the option, or its defaults.
func (f *Option) Values() []string {
	if len(f.values) == 0 {
		return f.defaults
	}
	for _, v := range f.values {
		if !f.valid(v) {
			f.set.fail("Cannot parse argument '%s' of option %s", v, strings.Join(f.names, "/"))
			return nil
		}
	}
	return f.values
}

// Text returns the only value of the option, its default, or "". Two values are an error.
func (f *Option) Text() string {
	v := f.Values()
	switch len(v) {
	case 0:
		return ""
	case 1:
		return v[0]
	}
	f.set.fail("Found multiple arguments for option %s, but you asked for only one", strings.Join(f.names, "/"))
	return ""
}

// Int returns the value of a whole number, or 0.
func (f *Option) Int() int {
	n, _ := strconv.Atoi(f.Text())
	return n
}

// Int64 returns the value of a whole number, or 0.
func (f *Option) Int64() int64 {
	n, _ := strconv.ParseInt(f.Text(), 10, 64)
	return n
}
