package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/jsonline"
	producing "weir/client/producer"
	"weir/internal/report/partitioner"
	"weir/internal/text/doubt"
	"weir/internal/text/quantity"
	"weir/schema/records"
)

// Writing says how ProduceLines reads its input.
type Writing struct {
	Topic          string
	Keys           bool               // a line is a key, a tab and a value
	KeySeparator   string             // with Keys; "" for a tab
	KeepPartitions bool               // records in JSON go to the partitions that they specify
	Verbatim       bool               // lines are written although the topic has a schema, or they look like indented JSON
	Partition      *int32             // of all records, or nil
	Partitioner    partitioner.Kind   // "" for the one that the topic's keys prove, or else Java's
	Tombstone      bool               // values are null. Without Key, a line is a key
	ValueFile      string             // its contents are the only value; "-" for the standard input
	Key            []byte             // of all records, or nil
	Headers        []kgo.RecordHeader // are added to all records
	IDIn           records.Location   // "" for where each line says, or the prefix
	// IgnoreEncryptRules writes the fields of a schema's ENCRYPT rules in plaintext, instead of failing.
	IgnoreEncryptRules bool
	jsonline.Intent
	Schemas
}

// Produce writes each line of the standard input to a topic. With keys, a line is a key, a tab and
// a value. With --json, it is an object as Consume prints it. If the topic does not exist, the
// broker may create it, as for other producers.
func Produce(ctx context.Context, o Options, s Streams, topic string, keys bool) error {
	return ProduceLines(ctx, o, s, Writing{Topic: topic, Keys: keys})
}

// ProduceLines is Produce with all options. After a failure, the error says which lines were
// acknowledged, which were not written, and which are unknown.
func ProduceLines(ctx context.Context, o Options, s Streams, what Writing) error {
	configs, err := loadConfigs(o, s)
	if err != nil {
		return err
	}
	opts, limit, err := producerOptions(configs, s.Err)
	if err != nil {
		return fmt.Errorf("%s: %w", o.Config, plain(err))
	}
	p := &producer{what: what, progress: newProgress(s.Err, "written"), wake: make(chan struct{}, 1),
		outcome: jsonline.Outcome{Unit: "line"}, limit: limit}
	p.batchLimit.Store(int32(min(limit, maxBatch)))
	opts = append(opts, kgo.DefaultProduceTopic(what.Topic), kgo.RecordPartitioner(linePartitioner{}),
		kgo.ProducerBatchMaxBytesFn(func(string) int32 { return p.batchLimit.Load() }))
	if what.KeepPartitions && !o.JSON {
		return errors.New("--keep-partitions requires --json: only records in JSON specify a partition")
	}
	if (what.CurrentTime || what.KeepTime) && !o.JSON {
		return errors.New("--current-time and --keep-time require --json: other records always get the current time")
	}
	if what.ValueFile != "" && what.ValueFile != "-" {
		file, err := os.Open(what.ValueFile)
		if err != nil {
			return fmt.Errorf("--value-file: %w", err)
		}
		defer file.Close()
		s.In = file
	}
	c, err := connectWith(ctx, o, s, configs, opts...)
	if err != nil {
		return err
	}
	defer c.Close()
	c.warnIgnoredConfigs()
	timeout, err := c.settings.Int("delivery.timeout.ms", int(c.silence.Milliseconds()), 0)
	if err != nil {
		return err
	}
	timeout = cmp.Or(timeout, math.MaxInt32) // librdkafka's value for no limit
	p.Session = c
	if p.alone, err = producing.NewWriter(c.kafka, kgo.ProducerBatchMaxBytes(int32(limit))); err != nil {
		return err
	}
	defer p.alone.Close()
	if err := p.prepareSchemas(ctx); err != nil {
		return err
	}
	p.topic, err = c.find(ctx, what.Topic)
	p.partitions = len(p.topic.Partitions)
	if missing, ok := errors.AsType[*unknownTopic](err); ok {
		c.announceNewTopic(missing)
	} else if err != nil {
		return c.Explain(err)
	}
	if !what.UseSchemas && !what.Verbatim {
		if has := c.topicSchemas(ctx, what.Topic, what.Schemas); has != [2]bool{} {
			p.guard.Subjects = func() ([2]bool, error) { return has, nil }
		}
	}
	endOfInput := "Ctrl-D"
	if runtime.GOOS == "windows" {
		endOfInput = "Ctrl-Z and Enter"
	}
	switch {
	case !Terminal(s.In), what.Tombstone && what.Key != nil:
	case what.ValueFile != "":
		fmt.Fprintf(s.Err, "%s: the input is one record of topic %s. End with %s.\n", c.Server, what.Topic, endOfInput)
	case what.Tombstone:
		fmt.Fprintf(s.Err, "%s: each line is a key to delete in topic %s. End with %s.\n", c.Server, what.Topic, endOfInput)
	default:
		fmt.Fprintf(s.Err, "%s: each line is a record of topic %s. End with %s.\n", c.Server, what.Topic, endOfInput)
	}
	p.parser.Intent = what.Intent
	p.readRetention(ctx)
	return p.run(ctx, time.Duration(timeout)*time.Millisecond)
}

// readRetention lets the parser reject timestamps that are past the topic's retention.
func (p *producer) readRetention(ctx context.Context) {
	if p.JSON && p.partitions > 0 && !p.what.CurrentTime && !p.what.KeepTime {
		policy := p.PolicyOf(ctx, p.what.Topic)
		p.parser.Retention, p.parser.IsRetentionUnknown = policy.Retention, policy.IsUnknown
	}
}

// prepareSchemas tells the parser how to encode keys and values.
func (p *producer) prepareSchemas(ctx context.Context) (err error) {
	w := &p.what
	if !w.UseSchemas {
		p.parser.Codec.Formats = w.Formats
		return nil
	}
	key, value := w.Parts[records.Key], w.Parts[records.Value]
	p.parser = jsonline.Parser{EncodeAll: true, Readable: w.Readable, IDIn: w.IDIn,
		Key:   jsonline.Choice{Subject: key.Subject, Message: key.Message},
		Value: jsonline.Choice{Subject: value.Subject, Message: value.Message}}
	p.parser.Codec, err = p.newCodec(ctx, w.Topic, w.Schemas)
	p.parser.Codec.IgnoreEncryptRules = w.IgnoreEncryptRules
	return err
}

// producer sends the lines of the input. One goroutine reads and sends, and can block forever in
// both. So run never waits for it: it stops the producer, and then waits for the lines in flight.
type producer struct {
	*Session
	*progress
	what         Writing
	parser       jsonline.Parser
	limit        int          // of a record's batch, in bytes: max.request.size
	batchLimit   atomic.Int32 // of a batch with several records
	fits         int          // the size up to which records are batched; see readLimit
	isLimitKnown bool
	keys         keyPlacement
	alone        *producing.Writer // for larger records
	topic        kadm.TopicDetail  // at the start
	limits       producing.Limits  // of the topic, from the first record on
	guard        records.Guard
	partitions   int           // of the topic; 0 until it exists
	wake         chan struct{} // the producer is stopped, and the last line in flight has a result

	lock     sync.Mutex // guards what follows, and writes to Err
	outcome  jsonline.Outcome
	inFlight int
	stopped  bool        // no more lines are sent
	complete bool        // all lines of the input were sent
	rejected *kgo.Record // of outcome.Failure
}

// run sends the input, and gives up if a line is not acknowledged within timeout.
func (p *producer) run(ctx context.Context, timeout time.Duration) error {
	read := make(chan error, 1)
	go func() { read <- p.read(ctx) }()
	tick := time.NewTicker(min(time.Second, timeout/4))
	defer tick.Stop()
	var inputErr error
	oldest, since, warned := 0, time.Now(), false
	for interrupt, stop := ctx.Done(), false; !p.isFinished(stop); {
		select {
		case inputErr = <-read:
			stop = true
			go func() { _ = p.kafka.Flush(context.WithoutCancel(ctx)) }() // ends the linger; Close ends it
		case <-interrupt:
			interrupt, stop = nil, true
		case <-p.wake:
		case now := <-tick.C:
			p.lock.Lock()
			line := p.outcome.Oldest()
			p.lock.Unlock()
			switch waited := now.Sub(since); {
			case line == 0 || line != oldest:
				oldest, since, warned = line, now, false
			case waited > timeout:
				return p.explainOffline(ctx, p.result(errors.Join(inputErr,
					fmt.Errorf("no acknowledgement for %v: %w", timeout, p.diagnose(ctx, p.what.Topic)))))
			case waited > client.WarnAfter && !warned:
				warned = true
				cause := p.diagnose(ctx, p.what.Topic)
				p.warnf("records are not acknowledged: %v; retrying for %v", cause, timeout)
				if client.IsOffline(cause) {
					p.lock.Lock()
					p.warnOffline(ctx)
					p.lock.Unlock()
				}
			}
		}
	}
	return p.result(cmp.Or(inputErr, ctx.Err()))
}

// isFinished reports whether no more lines are sent, and all that were sent have a result.
func (p *producer) isFinished(stop bool) bool {
	p.lock.Lock()
	defer p.lock.Unlock()
	p.stopped = p.stopped || stop
	return p.stopped && p.inFlight == 0
}

// result prints the number of records, or returns the failure with the fate of each line.
func (p *producer) result(err error) error {
	p.clear()
	p.lock.Lock()
	defer p.lock.Unlock()
	p.stopped = true
	written := quantity.Of(p.outcome.Acknowledged, "record") + " written to topic " + p.what.Topic
	if _, cause := p.outcome.Failure(); cause != nil {
		if producing.IsTooLarge(cause) {
			cause = p.explainSize()
		} else {
			cause = p.denied(p.ProduceError(p.rejected, cause), "Write on topic "+p.what.Topic)
		}
		err = errors.Join(fmt.Errorf("%s: %w", p.outcome.Verdict(), cause), err)
	} else if err == nil || errors.Is(err, context.Canceled) && p.inFlight == 0 {
		fmt.Fprintf(p.Err, "%s: %s\n", p.Server, written)
		return err
	}
	if _, isDoubt := errors.AsType[*doubt.Error](err); isDoubt && p.outcome.Acknowledged > 0 {
		err = fmt.Errorf("%w. Then omit the acknowledged input, or it is written twice", err)
	}
	return fmt.Errorf("%w\n%s at %s\n  %s", err, written, p.Server,
		strings.Join(p.outcome.Report(false, !p.complete), "\n  "))
}

// explainSize names the limit that the rejected record exceeds.
func (p *producer) explainSize() error {
	if producing.Size(p.rejected)+batchOverhead > p.limit {
		return fmt.Errorf("too large for the producer's max.request.size of %d bytes", p.limit)
	}
	advice := ""
	if !p.rejected.Context.(*numbered).isAlone {
		advice = ", or send smaller batches with max.request.size=SIZE in the --command-config file"
	}
	return fmt.Errorf("too large for the topic: raise the limit with %s%s",
		p.commandLine("configs", p.what.Topic, "max.message.bytes=SIZE"), advice)
}

func (p *producer) warnf(format string, a ...any) {
	p.clear()
	p.lock.Lock()
	defer p.lock.Unlock()
	p.warn(format, a...)
}

// numbered is a record with its line. It is the record's Context, which gets the line to the
// callback without another allocation.
type numbered struct {
	context.Context
	record  kgo.Record
	line    int
	placed  bool // record.Partition is set
	keyedBy partitioner.Kind
	isAlone bool // it may not fit a batch, or the topic
}

// Records and their bytes are allocated in blocks. One record in flight keeps its blocks alive, so
// they are small.
const (
	recordsPerBlock = 64
	bytesPerBlock   = 16 << 10
)

// read sends the lines until the input ends or the producer is stopped. Lines that were read are
// sent even if the context ends meanwhile.
func (p *producer) read(ctx context.Context) error {
	in := p.newInput(ctx)
	background, done := context.WithoutCancel(ctx), p.done
	var free []numbered
	for first := true; in.next(); first = false {
		if len(free) == 0 {
			free = make([]numbered, recordsPerBlock)
		}
		n := &free[0]
		free = free[1:]
		n.Context, n.record.Context = background, n
		if err := in.parse(background, n); err != nil {
			return fmt.Errorf("%s: %w", in.position(), err)
		}
		if p.partitions == 0 {
			var err error
			if p.partitions, err = p.letBrokerCreate(ctx, p.what.Topic); err != nil {
				return p.Explain(err)
			}
			p.readRetention(ctx)
			if err := p.parser.CheckTime(n.record.Timestamp); err != nil {
				return fmt.Errorf("%s: %w", in.position(), err)
			}
		}
		if first {
			p.readLimit(ctx)
		}
		if err := cmp.Or(p.limits.Check(&n.record), p.guard.Check(ctx, &n.record), p.place(ctx, n)); err != nil {
			return fmt.Errorf("%s: %w", in.position(), err)
		}
		n.isAlone = producing.Size(&n.record) > p.fits
		if n.isAlone {
			if err := p.kafka.Flush(ctx); err != nil {
				return fmt.Errorf("%s: %w", in.position(), err)
			}
		}
		if !p.admit(n, in.splitter.At.Element) {
			return nil
		}
		if n.isAlone {
			p.sendAlone(background, &n.record)
		} else {
			p.kafka.Produce(background, &n.record, done)
		}
	}
	if err := in.failure(); err != nil {
		return err
	}
	p.lock.Lock()
	defer p.lock.Unlock()
	p.complete = true
	return nil
}

// readLimit keeps batches within the topic's max.message.bytes. kgo reads batchLimit at the first
// record. If the limit is unknown, only records of a size that the topic has accepted are batched.
func (p *producer) readLimit(ctx context.Context) {
	if p.limits = producing.ReadLimits(ctx, p.kafka, p.what.Topic); p.what.KeepTime {
		p.limits.IgnoreTimestamps()
	}
	var limit int
	limit, p.isLimitKnown = p.limits.MaxBatch()
	limit = min(limit, int(p.batchLimit.Load()))
	p.batchLimit.Store(int32(max(limit, batchOverhead))) // kgo's minimum
	if p.fits = limit - batchOverhead; !p.isLimitKnown {
		p.fits = min(p.fits, producing.SmallRecord)
	}
}

// sendAlone sends a record that may not fit a batch, or the topic. kgo has one limit for batches and
// records, so this needs a second client. Nothing else is in flight, which keeps the order.
func (p *producer) sendAlone(ctx context.Context, r *kgo.Record) {
	err := p.alone.Write(ctx, r).FirstErr()
	if err == nil && !p.isLimitKnown &&
		(r.Attrs.CompressionType() == uint8(kgo.CodecNone) || !producing.HasDefaultCompression(p.kafka)) {
		p.fits = min(producing.Size(r), int(p.batchLimit.Load())-batchOverhead)
	}
	p.done(r, err)
}

// admit counts a record as sent, unless the producer is stopped. The records of an array go by
// their element, because they can share a line.
func (p *producer) admit(n *numbered, element int) bool {
	p.lock.Lock()
	defer p.lock.Unlock()
	if element > 0 {
		p.outcome.Unit, n.line = "element", element
	}
	if !p.stopped {
		p.outcome.Sent(n.line)
		p.inFlight++
	}
	return !p.stopped
}

// done is the callback of kgo.
func (p *producer) done(r *kgo.Record, err error) {
	if err == nil {
		p.add(len(r.Key) + len(r.Value))
	}
	line := r.Context.(*numbered).line
	p.lock.Lock()
	defer p.lock.Unlock()
	p.outcome.Done(line, err)
	p.inFlight--
	if err != nil {
		p.stopped = true
		if first, _ := p.outcome.Failure(); first == line {
			p.rejected = r
		}
	}
	if p.stopped && p.inFlight == 0 {
		select {
		case p.wake <- struct{}{}:
		default:
		}
	}
}
