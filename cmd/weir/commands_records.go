package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"weir/cmd/weir/commands"
)

func produceCommand(p process) *cobra.Command {
	f := &shortFlags{process: p}
	var what commands.Writing
	c := &cobra.Command{
		Use:   "produce topic",
		Short: "Produce lines from standard input to a topic",
		Long: `Produce each line of standard input as a record. With --json, the lines are records as weir consume
--json or kcat -J prints them; their topic, partition and offset are ignored.

If the topic does not exist, the broker creates it, unless auto.create.topics.enable is false.`,
		Example: `  weir produce orders < orders.txt
  weir consume orders --json | weir produce copy --json`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 {
				return fmt.Errorf("records come from standard input, not from arguments: echo hello | weir produce %s",
					args[0])
			}
			return cobra.ExactArgs(1)(c, args)
		},
		ValidArgsFunction: f.complete(1, (*commands.Session).TopicNames),
		RunE: func(_ *cobra.Command, args []string) error {
			what.Topic = args[0]
			f.findRegistry(&what.Schemas)
			return interruptible(func(ctx context.Context) error {
				return commands.ProduceLines(ctx, f.options(), f.streams(), what)
			})
		},
	}
	f.add(c)
	c.Flags().BoolVar(&what.Keys, "keys", false, "each line is a key, a tab and a value")
	c.Flags().BoolVar(&what.KeepPartitions, "keep-partitions", false,
		"with --json, write each record to the partition that its line specifies")
	c.PersistentFlags().Lookup("json").Usage = "each line is a record in JSON"
	f.addRegistry(c, &what.Schemas, "encode", "encode JSON values")
	return c
}

func consumeCommand(p process) *cobra.Command {
	f := &shortFlags{process: p}
	var what commands.Reading
	var from since
	var count, last int
	c := &cobra.Command{
		Use:   "consume topic",
		Short: "Print the records of a topic",
		Long: `Print the records of a topic, up to its current end offsets. No consumer group is used, so other
consumers are not affected. Aborted records are skipped, and an open transaction holds back the
records after it, unless the --command-config file sets isolation.level=read_uncommitted.

The flags can be combined: --last 10 --since 1h prints at most 10 records, none older than an hour.`,
		Example: `  weir consume orders
  weir consume orders --last 10 --follow
  weir consume orders --since 10m --keys
  weir consume orders --partition 2 --offset 1200 --count 1 --json
  weir consume orders --schema-registry http://registry:8081`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: f.complete(1, (*commands.Session).TopicNames),
		RunE: func(c *cobra.Command, args []string) error {
			for name, limit := range map[string]struct {
				given int
				wants **int
			}{"count": {count, &what.Count}, "last": {last, &what.Last}} {
				if limit.given < 0 {
					return fmt.Errorf("--%s %d: must be at least 0", name, limit.given)
				}
				if c.Flags().Changed(name) {
					*limit.wants = &limit.given
				}
			}
			what.Topic = args[0]
			what.Since = from.Time
			f.findRegistry(&what.Schemas)
			return interruptible(func(ctx context.Context) error {
				return commands.Consume(ctx, f.options(), f.streams(), what)
			})
		},
	}
	f.add(c)
	c.Flags().BoolVar(&what.Keys, "keys", false, "print a key and a tab before each value")
	c.Flags().BoolVarP(&what.Follow, "follow", "f", false, "also print new records, until Ctrl-C")
	c.Flags().Var(&from, "since",
		"print only the records of the last `duration`, such as 10m or 2d, or since a time such as 14:30 or "+
			"2026-01-31T12:00")
	c.Flags().IntVarP(&count, "count", "n", 0, "stop after this `number` of records")
	c.Flags().IntVar(&last, "last", 0, "print only this `number` of records, the newest of all partitions")
	c.Flags().StringVar(&what.Offset, "offset", "", "start at this `offset` in each partition, or at start or end")
	c.Flags().Bool("from-beginning", false, "start at the beginning of each partition, which is the default")
	f.choosePartitions(c, &what.Partitions, 0, "read")
	_ = c.RegisterFlagCompletionFunc("offset", offsets)
	f.addRegistry(c, &what.Schemas, "decode", "print keys and values as JSON")
	return c
}

// addRegistry adds the flags with which a command converts records by their schemas.
func (f *shortFlags) addRegistry(c *cobra.Command, s *commands.Schemas, name, usage string) {
	c.Flags().BoolVar(&s.UseSchemas, name, false, usage+", with the schema registry at schema.registry.url in the "+
		"--command-config file")
	c.Flags().StringVar(&s.URLs, "schema-registry", "", "like --"+name+", with the registry at this `URL`")
}

// findRegistry adds the schema registry that variables name. Like the address of the cluster, it
// takes precedence over a file that a variable names, and not over the file of a flag.
func (f *shortFlags) findRegistry(s *commands.Schemas) {
	s.UseSchemas = s.UseSchemas || s.URLs != ""
	url := variable(f.environ, registryVariable)
	if s.URLs == "" && !f.isGiven("command-config") {
		s.URLs = url
	}
	s.Otherwise = url
	s.User = variable(f.environ, registryUserVariable)
}
