package tools

import (
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

// consumerFlags are the options of kafka-console-consumer.
type consumerFlags struct {
	*flags.Options
	server, topic, include, partition, offset, group *flags.Option
	included                                         inclusion
	config, property, formatterProperty              renamed
	formatter, formatterConfig                       *flags.Option
	fromBeginning, maxMessages, timeout, skipErrors  *flags.Option
	keyDeserializer, valueDeserializer, isolation    *flags.Option
	events                                           *flags.Option

	props   client.Properties
	grouped bool // a group is given, and its offsets are committed
}

const defaultFormatter = "org.apache.kafka.tools.consumer.DefaultMessageFormatter"

func newConsumerFlags() *consumerFlags {
	o := flags.NewOptions(false)
	f := &consumerFlags{Options: o}
	f.topic = o.Value("topic", "topic", "The topic to read.")
	f.include = o.Value("include", "Java regex (String)", "The topics to read, as a regular expression.")
	f.partition = o.Value("partition", "partition",
		"The partition to read, from its end unless --offset says otherwise.").Integer()
	f.offset = o.Value("offset", "consume offset", "The first offset to read: a number, 'earliest' or 'latest'.").
		Default("latest")
	f.property = renamed{o.Value("command-property", "consumer_prop",
		"A config of the consumer in the form key=value."),
		o.Value("consumer-property", "consumer_prop", "(DEPRECATED) The old name of --command-property.")}
	f.config = renamed{o.Value("command-config", "config file",
		"A properties file for the consumer. --command-property takes precedence over it."),
		o.Value("consumer.config", "config file", "(DEPRECATED) The old name of --command-config.")}
	f.formatter = o.Value("formatter", "class", "The class name of the formatter of records.").Default(defaultFormatter)
	f.formatterProperty = renamed{o.Value("formatter-property", "prop",
		"A config of the formatter in the form key=value. The default formatter has:\n print.timestamp=true|false\n "+
			"print.key=true|false\n print.offset=true|false\n print.epoch=true|false\n print.partition=true|false\n "+
			"print.headers=true|false\n print.value=true|false\n key.separator=<key.separator>\n "+
			"line.separator=<line.separator>\n headers.separator=<headers.separator>\n null.literal=<null.literal>\n "+
			"key.deserializer=<key.deserializer>\n value.deserializer=<value.deserializer>\n "+
			"headers.deserializer=<headers.deserializer>"),
		o.Value("property", "prop", "(DEPRECATED) The old name of --formatter-property.")}
	f.formatterConfig = o.Value("formatter-config", "config file",
		"A properties file for the formatter. --formatter-property takes precedence over it.")
	f.fromBeginning = o.Flag("from-beginning", "Without a committed offset, start at the earliest offset instead "+
		"of the latest.")
	f.maxMessages = o.Value("max-messages", "num_messages",
		"Exit after this number of records. By default, there is no limit.").Integer()
	f.timeout = o.Value("timeout-ms", "timeout_ms", "Exit when no record has arrived for this time.").Long()
	f.skipErrors = o.Flag("skip-message-on-error", "Skip a record that cannot be printed, instead of exiting.")
	f.server = o.Value("bootstrap-server", "server to connect to", "REQUIRED: The brokers to connect to first.")
	f.keyDeserializer = o.Value("key-deserializer", "deserializer for keys",
		"The class name of the deserializer of keys.")
	f.valueDeserializer = o.Value("value-deserializer", "deserializer for values",
		"The class name of the deserializer of values.")
	f.events = o.Flag("enable-systest-events", "Print events of the consumer too. (For Kafka's system tests.)")
	f.isolation = o.Value("isolation-level", "", "With read_committed, leave out transactional records that are not "+
		"committed. "+
		"read_uncommitted prints all.").Default("read_uncommitted")
	f.group = o.Value("group", "consumer group id", "The id of the consumer group.")
	return f
}

// read checks the options and builds the consumer's properties.
func (f *consumerFlags) read(s Streams) error {
	if err := f.check(); err != nil {
		return err
	}
	err := first(f.property.together(f.Options, f.property.old, f.property.now),
		f.config.together(f.Options, f.config.old, f.config.now))
	if err != nil {
		return err
	}
	property := f.property.chosen(s, "Option")
	file := f.config.chosen(s, "Option")
	fromFile, err := client.Load(file.Text())
	if err != nil {
		return err
	}
	extra := client.ParsePairs(property.Values())
	groups, err := f.groups(fromFile, extra)
	if err != nil {
		return err
	}
	f.props = fromFile
	f.props.Merge(extra)
	if err := f.props.ExpandProviders(); err != nil {
		return err
	}
	if reset, ok := f.props["auto.offset.reset"]; ok && f.fromBeginning.Given() && reset != "earliest" {
		return &client.Exception{Message: "Can't simultaneously specify --from-beginning and 'auto.offset.reset=" +
			reset + "', please remove one option"}
	} else if !ok {
		f.props["auto.offset.reset"] = map[bool]string{true: "earliest", false: "latest"}[f.fromBeginning.Given()]
	}
	f.props["bootstrap.servers"] = f.server.Text()
	f.props.Default("client.id", "console-consumer")
	if _, ok := f.props["isolation.level"]; !ok || f.isolation.Given() {
		f.props["isolation.level"] = f.isolation.Text()
	}
	f.grouped = len(groups) > 0
	if f.grouped {
		f.props["group.id"] = groups[0]
	} else {
		f.props["group.id"] = "console-consumer-" + strconv.Itoa(rand.IntN(100000))
	}
	if _, err := f.start(); err != nil {
		return err
	}
	return f.ValueError()
}

func (f *consumerFlags) check() error {
	if flags.Given(f.topic, f.include) != 1 {
		return f.Misuse("Exactly one of the following arguments is required: %s, %s", f.topic, f.include)
	}
	if f.partition.Given() {
		if !f.topic.Given() {
			return f.Misuse("The topic is required when partition is specified.")
		}
		if f.fromBeginning.Given() && f.offset.Given() {
			return f.Misuse("Options from-beginning and offset cannot be specified together.")
		}
	} else if f.offset.Given() {
		return f.Misuse("The partition is required when offset is specified.")
	}
	return f.Need(f.server)
}

// groups returns the group ids in the options and the properties. It returns an error if these
// differ.
func (f *consumerFlags) groups(file, extra client.Properties) ([]string, error) {
	var ids []string
	if f.group.Given() {
		ids = append(ids, f.group.Text())
	}
	for _, p := range []client.Properties{file, extra} {
		if id, ok := p["group.id"]; ok {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	client.HashOrder(ids, 0)
	if len(ids) > 1 {
		return nil, f.Misuse("The group ids provided in different places (directly using '--group', via "+
			"'--consumer-property', or via "+
			"'--consumer.config') do not match. Detected group ids: '%s'", strings.Join(ids, "', '"))
	}
	if len(ids) > 0 && f.partition.Given() {
		return nil, f.Misuse("Options group and partition cannot be specified together.")
	}
	return ids, nil
}

// start returns the offset at which to start reading --partition, by --offset or --from-beginning.
func (f *consumerFlags) start() (kgo.Offset, error) {
	o := kgo.NewOffset()
	text := f.offset.Text()
	switch {
	case !f.offset.Given() && f.fromBeginning.Given(), strings.EqualFold(text, "earliest"):
		return o.AtStart(), nil
	case strings.EqualFold(text, "latest"):
		return o.AtEnd(), nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 || n == math.MaxInt64 {
		return o, f.Misuse("The provided offset value '%s' is incorrect. Valid values are 'earliest', 'latest', or a "+
			"non-negative long.", text)
	}
	return o.At(n), nil
}

// newFormatter returns the formatter with its settings.
func (f *consumerFlags) newFormatter(s Streams) (formatter, error) {
	if err := f.formatterProperty.together(f.Options, f.formatterProperty.old, f.formatterProperty.now); err != nil {
		return nil, err
	}
	property := f.formatterProperty.chosen(s, "Option")
	p, err := client.Load(f.formatterConfig.Text())
	if err != nil {
		return nil, f.Misuse("%s", err)
	}
	if c := f.keyDeserializer.Text(); c != "" {
		p["key.deserializer"] = c
	}
	if c := f.valueDeserializer.Text(); c != "" {
		p["value.deserializer"] = c
	}
	p.Merge(client.ParsePairs(property.Values()))
	for _, class := range []string{p["key.deserializer"], p["value.deserializer"]} {
		if !isDeserializer(class) {
			s.failed("Data is printed as it is, because its deserializer is unknown: ",
				javaError("java.lang.ClassNotFoundException", class))
		}
	}
	made, err := newFormatter(f.formatter.Text(), p)
	if err != nil {
		return nil, f.Misuse("%s", err)
	}
	return made, nil
}
