package tools

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

// consumerPerfFlags are the options of kafka-consumer-perf-test.
type consumerPerfFlags struct {
	*flags.Options
	server, topic, include, group, fetchSize *flags.Option
	included                                 inclusion
	pairs, latest, buffer                    *flags.Option
	config, records                          renamed
	metrics, detailed, timeout, interval     *flags.Option
	dates, noHeader                          *flags.Option

	props  client.Properties
	format dateFormat
}

func newConsumerPerfFlags() *consumerPerfFlags {
	f := commonPerfFlags("perf-consumer-" + strconv.Itoa(rand.IntN(100000)))
	f.include = f.Value("include", "Java regex (String)", "The topics to read, as a regular expression.")
	f.latest = f.Flag("from-latest", "Without a committed offset, start at the latest offset instead of the earliest.")
	return f
}

// commonPerfFlags returns the options that kafka-share-consumer-perf-test has too.
func commonPerfFlags(group string) *consumerPerfFlags {
	o := flags.NewOptions(false)
	f := &consumerPerfFlags{Options: o}
	f.server = o.Value("bootstrap-server", "server to connect to", "REQUIRED: The brokers to connect to first.")
	f.topic = o.Value("topic", "topic", "The topic to read.")
	f.group = o.Value("group", "gid", "The group of the consumer.").Default(group)
	f.fetchSize = o.Value("fetch-size", "size", "The most bytes that a request reads from a partition.").Integer().
		Default("1048576")
	f.pairs = o.Value("command-property", "prop1=val1", "A config of the consumer. It takes precedence over "+
		"--command-config.")
	f.buffer = o.Value("socket-buffer-size", "size",
		"Accepted for scripts. The operating system chooses the size of its buffers.").Integer().Default("2097152")
	f.config.old = o.Value("consumer.config", "config file", "(DEPRECATED) The old name of --command-config.")
	f.config.now = o.Value("command-config", "config file", "A properties file for the consumer.")
	f.metrics = o.Flag("print-metrics", "Print metrics at the end.")
	f.detailed = o.Flag("show-detailed-stats", "Print a line for each --reporting-interval.")
	f.timeout = o.Value("timeout", "milliseconds", "Exit when no record has arrived for this time.").Long().Optional().
		Default("10000")
	f.records.old = o.Value("messages", "count", "(DEPRECATED) The old name of --num-records.").Long()
	f.records.now = o.Value("num-records", "count", "REQUIRED: The number of records to read.").Long()
	f.interval = o.Value("reporting-interval", "interval_ms", "The time between two lines of progress.").Long().
		Default("5000")
	f.dates = o.Value("date-format", "date format", "How to print times, as in Java's SimpleDateFormat.").
		Default("yyyy-MM-dd HH:mm:ss:SSS")
	f.noHeader = o.Flag("hide-header", "Do not print the names of the columns.")
	return f
}

// read checks the options and reads the properties file.
func (f *consumerPerfFlags) read(s Streams) error {
	if err := f.Need(f.server); err != nil {
		return err
	}
	if err := f.exactlyOne(f.topic, f.include); err != nil {
		return err
	}
	return f.readCommon(s, "perf-consumer-client")
}

// exactlyOne returns a Misuse unless the user has given a or b, but not both.
func (f *consumerPerfFlags) exactlyOne(a, b *flags.Option) error {
	if flags.Given(a, b) == 1 {
		return nil
	}
	return f.Misuse("Exactly one of the following arguments is required: %s, %s", a, b)
}

// readCommon checks and reads the options of commonPerfFlags.
func (f *consumerPerfFlags) readCommon(s Streams, clientID string) error {
	if err := first(f.exactlyOne(f.records.old, f.records.now), f.Exclude(f.config.old, f.config.now)); err != nil {
		return err
	}
	if f.records.old.Given() {
		s.printLine("Warning: --messages is deprecated. Use --num-records instead.")
		f.records.now = f.records.old
	}
	if f.config.old.Given() {
		s.printLine("Warning: --consumer.config is deprecated. Use --command-config instead.")
		f.config.now = f.config.old
	}
	var err error
	if f.props, err = propertiesOf(f.config.now, f.pairs); err != nil {
		return err
	}
	if err := f.props.ExpandProviders(); err != nil {
		return err
	}
	f.props["bootstrap.servers"] = f.server.Text()
	f.props["group.id"] = f.group.Text()
	f.props.Default("client.id", clientID)
	return nil
}

// values checks the values of the options. Kafka's tool does that after the names of the columns.
func (f *consumerPerfFlags) values() error {
	var err error
	if f.format, err = parseDateFormat(f.dates.Text()); err != nil {
		return err
	}
	f.records.now.Int()
	f.timeout.Int()
	f.fetchSize.Int()
	if interval := f.interval.Text(); !digits(interval) || strings.Trim(interval, "0") == "" {
		return errors.New("Reporting interval must be greater than 0.")
	}
	return f.ValueError()
}

// wanted returns the number of records to read.
func (f *consumerPerfFlags) wanted() int64 { return int64(f.records.now.Int()) }

// printTooFew says that the topic had fewer records.
func (f *consumerPerfFlags) printTooFew(s Streams) {
	fmt.Fprintf(s.Out, "WARNING: Exiting before consuming the expected number of records: timeout (%d ms) exceeded. "+
		"You can use the --timeout option to increase the timeout.\n", f.timeout.Int())
}
