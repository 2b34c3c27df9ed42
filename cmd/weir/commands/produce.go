package commands

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/jsonline"
)

// Produce writes each line of the standard input to a topic. With keys, a line is a key, a tab and
// a value. With --json, it is an object as Consume prints it. If the topic does not exist, the
// broker may create it, as for other producers.
func Produce(ctx context.Context, o Options, s Streams, topic string, keys bool) error {
	return ProduceEncoded(ctx, o, s, topic, keys, Schemas{})
}

// ProduceEncoded is Produce for values that are JSON, which it encodes with schemas.
func ProduceEncoded(ctx context.Context, o Options, s Streams, topic string, keys bool, with Schemas) error {
	c, err := Connect(ctx, o, s, kgo.DefaultProduceTopic(topic),
		kgo.ProducerBatchCompression(kgo.Lz4Compression(), kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer c.Close()
	o = c.Options
	_, err = c.find(ctx, topic)
	missing, isMissing := errors.AsType[*unknownTopic](err)
	if isMissing {
		c.announceNewTopic(missing)
	} else if err != nil {
		return err
	}
	if Terminal(s.In) {
		fmt.Fprintf(s.Err, "%s: each line is a record of topic %s. End with %s.\n", o.Server, topic, endOfInput)
	}
	p := &producer{Session: c, keys: keys, progress: newProgress(s.Err, "written")}
	if p.encode, err = newEncoder(ctx, topic, with, c.settings); err != nil {
		return err
	}
	if isMissing {
		p.create = topic
	}
	read := make(chan error, 1)
	go func() { read <- p.read(ctx) }()
	select {
	case err = <-read:
	case <-ctx.Done(): // reading the input may block forever
		err = ctx.Err()
	}
	all := p.flush(lastWait)
	written := p.end()
	if !all {
		silent := fmt.Errorf("%s has written %s to topic %s, but no more within %v; the rest may be lost",
			o.Server, count(written, "record"), topic, lastWait)
		return errors.Join(silent, cmp.Or(p.failure(), err))
	}
	if lost := p.failure(); lost != nil {
		return fmt.Errorf("%s written to topic %s at %s before a record was lost: %w",
			count(written, "record"), topic, o.Server, lost)
	}
	if err == nil || errors.Is(err, context.Canceled) {
		fmt.Fprintf(s.Err, "%s: %s written to topic %s\n", o.Server, count(written, "record"), topic)
	}
	return err
}

// lastWait is how long Produce waits for a broker after the end of the input.
const lastWait = time.Minute

// flush waits until all records are written. It returns false if no record was written for a while:
// the broker may be down. A slow broker gets as much time as it needs.
func (p *producer) flush(patience time.Duration) bool {
	written := func() int64 {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.records
	}
	for before := written(); ; {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		err := p.kafka.Flush(ctx)
		cancel()
		if err == nil {
			return true
		}
		now := written()
		if now == before {
			return false
		}
		before = now
	}
}

type producer struct {
	*Session
	*progress
	keys   bool
	create string           // a topic that does not exist yet, or ""
	encode jsonline.Encoder // nil if records are written as they are

	lock sync.Mutex
	lost error
}

func (p *producer) failure() error {
	p.lock.Lock()
	defer p.lock.Unlock()
	return p.lost
}

// read sends the lines until the input or the context ends, or a record is lost. Lines that were
// read are sent even if the context ends meanwhile.
func (p *producer) read(ctx context.Context) error {
	input, isWide := readLines(p.In)
	if isWide {
		fmt.Fprintln(p.Err, "The input is UTF-16, as PowerShell writes files. The records are UTF-8.")
	}
	for n := 1; p.failure() == nil && ctx.Err() == nil; n++ {
		line, err := input.ReadBytes('\n')
		if len(line) == 0 && errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		r, err := p.parse(bytes.TrimSuffix(bytes.TrimSuffix(line, []byte("\n")), []byte("\r")))
		if err != nil {
			return fmt.Errorf("line %d: %w", n, err)
		}
		if p.create != "" {
			if err := p.letBrokerCreate(ctx, p.create); err != nil {
				return err
			}
			p.create = ""
		}
		p.kafka.Produce(context.WithoutCancel(ctx), r, p.sent)
	}
	return nil
}

// parse returns the record in a line.
func (p *producer) parse(line []byte) (r *kgo.Record, err error) {
	r = &kgo.Record{Value: line}
	if p.JSON {
		return r, jsonline.ParseEncoded(line, r, p.encode)
	}
	if p.keys {
		ok := false
		if r.Key, r.Value, ok = bytes.Cut(line, []byte("\t")); !ok {
			return nil, errors.New("there is no tab between a key and a value")
		}
	}
	if p.keys {
		if err := p.encode.Replace(&r.Key, true, 0, r.Key); err != nil {
			return nil, err
		}
	}
	return r, p.encode.Replace(&r.Value, false, 0, r.Value)
}

func (p *producer) sent(r *kgo.Record, err error) {
	if err == nil {
		p.add(len(r.Key) + len(r.Value))
		return
	}
	p.lock.Lock()
	defer p.lock.Unlock()
	if p.lost == nil {
		p.lost = p.Client.ProduceError(r, err)
	}
}
