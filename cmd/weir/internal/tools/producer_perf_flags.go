package tools

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

// producerPerfFlags are the options of kafka-producer-perf-test.
type producerPerfFlags struct {
	*flags.Parser
	server, topic, records, size, file, monotonic, delimiter *flags.Argument
	throughput, oldPairs, pairs, oldConfig, config, metrics  *flags.Argument
	transactionalID, transactionTime, warmup, interval       *flags.Argument
	keyRange, keys, seed                                     *flags.Argument

	props    client.Properties
	payloads [][]byte
}

func newProducerPerfFlags() *producerPerfFlags {
	p := flags.NewParser("kafka-producer-perf-test",
		"This tool measures how fast a producer is. It uses transactions if there is a transactional id or "+
			"a --transaction-duration-ms.").ShowDefaults()
	f := &producerPerfFlags{Parser: p}
	f.server = p.Option("--bootstrap-server").Named("BOOTSTRAP-SERVER").Help("The brokers to connect to first.")
	const payload = " Give this, or one of --record-size, --payload-file and --payload-monotonic."
	g := p.OneOf(true)
	f.topic = p.Option("--topic").Required().Named("TOPIC").Help("Produce records to this topic.")
	f.records = p.Option("--num-records").Long().Required().Named("NUM-RECORDS").Help("The number of records.")
	f.size = g.Option("--record-size").Integer().Named("RECORD-SIZE").Help("The bytes of a record." + payload)
	f.file = g.Option("--payload-file").Named("PAYLOAD-FILE").
		Help("A text file with records, from which each record is chosen at random." + payload)
	f.monotonic = g.Option("--payload-monotonic").Switch().Help("The records are increasing numbers." + payload)
	f.delimiter = p.Option("--payload-delimiter").Default("\\n").Named("PAYLOAD-DELIMITER").
		Help("What separates the records in --payload-file.")
	f.throughput = p.Option("--throughput").Double().Required().Named("THROUGHPUT").
		Help("Send about this number of records per second. -1 means as many as possible.")
	f.oldPairs = p.Option("--producer-props").Many().Named("PROP-NAME=PROP-VALUE").
		Help("(DEPRECATED) The same as --command-property.")
	f.pairs = p.Option("--command-property").Many().Named("PROP-NAME=PROP-VALUE").
		Help("Configs of the producer, such as linger.ms=10 batch.size=32768. They take precedence over " +
			"--command-config.")
	f.oldConfig = p.Option("--producer.config").Named("CONFIG-FILE").Help("(DEPRECATED) The same as --command-config.")
	f.config = p.Option("--command-config").Named("CONFIG-FILE").Help("A properties file for the producer.")
	f.metrics = p.Option("--print-metrics").Switch().Help("Print metrics at the end.")
	f.transactionalID = p.Option("--transactional-id").Named("TRANSACTIONAL-ID").
		Help("The transactional id. The default is performance-producer- and a random UUID.")
	f.transactionTime = p.Option("--transaction-duration-ms").Long().Named("TRANSACTION-DURATION").
		Help("Commit a transaction after this time. The default is 3000.")
	f.warmup = p.Option("--warmup-records").Long().Default("0").Named("WARMUP-RECORDS").
		Help("Print a second summary, which leaves out this number of records at the beginning.")
	f.interval = p.Option("--reporting-interval").Long().Default("5000").Named("INTERVAL-MS").
		Help("The time between two lines of progress.")
	f.keyRange = p.Option("--record-key-range").Integer().Named("KEY-RANGE").
		Help("The keys are numbers from 0 to below KEY-RANGE.")
	f.keys = p.Option("--key-distribution").Choices("none", "range", "random").Default("none").
		Named("KEY-DISTRIBUTION").Help("Records have no keys, keys in turn, or random keys.")
	f.seed = p.Option("--random-seed").Long().Default("0").Named("RANDOM-SEED").Help("The seed of keys and payloads.")
	return f
}

// read checks the options and reads the files.
func (f *producerPerfFlags) read(s Streams) error {
	if problem := f.problem(); problem != "" {
		return f.Fail(problem)
	}
	if f.oldPairs.Given() {
		s.printLine("Option --producer-props has been deprecated and will be removed in a future version. Use " +
			"--command-property instead.")
		f.pairs = f.oldPairs
	}
	if f.oldConfig.Given() {
		s.printLine("Option --producer.config has been deprecated and will be removed in a future version. Use " +
			"--command-config instead.")
		f.config = f.oldConfig
	}
	var err error
	if f.file.Given() {
		if f.payloads, err = readPayloads(s, f.file.Text(), f.delimiter.Text()); err != nil {
			return err
		}
	}
	if f.props, err = client.Load(f.config.Text()); err != nil {
		return err
	}
	for _, pair := range f.pairs.Values() {
		name, value, ok := strings.Cut(pair, "=")
		if !ok || value == "" || strings.Contains(value, "=") {
			return &client.Exception{Class: "java.lang.IllegalArgumentException", Message: "Invalid property: " + pair}
		}
		f.props[name] = value
	}
	if err := f.props.ExpandProviders(); err != nil {
		return err
	}
	f.props.Default("client.id", "perf-producer-client")
	if f.server.Given() {
		f.props["bootstrap.servers"] = f.server.Text()
	}
	if f.transactionalID.Given() {
		f.props["transactional.id"] = f.transactionalID.Text()
	}
	if f.transactionTime.Given() {
		f.props.Default("transactional.id", "performance-producer-"+randomID().String())
	}
	return nil
}

// problem returns what is wrong with the options, "" for nothing.
func (f *producerPerfFlags) problem() string {
	switch {
	case f.records.Int() <= 0:
		return "--num-records should be greater than zero."
	case f.warmup.Int() >= f.records.Int():
		return "The value for --warmup-records must be strictly fewer than the number of records in the test, " +
			"--num-records."
	case f.size.Given() && f.size.Int() <= 0:
		return "--record-size should be greater than zero."
	case !f.server.Given() && !f.pairs.Given() && !f.oldPairs.Given() && !f.oldConfig.Given() && !f.config.Given():
		return "At least one of --bootstrap-server, --command-property, --producer-props, --producer.config or " +
			"--command-config must be specified."
	case f.pairs.Given() && f.oldPairs.Given():
		return "--command-property and --producer-props cannot be specified together."
	case f.config.Given() && f.oldConfig.Given():
		return "--command-config and --producer.config cannot be specified together."
	case f.transactionTime.Given() && f.transactionTime.Int() <= 0:
		return "--transaction-duration-ms should be greater than zero."
	case f.interval.Int() <= 0:
		return "--reporting-interval should be greater than zero."
	case f.keyRange.Given() && f.keyRange.Int() <= 0:
		return "--record-key-range should be greater than zero."
	case f.keys.Text() != "none" && !f.keyRange.Given():
		return "--record-key-range is required when --key-distribution is 'range' or 'random'."
	case f.keys.Text() == "none" && f.keyRange.Given():
		return "--key-distribution must be 'range' or 'random' when --record-key-range is specified."
	}
	return ""
}

func readPayloads(s Streams, file, delimiter string) ([][]byte, error) {
	path, err := filepath.Abs(file)
	if err != nil {
		return nil, err
	}
	s.printLine("Reading payloads from: " + path)
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) || err == nil && len(text) == 0 {
		return nil, &client.Exception{Class: "java.lang.IllegalArgumentException",
			Message: "File does not exist or empty file provided."}
	}
	if err != nil {
		return nil, err
	}
	parts, err := splitPattern(delimiter, string(text))
	if err != nil {
		return nil, &client.Exception{Class: "java.util.regex.PatternSyntaxException", Message: err.Error()}
	}
	if len(parts) > 1 && parts[0] == "" {
		parts = parts[1:] // as in Kafka, the file may begin or end with the delimiter
	}
	if last := len(parts) - 1; last > 0 && parts[last] == "" {
		parts = parts[:last]
	}
	var all [][]byte
	for _, part := range parts {
		all = append(all, []byte(part))
	}
	s.printLine("Number of records read: " + strconv.Itoa(len(all)))
	return all, nil
}

// connect makes the producer.
func (f *producerPerfFlags) connect(ctx context.Context, s Streams) (*client.Client, error) {
	opts, err := ProducerOptions(f.props)
	if err != nil {
		return nil, err
	}
	limits, err := newProducerLimits(f.props)
	if err != nil {
		return nil, err
	}
	size, err := f.props.Int("batch.size", 1<<20, 0)
	if err != nil {
		return nil, err
	}
	linger, err := f.props.Int("linger.ms", 5, 0)
	if err != nil {
		return nil, err
	}
	opts = append(append(opts, limits.options()...), kgo.DefaultProduceTopic(f.topic.Text()),
		kgo.MaxBufferedRecords(1<<18),
		kgo.ProducerLinger(time.Duration(linger)*time.Millisecond))
	if id := f.props["transactional.id"]; id != "" {
		opts = append(opts, kgo.TransactionalID(id))
	}
	c, err := client.New(f.props, "Producer clientId="+f.props["client.id"], s.Err, opts...)
	if err != nil {
		return nil, err
	}
	// A producer without a broker would wait for the delivery timeout of each record.
	if _, err := c.Brokers(ctx); err != nil {
		c.Close()
		return nil, fmt.Errorf("cannot connect to any broker: %w", err)
	}
	limits.readTopicLimits(ctx, c, f.topic.Text())
	limits.setBatch(min(int64(limits.batch.Load()), max(int64(size), f.largest())))
	return c, nil
}

// largest returns a size in which any record of the test fits.
func (f *producerPerfFlags) largest() int64 {
	size := int(f.size.Int())
	for _, p := range f.payloads {
		size = max(size, len(p))
	}
	const key = 20 // a number
	return upperBound(&kgo.Record{Key: make([]byte, key), Value: make([]byte, size)})
}
