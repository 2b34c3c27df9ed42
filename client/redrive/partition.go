package redrive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/fetch"
)

// Limits of a transaction.
const (
	maxLetters = 500
	maxBytes   = 900_000
)

// letter is a dead letter of the current transaction.
type letter struct {
	// span ends with the record. It includes the preceding offsets without a record, such as transaction
	// markers, which would otherwise split the ranges of the progress.
	span   fetch.Range
	out    *kgo.Record
	err    error
	isSent bool
}

// partition is the work on one partition of the source.
type partition struct {
	*run
	id        int32
	bounds    fetch.Bounds
	end       int64
	isSkipped bool

	stored      *progress // as of the last transaction
	isCommitted bool      // by this run

	// What the next transaction adds to stored.
	letters    []letter
	done       pending // offsets that need no sending
	newImports []digest

	todo  pending // offsets that the run has not read
	bytes int     // of letters
	left  int64   // offsets in letters and todo at the last report

	// The history of this partition.
	routes             map[string]route // by value of To
	uncertain          []legacyProgress
	repeated           []legacyProgress // not imported, and of this run's filter or none
	imported           []digest         // by any group
	isImportIncomplete bool
}

// redrive commits at least once, which postpones the expiry of the progress.
func (p *partition) redrive(ctx context.Context) error {
	p.left = p.todo.countBefore(p.end)
	err := p.sendAll(ctx)
	if !errors.Is(err, ErrProgressFull) {
		return err
	}
	// If the progress expired while the partition is stopped, a later run would send its records again.
	p.skipped = append(p.skipped, err)
	p.letters, p.done, p.newImports = nil, nil, nil
	return p.commit(context.WithoutCancel(ctx))
}

func (p *partition) sendAll(ctx context.Context) error {
	for !p.isSkipped && p.todo[0].From < p.end {
		at := p.todo[0].From
		c, err := p.read(ctx, at)
		if err != nil || p.isSkipped {
			return err
		}
		for _, r := range c.Records {
			if err := p.take(ctx, r.Record, fetch.Range{From: at, To: r.Offset + 1}); err != nil {
				return err
			}
			at = r.Offset + 1
		}
		p.done.add(fetch.Range{From: at, To: c.Next})
		if p.todo.skipTo(c.Next); p.todo[0].From >= p.end {
			break
		}
		if err := p.flush(ctx); err != nil {
			return err
		}
	}
	if p.isSkipped || ctx.Err() != nil {
		return ctx.Err()
	}
	if err := p.completeImport(ctx); err != nil {
		return err
	}
	return p.flush(ctx)
}

// take adds a record to the transaction, if the run selects it and no earlier run has sent it.
func (p *partition) take(ctx context.Context, dead *kgo.Record, span fetch.Range) error {
	if p.todo.skipTo(dead.Offset); dead.Offset < p.todo[0].From {
		p.done.add(span)
		return nil
	}
	if len(p.letters) >= maxLetters || p.bytes >= maxBytes {
		if err := p.flush(ctx); err != nil {
			return err
		}
	}
	v, l, err := p.decide(ctx, dead)
	if err != nil {
		return err
	}
	p.todo.skipTo(span.To)
	switch v {
	case attempted:
		if l.span = span; l.err == nil {
			p.bytes += sizeOf(l.out)
		}
		p.letters = append(p.letters, l)
		return nil
	case excluded:
		p.result.Filtered++
		return nil
	case sentEarlier:
		p.done.add(span)
	case examinedOnly:
		p.leaveUncertain(dead.Offset, l.err)
	}
	p.result.Earlier++
	p.result.Total--
	p.left--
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
		if err := p.commit(context.WithoutCancel(ctx)); err != nil {
			return err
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
			p.Failed(Failure{p.id, l.span.To - 1, l.err})
		}
	}
	p.letters, p.bytes = nil, 0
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

// commit runs one transaction. A dry run only follows the progress, to detect its limit.
func (p *partition) commit(ctx context.Context) (err error) {
	next := p.progressIf(func(l *letter) bool { return l.err == nil })
	isChanged := !next.equal(p.stored)
	if !isChanged && p.isCommitted && len(p.letters) == 0 {
		p.done = nil
		return nil
	}
	offset, pages := next.encode(p.source.ID)
	if isChanged && p.exceedsLimit(next, len(pages)) {
		return fmt.Errorf("%w in partition %d of topic %s: the sent and the unsent records alternate too often. Return "+
			"the rest without a filter, fix the records that fail, or delete the oldest records of the topic",
			ErrProgressFull, p.id, p.Source)
	}
	if !p.DryRun {
		if next, err = p.transact(ctx, next, offset, pages); err != nil {
			return p.producer.abort(ctx, err)
		}
	}
	p.stored, p.isCommitted, p.done, p.newImports = next, true, nil, nil
	return nil
}

// exceedsLimit allows any transaction that shrinks the progress. Records that the brokers reject can
// make it exceed the limit, by the ranges of one transaction.
func (p *partition) exceedsLimit(next *progress, pages int) bool {
	share := 1
	if p.Where != nil {
		share = 2
	}
	return next.ranges() >= p.stored.ranges() &&
		(pages > cmp.Or(p.maxPages, maxPages)/share || next.ranges() > maxRanges/share)
}

// transact adds the expected progress before the records, so that a broker's rejection of it leaves no
// aborted records. It returns the progress that it has committed.
func (p *partition) transact(ctx context.Context, expected *progress, offset int64, pages []string) (*progress, error) {
	source := client.TopicPartition{Topic: p.Source, Partition: p.id}
	if err := p.producer.addProgress(ctx, p.result.Group, source, offset, pages); err != nil {
		return nil, err
	}
	if err := p.producer.send(ctx, p.letters, cmp.Or(p.sendTime, sendTime)); err != nil {
		return nil, err
	}
	actual := p.progressIf(func(l *letter) bool { return l.isSent })
	if !actual.equal(expected) {
		offset, pages = actual.encode(p.source.ID)
		if err := p.producer.addProgress(ctx, p.result.Group, source, offset, pages); err != nil {
			return nil, err
		}
	}
	if err := p.producer.end(ctx, true); err != nil {
		return nil, fmt.Errorf("the last transaction may not have been committed: %w", err)
	}
	return actual, nil
}

// progressIf returns the progress after a transaction that sends some of the letters.
func (p *partition) progressIf(isSent func(*letter) bool) *progress {
	var sent, failed pending
	for i := range p.letters {
		if l := &p.letters[i]; isSent(l) {
			sent.add(l.span)
		} else if l.err != nil {
			failed.add(l.span)
		}
	}
	next := p.stored.after(sent.with(p.done), failed)
	next.imported = slices.Concat(next.imported, p.newImports)
	return next
}
