package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/commands"
)

func consumeCommand(p process) *cobra.Command {
	f := &shortFlags{process: p}
	var what commands.Reading
	var from, until since
	var count, last int
	c := &cobra.Command{
		Use:   "consume topic...",
		Short: "Print the records of topics",
		Long: `Print the records of topics, up to their current end offsets. Partitions are merged by time, and
each keeps its order. Batches that exceed the memory wait in a private file in TMPDIR.
With --follow, records are printed as they arrive.

No consumer group is used, so other consumers are not affected. Aborted records are skipped. The
command waits up to 5 seconds for open transactions, and fails if one still hides committed records.
With isolation.level=read_uncommitted in the --command-config file, it prints all records.

The flags can be combined: --last 10 --since 1h prints at most 10 records, none older than an hour.`,
		Example: `  weir consume orders
  weir consume orders --last 10 --follow
  weir consume orders --since 10m --keys
  weir consume orders payments --format '%t[%p]@%o %k: %s\n'
  weir consume orders --json-values | jq .value.id
  weir consume orders --offset end --follow --count 1 --timeout 30s
  weir consume orders --partition 2 --offset 1200 --count 1 --json
  weir consume orders --schema-registry http://registry:8081 --readable
  weir consume orders --where 'amount > 250' --since 2d --until 1d
  weir consume orders --where 'status not in (REFUNDED, CANCELLED)'
  weir consume orders --schema-file order.proto --message OrderPlaced --readable`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return fmt.Errorf("a topic is required: the usage is %s", c.UseLine())
			}
			return nil
		},
		ValidArgsFunction: f.complete(0, (*commands.Session).TopicNames),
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
			if c.Flags().Changed("timeout") && what.Timeout <= 0 {
				return errors.New("--timeout must be longer than 0, such as 30s")
			}
			if c.Flags().Changed("format") && what.Format == "" {
				return errors.New("--format must not be empty")
			}
			if what.Format != "" && !strings.Contains(what.Format, "%") && !strings.Contains(what.Format, `\`) {
				return fmt.Errorf(`--format %q has no placeholder, as in '%%k %%s\n'; for JSON, use --json`, what.Format)
			}
			f.JSON = f.JSON || what.JSONValues
			what.Topic, what.MoreTopics = args[0], args[1:]
			what.Since, what.Until = from.Time, until.Time
			if !until.IsZero() && !until.After(from.Time) {
				return fmt.Errorf("--until %s must be later than --since %s", &until, &from)
			}
			if err := checkSchemaFlags(c, &what.Schemas); err != nil {
				return err
			}
			f.findRegistry(&what.Schemas)
			obeyMemoryLimit()
			defer postponeCollection()()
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
	c.Flags().BoolVar(&what.Readable, "readable", false, "like --decode, with decimals as numbers, times as text and plain unions")
	c.Flags().Var(&until, "until", "print only the records from before this `duration` ago, or before this time")
	c.Flags().Var(filled{&what.Where}, "where", whereUsage)
	c.Flags().StringVar(&what.Format, "format", "", "print each record with this `template`, as kcat -f does: "+commands.FormatPlaceholders)
	c.Flags().BoolVar(&what.JSONValues, "json-values", false, "like --json, with values that are JSON objects or arrays as such, not as strings")
	c.Flags().Var((*period)(&what.Timeout), "timeout", "stop after this `duration`; fails if --count or the end offsets are not reached")
	c.Flags().BoolVar(&what.Unordered, "unordered", false, "print records as they arrive, which needs less memory for many partitions")
	c.Flags().BoolVar(&what.StableOnly, "stable-only", false, "stop at open transactions, without waiting or failing")
	c.Flags().BoolVar(&what.AllowMissingPaths, "allow-missing-paths", false, "succeed even if no record has a path of --where")
	c.Flags().BoolVar(&what.AllowUndecodable, "allow-undecodable", false,
		"succeed even if keys or values cannot be decoded; they are printed as they are, and --where omits them")
	c.MarkFlagsMutuallyExclusive("stable-only", "follow")
	for _, other := range []string{"json", "json-values", "keys"} {
		c.MarkFlagsMutuallyExclusive("format", other)
	}
	c.MarkFlagsMutuallyExclusive("unordered", "last")
	c.MarkFlagsMutuallyExclusive("until", "follow")
	f.addSchemaFiles(c, &what.Schemas)
	return c
}
