package rpk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/commands"
	"weir/cmd/weir/internal/container"
)

// Process has the parts of the process that commands use.
type Process struct {
	commands.Streams
	Environ   []string
	Version   string
	RunBroker func(environ []string) (code int)

	noWait bool // for tests of connection errors
}

// cli is one run of a command.
type cli struct {
	Process
	options options
}

// exitCode ends a command that has printed its result.
type exitCode int

func (e exitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// Run runs a command line of rpk and returns the exit code.
func Run(ctx context.Context, args []string, p Process) int {
	c := &cli{Process: p}
	root := group("rpk", "The commands of Redpanda's rpk that health checks and init containers use",
		c.start(), group("redpanda", "Run a broker", c.start()),
		group("cluster", "Inspect and configure the cluster", c.health(), c.info(),
			group("config", "Read and change cluster properties", c.getProperty(), c.setProperties())),
		group("topic", "Manage topics and records", c.create(), c.delete(), c.list(), c.describe(), c.alterConfig(),
			c.addPartitions(), c.produce(), c.consume()),
		&cobra.Command{Use: "version", Short: "Print Weir's version", Run: func(*cobra.Command, []string) {
			fmt.Fprintln(p.Out, p.Version)
		}})
	root.Version = p.Version
	root.SilenceErrors, root.SilenceUsage, root.CompletionOptions.DisableDefaultCmd = true, true, true
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return fmt.Errorf("%w: %s --help lists the flags that this image supports", err, cmd.CommandPath())
	})
	addOptionFlags(root)
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) (err error) {
		c.options, err = readOptions(cmd, p.Environ)
		return err
	}
	root.SetOut(p.Out)
	root.SetErr(p.Err)
	root.SetArgs(append([]string{}, args...)) // cobra replaces nil with os.Args
	err := root.ExecuteContext(ctx)
	if code, ok := errors.AsType[exitCode](err); ok || err == nil {
		return int(code)
	}
	fmt.Fprintln(p.Err, "rpk:", commands.EscapeHidden(err.Error()))
	return 1
}

// group returns a command that fails unless one of its subcommands is given.
func group(name, short string, subcommands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: name, Short: short, Args: cobra.ArbitraryArgs}
	cmd.FParseErrWhitelist.UnknownFlags = true // an unknown command is the better error
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var names []string
		for _, sub := range subcommands {
			names = append(names, sub.Name())
		}
		given := ""
		if len(args) > 0 {
			given = fmt.Sprintf(", and not %q", args[0])
		}
		return fmt.Errorf("this image has only %s %s%s: use weir or Kafka's tools for other tasks",
			cmd.CommandPath(), strings.Join(names, "|"), given)
	}
	cmd.AddCommand(subcommands...)
	return cmd
}

func (c *cli) start() *cobra.Command {
	return &cobra.Command{
		Use: "start", Short: "Run a broker with Redpanda's flags", DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if slices.Contains(args, "--help") || slices.Contains(args, "-h") {
				return cmd.Help()
			}
			environ, err := container.RedpandaStart(c.Environ, args, c.Err)
			if err != nil {
				return err
			}
			return exitCode(c.RunBroker(environ))
		},
	}
}

// printTable aligns rows whose cells are separated by tabs.
func printTable(w io.Writer, rows ...string) {
	table := tabwriter.NewWriter(w, 6, 4, 2, ' ', 0)
	fmt.Fprintln(table, strings.Join(rows, "\n"))
	_ = table.Flush() // like Fprintln, it fails only if nobody reads the output
}

// section is a table that a flag selects.
type section struct {
	title    string
	selected bool
	rows     []string
}

// printSections prints the selected sections. As in rpk, a single one has no title.
func printSections(w io.Writer, all ...section) {
	all = slices.DeleteFunc(all, func(s section) bool { return !s.selected })
	for i, s := range all {
		if i > 0 {
			fmt.Fprintln(w)
		}
		if len(all) > 1 {
			fmt.Fprintf(w, "%s\n%s\n", s.title, strings.Repeat("=", len(s.title)))
		}
		printTable(w, s.rows...)
	}
}

// cutPair splits key=value or key:value.
func cutPair(pair string) (key, value string, err error) {
	at := strings.IndexAny(pair, "=:")
	if at < 1 {
		return "", "", fmt.Errorf("%q must have the form key=value", pair)
	}
	return strings.TrimSpace(pair[:at]), strings.TrimSpace(pair[at+1:]), nil
}
