package tools

import (
	"context"
	"fmt"
	"io"
	"os"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/term"

	"weir/client"
)

func runConsoleProducer(ctx context.Context, args []string, s Streams) int {
	f := newProducerFlags()
	if err := f.Parse(args); err != nil {
		return s.misuse(f.Misuse("%s", err))
	}
	code, done := s.begin(f.Options, f.Named("help"), f.Named("version"),
		"This tool helps to read data from standard input and publish it to Kafka.")
	if done {
		return code
	}
	if err := f.read(s); err != nil {
		return s.misuse(err)
	}
	if f.reader.Text() != lineReaderClass {
		return s.exception(&client.Exception{Class: "java.lang.ClassNotFoundException", Message: f.reader.Text()})
	}
	lines, err := newLineReader(s.In, f.lines)
	if err != nil {
		return s.exception(err)
	}
	limits, err := newProducerLimits(f.props)
	if err != nil {
		return s.exception(err)
	}
	opts, err := ProducerOptions(f.props)
	if err != nil {
		return s.exception(err)
	}
	opts = append(append(opts, limits.options()...),
		kgo.DefaultProduceTopic(f.topic.Text()), kgo.MaxBufferedRecords(1<<16), kgo.ProducerLinger(0))
	opts = append(opts, kgo.AlwaysRetryEOF()) // a port proxy closes connections until the broker listens
	c, err := client.New(f.props, "Producer clientId="+f.props["client.id"], s.Err, opts...)
	if err != nil {
		return s.exception(err)
	}
	defer c.Close()
	defer c.WarnOfMissingDirs(ctx, f.props["bootstrap.servers"])()
	w := &writer{cluster: c, producer: c.Client, producerFlags: f, Streams: s, lines: lines, limits: limits}
	if err := w.run(ctx); err != nil {
		return s.exception(err)
	}
	return 0
}

// exception prints an error that Kafka's tool prints as a stack trace, and returns the exit code.
func (s Streams) exception(err error) int {
	fmt.Fprintln(s.Err, client.Java(err))
	return 1
}

func (s Streams) printLine(text string) { fmt.Fprintln(s.Out, text) }

// writer sends the lines of the standard input as records.
type writer struct {
	*producerFlags
	Streams
	cluster  *client.Client
	producer *kgo.Client // of cluster
	lines    *lineReader
	limits   *producerLimits
	free     sync.Pool // of blocks
}

// block is a group of records that are reused together, which is cheaper than reusing single
// records.
type block struct {
	records [256]kgo.Record
	pending atomic.Int32 // records that are neither acknowledged nor lost yet
	done    func(*kgo.Record, error)
}

func (w *writer) newBlock() *block {
	b, ok := w.free.Get().(*block)
	if !ok {
		b = w.makeBlock()
	}
	b.pending.Store(int32(len(b.records)))
	return b
}

func (w *writer) makeBlock() *block {
	b := new(block)
	b.done = func(r *kgo.Record, err error) {
		if err != nil {
			w.lost(r, err)
		}
		if b.pending.Add(-1) == 0 {
			clear(b.records[:])
			w.free.Put(b)
		}
	}
	return b
}

// run sends records until the input or the context ends.
func (w *writer) run(ctx context.Context) error {
	prompt := terminal(w.In) && terminal(w.Out)
	ended := make(chan error, 1)
	go func() { ended <- w.send(ctx, prompt) }()
	var err error
	select {
	case err = <-ended:
	case <-ctx.Done(): // reading the input may block forever
	}
	// Records that cannot be written fail after delivery.timeout.ms.
	return first(err, w.producer.Flush(context.WithoutCancel(ctx)))
}

// send sends lines until the input or the context ends. Lines that were read are sent even if the
// context ends meanwhile.
func (w *writer) send(ctx context.Context, prompt bool) error {
	sending := context.WithoutCancel(ctx)
	b := w.newBlock()
	for i := 0; ctx.Err() == nil; i++ {
		if prompt {
			fmt.Fprint(w.Out, ">")
		}
		if i == len(b.records) {
			b = w.newBlock()
			i = 0
		}
		record := &b.records[i]
		err := w.lines.next(record)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if w.lines.number == 1 { // without a line, no broker is needed
			w.limits.readTopicLimits(ctx, w.cluster, w.topic.Text())
		}
		err = w.limits.check(record)
		if w.sync.Given() {
			if err == nil {
				err = w.producer.ProduceSync(sending, record).FirstErr()
			}
			if err != nil {
				return w.cluster.ProduceError(record, err)
			}
			continue
		}
		if err != nil {
			record.Topic = w.topic.Text()
			b.done(record, err)
			continue
		}
		w.producer.Produce(sending, record, b.done)
	}
	return nil
}

// lost tells the user why a record was not written.
func (w *writer) lost(r *kgo.Record, err error) {
	size := func(b []byte) string {
		if b == nil {
			return "null"
		}
		return strconv.Itoa(len(b)) + " bytes"
	}
	client.Error(w.Err, fmt.Sprintf("Error when sending message to topic %s with key: %s, value: %s with error:",
		r.Topic, size(r.Key), size(r.Value)),
		"org.apache.kafka.clients.producer.internals.ErrorLoggingCallback")
	fmt.Fprintln(w.Err, client.Java(w.cluster.ProduceError(r, err)))
}

// terminal reports whether a stream is a terminal.
func terminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
