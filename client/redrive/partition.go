package redrive

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
)

// Limits of a transaction.
const (
	maxLetters = 500
	maxBytes   = 900_000
)

// letter is a dead letter of the current transaction.
type letter struct {
	offset int64
	out    *kgo.Record
	err    error
	isSent bool
}

// partition is the work on one partition of the source.
type partition struct {
	*run
	id  int32
	end int64

	// Each offset that is not done is in one of these, which follow each other.
	failed  pending // without an endless range
	letters []letter
	todo    pending

	bytes int   // of letters
	left  int64 // offsets in letters and todo at the last report
}

// redrive commits at least once, which postpones the expiry of the progress.
func (p *partition) redrive(ctx context.Context) error {
	if p.left = p.todo.countBefore(p.end); p.left == 0 && ctx.Err() == nil {
		return p.flush(ctx)
	}
	for p.todo[0].From < p.end {
		c := p.fetch(ctx, p.reader, p.id, p.todo[0].From, p.end)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case client.IsDenied(c.Err):
			return denied(c.Err, "Read on topic "+p.Source)
		case c.Err != nil:
			p.skip(p.id, c.Err)
			return nil
		}
		for _, r := range c.Records {
			if err := p.take(ctx, r.Record); err != nil {
				return err
			}
		}
		p.todo.skipTo(c.Next)
		if err := p.flush(ctx); err != nil {
			return err
		}
	}
	return nil
}

// take adds a record to the transaction, unless an earlier run has handled it.
func (p *partition) take(ctx context.Context, dead *kgo.Record) error {
	if p.todo.skipTo(dead.Offset); dead.Offset < p.todo[0].From {
		return nil
	}
	if len(p.letters) >= maxLetters || p.bytes >= maxBytes {
		if err := p.flush(ctx); err != nil {
			return err
		}
	}
	out, err := p.prepare(ctx, dead)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	p.todo.skipTo(dead.Offset + 1)
	switch {
	case err != nil:
		p.letters = append(p.letters, letter{offset: dead.Offset, err: err})
	case out == nil:
		p.result.Filtered++
	default:
		p.letters = append(p.letters, letter{offset: dead.Offset, out: out})
		p.bytes += sizeOf(out)
	}
	return nil
}

func sizeOf(r *kgo.Record) int {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += len(h.Key) + len(h.Value)
	}
	return n
}

// flush commits the letters with the progress, and then reports them. That takes several
// transactions if the brokers are slow.
func (p *partition) flush(ctx context.Context) error {
	for {
		if !p.DryRun {
			ctx := context.WithoutCancel(ctx)
			if err := p.commit(ctx); err != nil {
				return p.producer.abort(ctx, err)
			}
		}
		if p.countReturned(); !slices.ContainsFunc(p.letters, func(l letter) bool { return l.err == nil }) {
			break
		}
		if p.report(); ctx.Err() != nil {
			return ctx.Err()
		}
	}
	for _, l := range p.letters {
		if p.result.Failed++; p.Failed != nil {
			p.Failed(Failure{p.id, l.offset, l.err})
		}
	}
	p.failed, p.letters, p.bytes = appendUnsent(p.failed, p.letters), nil, 0
	p.report()
	return nil
}

// countReturned moves the committed letters to the result.
func (p *partition) countReturned() {
	rest := p.letters[:0]
	for _, l := range p.letters {
		if l.isSent || p.DryRun && l.err == nil {
			p.result.Returned[l.out.Topic]++
		} else {
			rest = append(rest, l)
		}
	}
	p.letters = rest
}

func (p *partition) report() {
	left := p.todo.countBefore(p.end) + int64(len(p.letters))
	p.result.Done += p.left - left
	if p.left = left; p.Progress != nil {
		p.Progress(p.result)
	}
}

func (p *partition) commit(ctx context.Context) error {
	if err := p.producer.send(ctx, p.letters, cmp.Or(p.sendTime, sendTime)); err != nil {
		return err
	}
	all := append(appendUnsent(slices.Clone(p.failed), p.letters), p.todo...)
	return p.producer.commit(ctx, client.TopicPartition{Topic: p.Source, Partition: p.id}, all.next(), all.encode(p.source.ID))
}

func appendUnsent(to pending, letters []letter) pending {
	for _, l := range letters {
		switch last := len(to) - 1; {
		case l.isSent:
		case last >= 0 && to[last].To == l.offset:
			to[last].To++
		default:
			to = append(to, client.Range{From: l.offset, To: l.offset + 1})
		}
	}
	return to
}
