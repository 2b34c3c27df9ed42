package tools

import (
	"strconv"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

// producerFlags are the options of kafka-console-producer.
type producerFlags struct {
	*flags.Options
	server, topic, sync, compression       *flags.Option
	config, property, readerProperty       renamed
	reader, readerConfig                   *flags.Option
	batchSize, partitionMemory             *flags.Option
	acks, requestTimeout, maxBlock, linger *flags.Option
	retries                                *flags.Option

	props  client.Properties // of the producer
	lines  client.Properties // of the line reader
	merged map[string]*flags.Option
}

const lineReaderClass = "org.apache.kafka.tools.LineMessageReader"

func newProducerFlags() *producerFlags {
	o := flags.NewOptions(false)
	f := &producerFlags{Options: o}
	f.topic = o.Value("topic", "topic", "REQUIRED: The topic to write to.")
	f.server = o.Value("bootstrap-server", "server to connect to",
		"REQUIRED: The brokers to connect to first, as HOST1:PORT1,HOST2:PORT2.")
	f.sync = o.Flag("sync", "Send one record at a time, and wait until it is acknowledged.")
	f.compression = o.Value("compression-codec", "compression-codec",
		"The compression: 'none', 'gzip', 'snappy', 'lz4', or 'zstd'. "+
			"Without a value it is 'gzip'.").Optional()
	f.batchSize = o.Value("batch-size", "size", "The largest size of a batch in bytes (batch.size).").Integer().
		Default("16384")
	f.retries = o.Value("message-send-max-retries", "", "How often a batch is sent again after an error (retries).").
		Integer().Default("3")
	backoff := o.Value("retry-backoff-ms", "", "How long the producer waits before it sends again (retry.backoff.ms).").
		Long().Default("100")
	f.linger = o.Value("timeout", "timeout_ms", "How long a record may wait for others in milliseconds (linger.ms).").
		Long().Default("1000")
	f.acks = o.Value("request-required-acks", "request required acks",
		"The acknowledgements that a record requires (acks).").Default("-1")
	f.requestTimeout = o.Value("request-timeout-ms", "request timeout ms",
		"How long the producer waits for a response (request.timeout.ms).").
		Integer().Default("1500")
	expiry := o.Value("metadata-expiry-ms", "metadata expiration interval",
		"How often metadata is refreshed (metadata.max.age.ms).").
		Long().Default("300000")
	f.maxBlock = o.Value("max-block-ms", "max block on send", "How long to wait for the topic (max.block.ms).").Long().
		Default("60000")
	memory := o.Value("max-memory-bytes", "total memory in bytes",
		"The memory for records that are not sent yet (buffer.memory).").
		Long().Default("33554432")
	f.partitionMemory = o.Value("max-partition-memory-bytes", "memory in bytes per partition",
		"(Deprecated) The old name of --batch-size.").
		Integer().Default("16384")
	f.reader = o.Value("line-reader", "reader_class",
		"The class name of the reader. By default each line is a record.").Default(lineReaderClass)
	buffer := o.Value("socket-buffer-size", "size", "The size of the send buffer (send.buffer.bytes).").Integer().
		Default("102400")
	const about = "A config of the reader in the form key=value. The default reader has:\n parse.key=false\n " +
		"parse.headers=false\n ignore.error=false\n key.separator=\\t\n headers.delimiter=\\t\n " +
		"headers.separator=,\n headers.key.separator=:\n null.marker=   A key, value or header that equals it " +
		"becomes null\nWith parse.headers and parse.key a line is:\n  \"h1:v1,h2:v2...\\tkey\\tvalue\""
	f.readerProperty = renamed{o.Value("reader-property", "prop", about),
		o.Value("property", "prop", "(DEPRECATED) The old name of --reader-property.")}
	f.readerConfig = o.Value("reader-config", "config file",
		"A properties file for the reader. --reader-property takes precedence over it.")
	f.property = renamed{o.Value("command-property", "producer_prop",
		"A config of the producer in the form key=value."),
		o.Value("producer-property", "producer_prop", "(DEPRECATED) The old name of --command-property.")}
	f.config = renamed{o.Value("command-config", "config file",
		"A properties file for the producer. --command-property takes precedence over it."),
		o.Value("producer.config", "config file", "(DEPRECATED) The old name of --command-config.")}
	f.merged = map[string]*flags.Option{
		"linger.ms": f.linger, "acks": f.acks, "request.timeout.ms": f.requestTimeout, "retries": f.retries,
		"retry.backoff.ms":  backoff,
		"send.buffer.bytes": buffer, "buffer.memory": memory, "batch.size": f.batchSize, "metadata.max.age.ms": expiry,
		"max.block.ms": f.maxBlock,
	}
	return f
}

// read checks the options and builds the properties of the producer and of the reader.
func (f *producerFlags) read(s Streams) error {
	if err := f.Need(f.topic); err != nil {
		return err
	}
	for _, r := range []renamed{f.config, f.property, f.readerProperty} {
		if err := r.together(f.Options, r.now, r.old); err != nil {
			return err
		}
	}
	property := f.property.chosen(s, "Warning:")
	file := f.config.chosen(s, "Warning:")
	reader := f.readerProperty.chosen(s, "Warning:")
	if f.partitionMemory.Given() {
		s.printLine("Warning: --max-partition-memory-bytes is deprecated and will be removed in Apache Kafka 5.0. " +
			"Use --batch-size instead.")
	}
	if err := checkServers(f.server.Text()); err != nil {
		return f.Misuse("%s", err)
	}
	var err error
	if f.lines, err = propertiesOf(f.readerConfig, reader); err != nil {
		return err
	}
	if f.props, err = propertiesOf(file, property); err != nil {
		return err
	}
	if err := f.props.ExpandProviders(); err != nil {
		return err
	}
	f.props["bootstrap.servers"] = f.server.Text()
	f.props["compression.type"] = "none"
	if f.compression.Given() {
		f.props["compression.type"] = "gzip"
		if codec := f.compression.Text(); codec != "" {
			f.props["compression.type"] = codec
		}
	}
	f.props.Default("client.id", "console-producer")
	for name, option := range f.merged {
		if _, ok := f.props[name]; !ok || option.Given() {
			f.props[name] = option.Text()
		}
	}
	if f.partitionMemory.Given() {
		f.props["batch.size"] = strconv.Itoa(f.partitionMemory.Int())
	}
	return f.ValueError()
}
