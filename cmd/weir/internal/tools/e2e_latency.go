package tools

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
	"weir/internal/text/java"
)

// latencyTool is a run of kafka-e2e-latency.
type latencyTool struct {
	*flags.Options
	Streams
	server, topic, records, acks, size, config *flags.Option
	keySize, headerKeySize, headerSize, count  *flags.Option
	random                                     *rand.Rand
}

func newLatencyTool(s Streams) *latencyTool {
	o := flags.NewOptions(false)
	t := &latencyTool{Options: o, Streams: s, random: rand.New(rand.NewPCG(0, 0))}
	t.server = o.Value("bootstrap-server", "bootstrap-server", "REQUIRED: The brokers to connect to first.")
	t.topic = o.Value("topic", "topic-name", "REQUIRED: The topic to write to and read from.")
	t.records = o.Value("num-records", "count", "REQUIRED: The number of records.").Integer()
	t.acks = o.Value("producer-acks", "producer-acks", "REQUIRED: Which acknowledgement to wait for: '1' or 'all'.")
	t.size = o.Value("record-size", "bytes", "REQUIRED: The bytes of a record.").Integer()
	t.keySize = o.Value("record-key-size", "bytes", "The bytes of a record's key. Without it, records have no keys.").
		Integer().Optional().Default("0")
	t.headerKeySize = o.Value("record-header-key-size", "bytes", "The bytes of a header's name.").Integer().Optional().
		Default("0")
	t.headerSize = o.Value("record-header-size", "bytes", "The bytes of a header's value, or -1 for null.").Integer().
		Optional().Default("0")
	t.count = o.Value("num-headers", "count", "The number of headers of a record.").Integer().Optional().Default("0")
	t.config = o.Value("command-config", "config-file", "A properties file for the clients.").Optional()
	return t
}

func runLatency(ctx context.Context, args []string, s Streams) int {
	args, err := namedArguments(args, s)
	if err != nil {
		return s.ended(err)
	}
	t := newLatencyTool(s)
	if err := t.Parse(args); err != nil {
		return s.misuse(t.Misuse("%s", err))
	}
	const about = "This tool measures end-to-end latency in Kafka by sending messages and timing their reception."
	if code, done := s.begin(t.Options, t.Named("help"), t.Named("version"), about); done {
		return code
	}
	if err := t.check(); err != nil {
		return s.misuse(err)
	}
	return s.ended(t.run(ctx))
}

// namedArguments translates the arguments that older releases had.
func namedArguments(args []string, s Streams) ([]string, error) {
	if len(args) == 0 || slices.ContainsFunc(args, func(a string) bool { return strings.HasPrefix(a, "--") }) {
		return args, nil
	}
	if len(args) != 5 && len(args) != 6 {
		return nil, fmt.Errorf("Invalid number of arguments. Expected 5 or 6 positional arguments, but got %d. "+
			"Usage: bootstrap-server topic num-records producer-acks record-size [optional] command-config", len(args))
	}
	names := []string{"--bootstrap-server", "--topic", "--num-records", "--producer-acks", "--record-size",
		"--command-config"}
	s.printLine("WARNING: Positional argument usage is deprecated and will be removed in Apache Kafka 5.0. Please " +
		"use named arguments instead: " +
		strings.Join(names, ", "))
	var all []string
	for i, a := range args {
		all = append(all, names[i], a)
	}
	return all, nil
}

func (t *latencyTool) check() error {
	if err := t.Need(t.server, t.topic, t.records, t.acks, t.size); err != nil {
		return err
	}
	problem := ""
	switch {
	case t.acks.Text() != "1" && t.acks.Text() != "all":
		problem = "Invalid value for --producer-acks. Latency testing requires synchronous acknowledgement. Please " +
			"use '1' or 'all'."
	case t.records.Int() <= 0:
		problem = "Value for --num-records must be a positive integer."
	case t.size.Int() < 0:
		problem = "Value for --record-size must be a non-negative integer."
	case t.keySize.Int() < 0:
		problem = "Value for --record-key-size must be a non-negative integer."
	case t.headerKeySize.Int() < 0:
		problem = "Value for --record-header-key-size must be a non-negative integer."
	case t.headerSize.Int() < -1:
		problem = "Value for --record-header-size must be a non-negative integer or -1 for null header value."
	case t.count.Int() < 0:
		problem = "Value for --num-headers must be a non-negative integer."
	}
	switch {
	case t.ValueError() != nil:
		return t.ValueError()
	case problem != "":
		return t.Misuse("%s", problem)
	}
	return nil
}

func (t *latencyTool) run(ctx context.Context) error {
	producer, consumer, err := t.connect(ctx)
	if err != nil {
		return err
	}
	defer producer.Close()
	defer consumer.Close()
	latencies := make([]int64, t.records.Int())
	var total time.Duration
	for i := range latencies {
		sent := t.record()
		began := time.Now()
		if err := producer.ProduceSync(ctx, sent).FirstErr(); err != nil {
			return client.Execution(producer.ProduceError(sent, err))
		}
		limited, cancel := context.WithTimeout(ctx, time.Minute)
		fetches := consumer.Client.PollFetches(limited)
		cancel()
		elapsed := time.Since(began)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := compare(sent, fetches.Records()); err != nil {
			return err
		}
		if i%1000 == 0 {
			fmt.Fprintf(t.Out, "%d\t%s\n", i, java.FormatFloat(float64(elapsed.Nanoseconds())/1e6, 64))
		}
		total += elapsed
		latencies[i] = elapsed.Milliseconds()
	}
	fmt.Fprintf(t.Out, "Avg latency: %.4f ms\n", float64(total.Nanoseconds())/float64(len(latencies))/1e6)
	slices.Sort(latencies)
	latencyAt := func(share float64) int64 { return latencies[int(float64(len(latencies))*share)] }
	fmt.Fprintf(t.Out, "Percentiles: 50th = %d, 99th = %d, 99.9th = %d\n",
		latencyAt(0.5), latencyAt(0.99), latencyAt(0.999))
	return nil
}

// connect makes the producer, and a consumer that waits at the end of the topic.
func (t *latencyTool) connect(ctx context.Context) (producer, consumer *client.Client, err error) {
	p, err := loadClient(t.config.Text())
	if err != nil {
		return nil, nil, err
	}
	p["bootstrap.servers"], p["acks"] = t.server.Text(), t.acks.Text()
	opts, err := ProducerOptions(p)
	if err != nil {
		return nil, nil, err
	}
	producer, err = client.New(p, "Producer clientId=producer-1",
		t.Err, append(opts, kgo.DefaultProduceTopic(t.topic.Text()), kgo.ProducerLinger(0))...)
	if err != nil {
		return nil, nil, err
	}
	ends, err := t.ends(ctx, producer)
	if err == nil {
		consumer, err = client.New(p, "Consumer clientId=consumer-1",
			t.Err, kgo.ConsumePartitions(ends), kgo.FetchMaxWait(500*time.Millisecond))
	}
	if err != nil {
		producer.Close()
		return nil, nil, err
	}
	return producer, consumer, nil
}

// ends returns the end of each partition. It creates the topic if there is none.
func (t *latencyTool) ends(ctx context.Context, c *client.Client) (map[string]map[int32]kgo.Offset, error) {
	topics, err := c.Topics(ctx)
	if err != nil {
		return nil, err
	}
	name := t.topic.Text()
	partitions := []client.TopicPartition{}
	for _, topic := range topics {
		for _, p := range topic.Partitions {
			if *topic.Topic == name {
				partitions = append(partitions, client.TopicPartition{Topic: name, Partition: p.Partition})
			}
		}
	}
	if len(partitions) == 0 {
		if err := t.create(ctx, c); err != nil {
			return nil, err
		}
		return map[string]map[int32]kgo.Offset{name: {0: kgo.NewOffset().AtStart()}}, nil
	}
	const latest = -1
	offsets, err := c.ListOffsets(ctx, partitions, latest)
	if err != nil {
		return nil, err
	}
	ends := map[int32]kgo.Offset{}
	for p, o := range offsets {
		if o.Err != nil {
			return nil, o.Err
		}
		ends[p.Partition] = kgo.NewOffset().At(o.Offset)
	}
	return map[string]map[int32]kgo.Offset{name: ends}, nil
}

func (t *latencyTool) create(ctx context.Context, c *client.Client) error {
	name := t.topic.Text()
	fmt.Fprintf(t.Out, "Topic \"%s\" does not exist. Will create topic with 1 partition(s) and replication "+
		"factor = 1\n", name)
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = name
	topic.NumPartitions = 1
	topic.ReplicationFactor = 1
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis, req.Topics = 30000, append(req.Topics, topic)
	answer, err := c.Call(ctx, "createTopics", req)
	if err == nil {
		for _, r := range answer.(*kmsg.CreateTopicsResponse).Topics {
			err = client.Failure(r.ErrorCode, r.ErrorMessage)
		}
	}
	if err != nil {
		fmt.Fprintf(t.Out, "Creation of topic %s failed\n", name)
		return client.Execution(err)
	}
	return nil
}

// record returns a record whose parts each repeat a random letter.
func (t *latencyTool) record() *kgo.Record {
	text := func(size int) []byte { return bytes.Repeat([]byte{byte('A' + t.random.IntN(26))}, size) }
	r := &kgo.Record{Value: text(t.size.Int())}
	if size := t.keySize.Int(); size > 0 {
		r.Key = text(size)
	}
	for range t.count.Int() {
		h := kgo.RecordHeader{Key: string(text(t.headerKeySize.Int()))}
		if size := t.headerSize.Int(); size >= 0 {
			h.Value = text(size)
		}
		r.Headers = append(r.Headers, h)
	}
	return r
}

// compare returns an error unless exactly the record that was sent was read.
func compare(sent *kgo.Record, read []*kgo.Record) error {
	if len(read) == 0 {
		return errors.New("poll() timed out before finding a result (timeout:[60000ms])")
	}
	r := read[0]
	switch {
	case !bytes.Equal(r.Value, sent.Value):
		return fmt.Errorf("The message value read [%s] did not match the message value sent [%s]", r.Value, sent.Value)
	case sent.Key != nil && r.Key == nil:
		return errors.New("Expected message key but received null")
	case sent.Key == nil && r.Key != nil:
		return fmt.Errorf("Expected null message key but received [%s]", r.Key)
	case !bytes.Equal(r.Key, sent.Key):
		return fmt.Errorf("The message key read [%s] did not match the message key sent [%s]", r.Key, sent.Key)
	case len(sent.Headers) > 0 && len(r.Headers) == 0:
		return errors.New("Expected message headers but received none")
	case len(sent.Headers) != len(r.Headers):
		return errors.New("Header count mismatch between sent and received messages")
	}
	for i, h := range sent.Headers {
		if got := r.Headers[i]; got.Key != h.Key || !bytes.Equal(got.Value, h.Value) {
			return fmt.Errorf("The message header read [%s:%s] did not match the message header sent [%s:%s]",
				got.Key, got.Value, h.Key, h.Value)
		}
	}
	if len(read) > 1 {
		return fmt.Errorf("Only one result was expected during this test. We found [%d]", len(read))
	}
	return nil
}
