package main

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"weir/config"
	kafkarelease "weir/protocol/release"
)

func configCommand(p process) *cobra.Command {
	var flags settingFlags
	var origin bool
	show := &cobra.Command{
		Use:   "print [server.properties]",
		Short: "Print the configuration that a broker would start with",
		Long: `Print every config that a broker would start with, in the format of a properties file. Configs
without a value are commented out, and passwords are hidden. No broker is started.`,
		Example: `  weir config print
  weir config print server.properties --origin`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := flags.takeFile(args); err != nil {
				return err
			}
			static, warnings, err := flags.resolve(p.environ)
			for _, w := range warnings {
				fmt.Fprintln(p.err, "warning:", w.Text)
			}
			if err != nil {
				return err
			}
			if name := static.String("emulate.version"); name != "" {
				if _, err := kafkarelease.Find(name); err != nil {
					return fmt.Errorf("emulate.version: %w", err)
				}
			}
			return printSettings(p.out, static, origin)
		},
	}
	flags.add(show)
	show.Flags().BoolVar(&origin, "origin", false,
		"print where each value comes from, after a tab: the file, the variable, the flag or the default")
	return group("config", "Print a broker's configuration", show)
}

func printSettings(w io.Writer, static *config.Static, origin bool) error {
	out := bufio.NewWriter(w)
	for _, v := range static.All() {
		switch {
		case v.Null:
			fmt.Fprintf(out, "#%s=", v.Name)
		case v.Sensitive:
			fmt.Fprintf(out, "#%s=%s", v.Name, escaper.Replace(config.Redact(v.Name, v.Value)))
		default:
			fmt.Fprintf(out, "%s=%s", v.Name, escaper.Replace(v.Value))
		}
		if origin {
			out.WriteByte('\t')
			out.WriteString(v.Origin)
		}
		out.WriteByte('\n')
	}
	return out.Flush()
}

// escaper writes a value in the syntax of properties files.
var escaper = strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`, "\t", `\t`)
