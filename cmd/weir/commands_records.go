package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/cmd/weir/internal/commands"
	"weir/internal/report/partitioner"
	"weir/schema/records"
	"weir/schema/serializer"
)

var idLocations = []string{string(records.InPrefix), string(records.InHeader)}

func produceCommand(p process) *cobra.Command {
	f := &shortFlags{process: p}
	var what commands.Writing
	var key, idIn, keyedBy string
	var partition int32
	var headers []string
	c := &cobra.Command{
		Use:   "produce topic",
		Short: "Produce lines from standard input to a topic",
		Long: `Produce each line of standard input as a record. With --json, the lines are records as weir consume
--json or kcat -J prints them; their topic, partition and offset are ignored.

Keys are partitioned as by Kafka's Java producer, unless the keys in the topic prove that its
producers use librdkafka's or sarama's partitioner.

If the topic does not exist, the broker creates it, unless auto.create.topics.enable is false.`,
		Example: `  weir produce orders < orders.txt
  echo '{"amount": 12.50}' | weir produce payments --readable --key anna --header source=shell
  weir produce users --key 42 --key-format long --tombstone
  weir produce images --key logo --value-file logo.png
  weir consume orders --json | weir produce copy --json`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 {
				return fmt.Errorf("records come from standard input, not from arguments: echo hello | %s",
					typedTarget(c).Command("produce", args[0]))
			}
			return cobra.ExactArgs(1)(c, args)
		},
		ValidArgsFunction: f.complete(1, (*commands.Session).TopicNames),
		RunE: func(c *cobra.Command, args []string) error {
			if err := checkSchemaFlags(c, &what.Schemas); err != nil {
				return err
			}
			if c.Flags().Changed("key-separator") {
				what.Keys, what.KeySeparator = true, commands.Unescape(what.KeySeparator)
				if what.KeySeparator == "" || strings.Contains(what.KeySeparator, "\n") {
					return errors.New("--key-separator must not be empty or contain a line break")
				}
			}
			if key != "" {
				what.Key = []byte(key)
			}
			for _, header := range headers {
				name, value, ok := client.CutHeader(header)
				if !ok || name == "" {
					return fmt.Errorf("--header %q: must be name=value", header)
				}
				what.Headers = append(what.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
			}
			if idIn != "" && !slices.Contains(idLocations, idIn) {
				return fmt.Errorf("--schema-id-in %q: must be prefix or header", idIn)
			}
			if keyedBy != "" {
				var err error
				if what.Partitioner, err = partitioner.Parse(keyedBy); err != nil {
					return fmt.Errorf("--partitioner %q: %w", keyedBy, err)
				}
			}
			if c.Flags().Changed("partition") {
				what.Partition = &partition
			}
			what.Topic, what.IDIn = args[0], records.Location(idIn)
			what.UseSchemas = what.UseSchemas || idIn != ""
			f.findRegistry(&what.Schemas)
			if what.IgnoreEncryptRules && !what.UseSchemas {
				return errors.New("--ignore-encrypt-rules requires --readable or --encode: other input is written as it is")
			}
			return interruptible(func(ctx context.Context) error {
				return commands.ProduceLines(ctx, f.options(), f.streams(), what)
			})
		},
	}
	f.add(c)
	c.Flags().BoolVar(&what.Keys, "keys", false, "each line is a key, a tab and a value")
	c.Flags().StringVar(&what.KeySeparator, "key-separator", "", "like --keys, with this `text` instead of the tab")
	c.Flags().BoolVar(&what.KeepPartitions, "keep-partitions", false,
		"with --json, write each record to the partition that its line specifies")
	c.Flags().BoolVar(&what.CurrentTime, "current-time", false, "with --json, replace the records' timestamps with the current time")
	c.Flags().Int32VarP(&partition, "partition", "p", 0, "write all records to the partition with this `number`")
	c.Flags().Var(filled{&keyedBy}, "partitioner", "partition keys as this `client` does: java (murmur2), librdkafka (crc32) or sarama (fnv1a)")
	c.Flags().BoolVar(&what.Tombstone, "tombstone", false, "write a null value for --key, or else for the key in each line")
	c.Flags().Var(filled{&what.ValueFile}, "value-file", "write this whole `file` as one value; - for standard input")
	c.PersistentFlags().Lookup("json").Usage = "each line is a record in JSON"
	f.addRegistry(c, &what.Schemas, "encode", "encode JSON values")
	c.Flags().BoolVar(&what.Readable, "readable", false, "like --encode, for JSON as the console and consume --readable show it")
	c.Flags().BoolVar(&what.IgnoreEncryptRules, "ignore-encrypt-rules", false,
		"write fields in plaintext although their schema has an ENCRYPT rule")
	c.Flags().Var(filled{&key}, "key", "the `key` of all records")
	c.Flags().StringArrayVarP(&headers, "header", "H", nil, "add the header `name=value` to all records; can be repeated")
	c.Flags().Var(filled{&idIn}, "schema-id-in", "write schema ids to this `location`: prefix or header")
	f.addSchemaFiles(c, &what.Schemas)
	for part, prefix := range commands.FlagPrefixes {
		c.Flags().Var(filled{&what.Parts[part].Subject}, prefix+"subject",
			fmt.Sprintf("encode %ss with the latest schema of this `subject`", records.Part(part)))
		c.MarkFlagsMutuallyExclusive(prefix+"subject", prefix+"schema-file")
		c.MarkFlagsMutuallyExclusive(prefix+"subject", records.Part(part).String()+"-format")
	}
	c.MarkFlagsMutuallyExclusive("schema-id-in", "schema-file")
	c.MarkFlagsMutuallyExclusive("key", "keys")
	c.MarkFlagsMutuallyExclusive("key", "json")
	for _, other := range []string{"key", "json", "tombstone", "value-file"} {
		c.MarkFlagsMutuallyExclusive("key-separator", other)
	}
	c.MarkFlagsMutuallyExclusive("partition", "keep-partitions")
	c.MarkFlagsMutuallyExclusive("partition", "partitioner")
	c.MarkFlagsMutuallyExclusive("tombstone", "value-file", "keys")
	c.MarkFlagsMutuallyExclusive("tombstone", "value-file", "json")
	_ = c.RegisterFlagCompletionFunc("partitioner", completeNames(partitioner.Kinds))
	_ = c.RegisterFlagCompletionFunc("schema-id-in", cobra.FixedCompletions(idLocations, cobra.ShellCompDirectiveNoFileComp))
	return c
}

// completeNames completes the value of a flag with one of some constants.
func completeNames[T ~string](all []T) cobra.CompletionFunc {
	var names []string
	for _, name := range all {
		names = append(names, string(name))
	}
	return cobra.FixedCompletions(names, cobra.ShellCompDirectiveNoFileComp)
}

func consumeCommand(p process) *cobra.Command {
	f := &shortFlags{process: p}
	var what commands.Reading
	var from, until since
	var count, last int
	c := &cobra.Command{
		Use:   "consume topic...",
		Short: "Print the records of topics",
		Long: `Print the records of topics, up to their current end offsets. Partitions are merged by time, and
each keeps its order. With --follow, records are printed as they arrive.

No consumer group is used, so other consumers are not affected. Aborted records are skipped, and an
open transaction holds back the records after it, unless the --command-config file sets
isolation.level=read_uncommitted.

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
	c.Flags().BoolVar(&what.Unordered, "unordered", false, "print records as they arrive, which is faster for many partitions")
	for _, other := range []string{"json", "json-values", "keys"} {
		c.MarkFlagsMutuallyExclusive("format", other)
	}
	c.MarkFlagsMutuallyExclusive("unordered", "last")
	c.MarkFlagsMutuallyExclusive("until", "follow")
	f.addSchemaFiles(c, &what.Schemas)
	return c
}

const whereUsage = "select only the records that match this `condition`, such as 'amount > 250' or '@key = anna'"

// filled is a string flag that rejects blank values, which come from unset shell variables.
type filled struct{ text *string }

// Set implements pflag.Value.
func (f filled) Set(text string) error {
	if strings.TrimSpace(text) == "" {
		return errors.New("must not be empty")
	}
	if *f.text != "" && *f.text != text { // completion parses the flags twice
		return errors.New("can be specified only once")
	}
	*f.text = text
	return nil
}

// String implements pflag.Value.
func (f filled) String() string { return *f.text }

// Type implements pflag.Value.
func (filled) Type() string { return "string" }

// formatFlag is a flag for one of Kafka's built-in serializers.
type formatFlag struct{ value *serializer.Format }

// Set implements pflag.Value.
func (f formatFlag) Set(text string) error {
	if *f.value = serializer.Format(strings.ToLower(text)); !f.value.IsValid() {
		return errors.New("must be " + serializer.Names)
	}
	return nil
}

// String implements pflag.Value.
func (f formatFlag) String() string { return string(*f.value) }

// Type implements pflag.Value.
func (formatFlag) Type() string { return "string" }

// addFilter adds --where, and the flags for the schemas that it needs.
func (f *shortFlags) addFilter(c *cobra.Command, filter *commands.Filter) {
	c.Flags().Var(filled{&filter.Where}, "where", whereUsage)
	c.Flags().Var(filled{&filter.URLs}, "schema-registry", "decode records for --where with the registry at this `URL`")
	f.addSchemaFiles(c, &filter.Schemas)
}

// addSchemaFiles adds the flags for local schemas, message types and built-in serializers.
func (f *shortFlags) addSchemaFiles(c *cobra.Command, s *commands.Schemas) {
	for part, prefix := range commands.FlagPrefixes {
		name := records.Part(part).String()
		c.Flags().Var(filled{&s.Parts[part].File}, prefix+"schema-file", "the .proto or .avsc `file` of "+name+"s without a schema id")
		c.Flags().Var(filled{&s.Parts[part].Message}, prefix+"message", "the Protobuf message `type` of "+name+"s that specify none")
		c.Flags().Var(formatFlag{&s.Formats[part]}, name+"-format", name+"s have this built-in `serializer` of Kafka: "+serializer.Names)
		_ = c.RegisterFlagCompletionFunc(name+"-format", completeNames(serializer.Formats))
		c.MarkFlagsMutuallyExclusive(name+"-format", prefix+"schema-file")
	}
	c.Flags().StringArrayVar(&s.ImportDirs, "import-dir", nil, "also find a schema file's imports in this `directory`; can be repeated")
}

// checkSchemaFlags rejects the flags that would have no effect.
func checkSchemaFlags(c *cobra.Command, s *commands.Schemas) error {
	for part, prefix := range commands.FlagPrefixes {
		if p := s.Parts[part]; c.Name() != "produce" && p.Message != "" && p.File == "" {
			return fmt.Errorf("--%smessage requires --%sschema-file: a record with a schema id has its own type", prefix, prefix)
		}
	}
	if len(s.ImportDirs) > 0 && s.Parts[records.Key].File+s.Parts[records.Value].File == "" {
		return errors.New("--import-dir requires --schema-file or --key-schema-file")
	}
	return nil
}

// addRegistry adds the flags with which a command converts records by their schemas.
func (f *shortFlags) addRegistry(c *cobra.Command, s *commands.Schemas, name, usage string) {
	c.Flags().BoolVar(&s.UseSchemas, name, false, usage+", with the configured schema registry, or else the broker's")
	c.Flags().StringVar(&s.URLs, "schema-registry", "", "like --"+name+", with the registry at this `URL`")
}

// findRegistry adds the schema registry that variables name. Like the address of the cluster, it
// takes precedence over a file that a variable names, and not over the file of a flag.
func (f *shortFlags) findRegistry(s *commands.Schemas) {
	s.UseSchemas = s.UseSchemas || s.URLs != "" || s.Readable || s.Parts != [2]commands.PartSchema{}
	url := variable(f.environ, registryVariable)
	if s.URLs == "" && !f.isGiven("command-config") {
		s.URLs = url
	}
	s.Otherwise = url
	s.User = variable(f.environ, registryUserVariable)
}
