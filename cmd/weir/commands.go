package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"weir/client"
	"weir/cmd/weir/internal/commands"
	"weir/config"
)

// shortCommands are the everyday commands. Kafka's commands do the same for scripts.
func shortCommands(p process) []*cobra.Command {
	all := []*cobra.Command{topicsCommand(p), groupsCommand(p), configsCommand(p), produceCommand(p), consumeCommand(p),
		schemasCommand(p), usersCommand(p), aclsCommand(p), brokersCommand(p)}
	for _, c := range all {
		completeNoFiles(c)
	}
	return all
}

// completeNoFiles keeps shells from offering the names of files as the values of flags that have no
// other completion.
func completeNoFiles(c *cobra.Command) {
	flags := []string{"bootstrap-server", "by", "count", "last", "partitions", "replicas", "replication-factor",
		"schema-registry", "set", "since", "total"}
	for _, flag := range flags {
		if c.Flag(flag) != nil {
			_ = c.RegisterFlagCompletionFunc(flag, cobra.NoFileCompletions)
		}
	}
	for _, sub := range c.Commands() {
		completeNoFiles(sub)
	}
}

// shortFlags are the flags that these commands have in common.
type shortFlags struct {
	commands.Options // without the address and the file, which are in clusterFlags
	clusterFlags
	process
}

func (f *shortFlags) add(c *cobra.Command) {
	flags := c.PersistentFlags()
	f.clusterFlags.add(flags, defaultServer, usualServer)
	flags.BoolVar(&f.JSON, "json", false, "print JSON")
}

// options returns the flags after the command line was read.
func (f *shortFlags) options() commands.Options {
	o := f.Options
	from := f.source(f.environ)
	o.Server = from.Server
	o.Config = from.File
	o.Otherwise = from.Otherwise
	return o
}

func (f *shortFlags) streams() commands.Streams {
	return commands.Streams{In: cmp.Or[io.Reader](f.in, os.Stdin), Out: f.out, Err: f.err}
}

// session returns a function that connects to the cluster and runs a command until it ends or a
// signal stops it.
func (f *shortFlags) session(
	run func(context.Context, *commands.Session, []string) error,
) func(*cobra.Command, []string) error {
	return func(_ *cobra.Command, args []string) error {
		return interruptible(func(ctx context.Context) error {
			s, err := commands.Connect(ctx, f.options(), f.streams())
			if err != nil {
				return err
			}
			defer s.Close()
			return s.Explain(run(ctx, s, args))
		})
	}
}

// interruptible runs a command until it ends, or until Ctrl-C. As usual in shells, the exit code is
// then 130. A second Ctrl-C ends the process at once.
func interruptible(run func(context.Context) error) error {
	ctx, cancel := stopContext()
	defer cancel()
	context.AfterFunc(ctx, cancel)
	err := run(ctx)
	if ctx.Err() != nil && (err == nil || errors.Is(err, context.Canceled)) {
		return exitCode(128 + int(syscall.SIGINT))
	}
	return err
}

// offsets completes an offset.
var offsets = cobra.FixedCompletions([]string{"start", "end"}, cobra.ShellCompDirectiveNoFileComp)

// completeConfigs completes the name of a topic config, up to its value.
func completeConfigs(_ *cobra.Command, _ []string, prefix string) (names []string, _ cobra.ShellCompDirective) {
	for _, s := range config.Settings(config.TopicScope) {
		if strings.HasPrefix(s.Name, prefix) {
			names = append(names, s.Name+"=")
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
}

// names returns the names in a cluster that begin with a prefix.
type names = func(s *commands.Session, ctx context.Context, prefix string) []string

// complete lets the shell complete names from the cluster. only is the number of arguments that are
// names, or 0 if all are.
func (f *shortFlags) complete(only int, list names) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if only > 0 && len(args) >= only {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return f.askCluster(func(ctx context.Context, s *commands.Session) []string { return list(s, ctx, prefix) })
	}
}

// completionLimit is how long a shell waits for names from the cluster.
var completionLimit = 2 * time.Second

// askCluster returns a completion from the cluster, or none if no broker answers soon.
func (f *shortFlags) askCluster(
	list func(context.Context, *commands.Session) []string,
) ([]string, cobra.ShellCompDirective) {
	ctx, cancel := context.WithTimeout(context.Background(), completionLimit)
	defer cancel()
	s, err := commands.Connect(ctx, f.options(), commands.Streams{Out: io.Discard, Err: io.Discard})
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	defer s.Close()
	// Shells print the names, and a client chooses the name of its group.
	return slices.DeleteFunc(list(ctx, s), commands.ControlsTerminal), cobra.ShellCompDirectiveNoFileComp
}

// choosePartitions adds the flag with which a command does something only to some partitions. topic
// is the index of the command's argument that names the topic.
func (f *shortFlags) choosePartitions(c *cobra.Command, partitions *[]int32, topic int, verb string) {
	c.Flags().Int32SliceVarP(partitions, "partition", "p", nil, verb+" only these `partitions`, such as 0,2")
	c.Flags().Lookup("partition").DefValue = "" // otherwise the help has the default []
	_ = c.RegisterFlagCompletionFunc("partition",
		func(_ *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			if len(args) <= topic {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return f.askCluster(func(ctx context.Context, s *commands.Session) []string {
				return s.PartitionNames(ctx, args[topic], prefix)
			})
		})
}

func groupsCommand(p process) *cobra.Command {
	f := &shortFlags{process: p}
	c := &cobra.Command{
		Use:   "groups [group]",
		Short: "List consumer groups with their lag, and reset or delete them",
		Example: `  weir groups
  weir groups billing
  weir groups reset billing --to start
  weir groups delete billing`,
		Args:              nameOrCommand,
		ValidArgsFunction: f.complete(1, (*commands.Session).GroupNames),
		RunE: f.session(func(ctx context.Context, s *commands.Session, args []string) error {
			return s.ShowGroups(ctx, args)
		}),
	}
	f.add(c)
	c.AddCommand(withDryRun(f, resetGroupCommand(f)), withDryRun(f, deleteGroupsCommand(f)))
	return c
}

func deleteGroupsCommand(f *shortFlags) *cobra.Command {
	var topics []string
	c := &cobra.Command{
		Use: "delete group...", Short: "Delete empty groups, or their offsets for one topic", Args: cobra.MinimumNArgs(1),
		Example: `  weir groups delete billing
  weir groups delete billing --topic orders`,
		ValidArgsFunction: f.complete(0, (*commands.Session).GroupNames),
		RunE: f.session(func(ctx context.Context, s *commands.Session, args []string) error {
			switch len(topics) {
			case 0:
				return s.DeleteGroups(ctx, args)
			case 1:
				return s.DeleteGroupOffsets(ctx, args, topics[0])
			}
			return errors.New("--topic takes one topic, so nothing was changed: run the command for each topic")
		}),
	}
	c.Flags().StringSliceVar(&topics, "topic", nil, "delete only the offsets for this `topic`, which no member may subscribe to")
	_ = c.RegisterFlagCompletionFunc("topic", f.complete(0, (*commands.Session).TopicNames))
	return c
}

func resetGroupCommand(f *shortFlags) *cobra.Command {
	var r commands.Reset
	var from since
	var by int64
	c := &cobra.Command{
		Use:   "reset group [topic...]",
		Short: "Reset the offsets of a consumer group",
		Long: `Reset a group's committed offsets in all partitions of the topics. Without topics, the command
resets those for which the group has offsets. The group must have no active members.

The command shows the old and the new offsets, and asks for confirmation.`,
		Example: `  weir groups reset billing --to start
  weir groups reset billing orders --partition 2 --to 1200
  weir groups reset billing --since 2h --yes
  weir groups reset billing --by -10`,
		Args: cobra.MinimumNArgs(1),
		ValidArgsFunction: func(c *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 0 {
				return f.complete(0, (*commands.Session).GroupNames)(c, args, prefix)
			}
			return f.complete(0, (*commands.Session).TopicNames)(c, args, prefix)
		},
	}
	c.RunE = f.session(func(ctx context.Context, s *commands.Session, args []string) error {
		if err := client.CheckTimeLimit(from.Time, time.Now()); err != nil {
			return fmt.Errorf("--since: %w, so nothing was changed: specify an earlier date and time, or use --to end "+
				"to skip all unread records", err)
		}
		r.Group = args[0]
		r.Topics = args[1:]
		r.Since = from.Time
		if c.Flags().Changed("by") {
			r.By = &by
		}
		return s.ResetGroup(ctx, r)
	})
	c.Flags().StringVar(&r.To, "to", "", "reset to this `offset`, or to start or end")
	c.Flags().Var(&from, "since", "reset to this `duration` ago, such as 10m or 2d, or to a time such as 14:30 or "+
		"2026-01-31T12:00")
	c.Flags().Int64Var(&by, "by", 0, "shift the offsets by this `number` of records; a negative number moves them back")
	c.Flags().BoolVarP(&r.Yes, "yes", "y", false, "reset the offsets without asking for confirmation")
	c.MarkFlagsOneRequired("to", "since", "by")
	c.MarkFlagsMutuallyExclusive("to", "since", "by")
	_ = c.RegisterFlagCompletionFunc("to", offsets)
	f.choosePartitions(c, &r.Partitions, 1, "change")
	return c
}

func configsCommand(p process) *cobra.Command {
	f := &shortFlags{process: p}
	var all bool
	c := &cobra.Command{
		Use:   "configs [topic [name=value...]]",
		Short: "Show and change topic configs",
		Long: `Show the topic configs that override the defaults, or change the configs of a topic. An empty value,
as in name=, restores the default.`,
		Example: `  weir configs
  weir configs orders --all
  weir configs orders retention.ms=7d cleanup.policy=`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 && !strings.Contains(args[1], "=") { // otherwise the first word is a topic
				return guessedCommand(c, args)
			}
			return nil
		},
		ValidArgsFunction: func(c *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 0 {
				return completeConfigs(c, args, prefix)
			}
			return f.complete(1, (*commands.Session).TopicNames)(c, args, prefix)
		},
		RunE: f.session(func(ctx context.Context, s *commands.Session, args []string) error {
			if len(args) > 1 {
				return s.ChangeConfigs(ctx, args[0], args[1:])
			}
			return s.Configs(ctx, args, all)
		}),
	}
	f.add(c)
	c.Flags().BoolVar(&all, "all", false, "show the defaults too")
	return withDryRun(f, c)
}
