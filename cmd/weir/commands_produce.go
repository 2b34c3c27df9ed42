package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/cmd/weir/internal/commands"
	"weir/internal/report/partitioner"
	"weir/schema/records"
)

var idLocations = []string{string(records.InPrefix), string(records.InHeader)}

func produceCommand(p process) *cobra.Command {
	f := &shortFlags{process: p}
	var what commands.Writing
	var key, idIn string
	var partition int32
	var headers []string
	c := &cobra.Command{
		Use:   "produce topic",
		Short: "Produce lines from standard input to a topic",
		Long: `Produce each line of standard input as a record. With --json, the lines are records as weir consume
--json or kcat -J prints them; their topic, partition and offset are ignored.

Keys are partitioned as by Kafka's Java producer, unless the keys in the topic prove that its
producers use librdkafka's or sarama's partitioner.

The command stops before a record that would probably be lost or misread, and says how many it has
written. The error names the flag that writes the record anyway.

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
			if c.Flags().Changed("partition") {
				what.Partition = &partition
			}
			what.Topic, what.IDIn = args[0], records.Location(idIn)
			what.UseSchemas = what.UseSchemas || idIn != "" || what.Standard
			f.findRegistry(&what.Schemas)
			if what.IgnoreEncryptRules && !what.UseSchemas {
				return errors.New("--ignore-encrypt-rules requires --readable or --encode: other input is written as it is")
			}
			defer runtime.KeepAlive(ballast())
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
	c.Flags().BoolVar(&what.KeepTime, "keep-time", false, "with --json, keep even timestamps that are past the retention, or look like seconds")
	c.Flags().BoolVar(&what.IgnoreUnknownFields, "ignore-unknown-fields", false, "with --json, ignore fields that are no part of a record")
	c.Flags().BoolVar(&what.Verbatim, "verbatim", false, "write the input as it is, even if the topic has a schema, or it looks like indented JSON")
	c.Flags().Int32VarP(&partition, "partition", "p", 0, "write all records to the partition with this `number`")
	addPartitioner(c, &what.Partitioner)
	c.Flags().BoolVar(&what.Tombstone, "tombstone", false, "write a null value for --key, or else for the key in each line")
	c.Flags().Var(filled{&what.ValueFile}, "value-file", "write this whole `file` as one value; - for standard input")
	c.PersistentFlags().Lookup("json").Usage = "each line is a record in JSON"
	f.addRegistry(c, &what.Schemas, "encode", "encode JSON values")
	c.Flags().BoolVar(&what.Readable, "readable", false, "like --encode, for JSON as the console and consume --readable show it")
	c.Flags().BoolVar(&what.Standard, "standard", false, "like --encode, even if a decimal or bytes look like the readable form")
	c.Flags().BoolVar(&what.IgnoreRules, "ignore-rules", false, "write records although their schema has conditions or transformations")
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
	c.MarkFlagsMutuallyExclusive("current-time", "keep-time")
	c.MarkFlagsMutuallyExclusive("readable", "standard", "verbatim")
	c.MarkFlagsMutuallyExclusive("encode", "verbatim")
	c.MarkFlagsMutuallyExclusive("key", "keys")
	c.MarkFlagsMutuallyExclusive("key", "json")
	for _, other := range []string{"key", "json", "tombstone", "value-file"} {
		c.MarkFlagsMutuallyExclusive("key-separator", other)
	}
	c.MarkFlagsMutuallyExclusive("partition", "keep-partitions")
	c.MarkFlagsMutuallyExclusive("partition", "partitioner")
	c.MarkFlagsMutuallyExclusive("tombstone", "value-file", "keys")
	c.MarkFlagsMutuallyExclusive("tombstone", "value-file", "json")
	_ = c.RegisterFlagCompletionFunc("schema-id-in", cobra.FixedCompletions(idLocations, cobra.ShellCompDirectiveNoFileComp))
	return c
}

// addPartitioner adds --partitioner, which leaves kind empty by default.
func addPartitioner(c *cobra.Command, kind *partitioner.Kind) {
	var name string
	c.Flags().Func("partitioner", "partition keys as this `client` does: java (murmur2), librdkafka (crc32) or sarama (fnv1a)",
		func(text string) (err error) {
			if err = (filled{&name}).Set(text); err == nil {
				*kind, err = partitioner.Parse(name)
			}
			return err
		})
	_ = c.RegisterFlagCompletionFunc("partitioner", completeNames(partitioner.Kinds))
}
