package tools

import (
	"fmt"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

// renamed is an option that had another name. The old name still works, but prints a warning.
type renamed struct{ now, old *flags.Option }

// together returns a Misuse if both names are given.
func (r renamed) together(o *flags.Options, first, second *flags.Option) error {
	if flags.Given(r.now, r.old) < 2 {
		return nil
	}
	return o.Misuse("Options %s and %s cannot be specified together.", dashed(first), dashed(second))
}

// chosen returns the option that the user has given. It prints the warning if that is the old name.
func (r renamed) chosen(s Streams, warning string) *flags.Option {
	if !r.old.Given() {
		return r.now
	}
	fmt.Fprintf(s.Out, "%s %s is deprecated and will be removed in a future version. Use %s instead.\n",
		warning, dashed(r.old), dashed(r.now))
	return r.old
}

func dashed(f *flags.Option) string {
	name := f.String()
	return "--" + name[1:len(name)-1]
}

// propertiesOf reads a properties file, and then key=value options, which take precedence.
func propertiesOf(file, pairs *flags.Option) (client.Properties, error) {
	p, err := client.Load(file.Text())
	if err != nil {
		return nil, err
	}
	p.Merge(client.ParsePairs(pairs.Values()))
	return p, nil
}
