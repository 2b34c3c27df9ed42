package tools

import (
	"slices"
	"strings"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

// shareConsumerFlags are the options of kafka-console-share-consumer. Its formatters are those of
// kafka-console-consumer.
type shareConsumerFlags struct {
	*consumerFlags
	reject, release *flags.Option
}

func newShareConsumerFlags() *shareConsumerFlags {
	o := flags.NewOptions(false)
	c := &consumerFlags{Options: o}
	f := &shareConsumerFlags{consumerFlags: c}
	c.topic = o.Value("topic", "topic", "The topic to read.")
	c.property = renamed{o.Value("command-property", "consumer_prop",
		"A config of the consumer in the form key=value."),
		o.Value("consumer-property", "consumer_prop", "(DEPRECATED) The old name of --command-property.")}
	c.config = renamed{o.Value("command-config", "config file",
		"A properties file for the consumer. --command-property takes precedence over it."),
		o.Value("consumer-config", "config file", "(DEPRECATED) The old name of --command-config.")}
	c.formatter = o.Value("formatter", "class", "The class name of the formatter of records.").Default(defaultFormatter)
	c.formatterProperty = renamed{o.Value("formatter-property", "prop",
		"A config of the formatter in the form key=value, such as print.key=true. kafka-console-consumer "+
			"--help lists them."),
		o.Value("property", "prop", "(DEPRECATED) The old name of --formatter-property.")}
	c.formatterConfig = o.Value("formatter-config", "config file",
		"A properties file for the formatter. --formatter-property takes precedence over it.")
	c.maxMessages = o.Value("max-messages", "num_messages",
		"Exit after this number of records. By default, there is no limit.").Integer()
	c.timeout = o.Value("timeout-ms", "timeout_ms", "Exit when no record has arrived for this time.").Integer()
	f.reject = o.Flag("reject", "Reject the records: the group does not deliver them again.")
	f.release = o.Flag("release", "Release the records: the group delivers them again.")
	c.skipErrors = o.Flag("reject-message-on-error", "Reject a record that cannot be printed, instead of exiting.")
	c.server = o.Value("bootstrap-server", "server to connect to", "REQUIRED: The brokers to connect to first.")
	c.keyDeserializer = o.Value("key-deserializer", "deserializer for keys",
		"The class name of the deserializer of keys.")
	c.valueDeserializer = o.Value("value-deserializer", "deserializer for values",
		"The class name of the deserializer of values.")
	c.group = o.Value("group", "share group id", "The id of the share group. The default is console-share-consumer.")
	c.events = o.Flag("enable-systest-events", "Print events of the consumer too. (For Kafka's system tests.)")
	return f
}

// readShare checks the options and builds the consumer's properties.
func (f *shareConsumerFlags) readShare(s Streams) error {
	if !f.topic.Given() {
		return f.Misuse("--topic is a required argument")
	}
	if err := f.Need(f.server); err != nil {
		return err
	}
	if f.reject.Given() && f.release.Given() {
		return f.Misuse("At most one of --reject and --release may be specified.")
	}
	err := first(f.property.together(f.Options, f.property.old, f.property.now),
		f.config.together(f.Options, f.config.old, f.config.now))
	if err != nil {
		return err
	}
	property := f.property.chosen(s, "Option")
	file := f.config.chosen(s, "Option")
	if f.props, err = client.Load(file.Text()); err != nil {
		return err
	}
	extra := client.ParsePairs(property.Values())
	var ids []string
	if f.group.Given() {
		ids = append(ids, f.group.Text())
	}
	for _, p := range []client.Properties{f.props, extra} {
		if id, ok := p["group.id"]; ok {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	client.HashOrder(ids, 0)
	if len(ids) > 1 {
		return f.Misuse("The group ids provided in different places (directly using '--group', via "+
			"'--consumer-property', or via "+
			"'--consumer-config') do not match. Detected group ids: '%s'", strings.Join(ids, "', '"))
	}
	f.props.Merge(extra)
	if err := f.props.ExpandProviders(); err != nil {
		return err
	}
	f.props["bootstrap.servers"], f.props["group.id"] = f.server.Text(), "console-share-consumer"
	if len(ids) > 0 {
		f.props["group.id"] = ids[0]
	}
	f.props.Default("client.id", "console-share-consumer")
	return nil
}
