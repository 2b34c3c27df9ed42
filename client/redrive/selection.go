package redrive

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/fetch"
	"weir/client/where"
)

// verdict is what a run does with a dead letter.
type verdict int

const (
	attempted    verdict = iota // it is sent, or fails
	excluded                    // by the filter
	sentEarlier                 // according to another group
	examinedOnly                // by an earlier release with this filter, which cannot be applied to it now
)

// decide writes nothing. An error stops the run.
func (p *partition) decide(ctx context.Context, dead *kgo.Record) (v verdict, l letter, err error) {
	from := originOf(dead.Headers)
	wasSent, examiner, err := p.recall(ctx, dead.Offset, from)
	if wasSent || err != nil {
		return sentEarlier, l, err
	}
	wasSentIfMatching, hasChanged := examiner != "", false
	l.out, l.err = p.prepare(ctx, dead, from, func(r where.Record) bool {
		ok := p.Where.Match(r)
		hasChanged = wasSentIfMatching && p.Where.HasChanged(r)
		return ok
	})
	switch {
	case ctx.Err() != nil:
		return v, l, ctx.Err()
	case l.err != nil && wasSentIfMatching:
		return examinedOnly, l, nil
	case hasChanged && l.out != nil && !p.onlyConverts:
		return v, l, fmt.Errorf("%w: an earlier release of Weir has applied this filter to offset %d of partition %d, but %w. "+
			"To accept duplicates, delete its group %s", ErrUncertain, dead.Offset, p.id, errChanged, examiner)
	case hasChanged:
		return examinedOnly, letter{err: errChanged}, nil
	case p.onlyConverts && !wasSentIfMatching:
		return excluded, l, nil
	case l.err != nil:
		return attempted, l, nil
	case l.out == nil:
		return excluded, l, nil
	case wasSentIfMatching:
		return sentEarlier, l, nil
	}
	if l.err = p.route(ctx, l.out, from); l.err != nil {
		return attempted, l, ctx.Err()
	}
	for _, old := range p.uncertain {
		if old.handled(dead.Offset) {
			return v, l, fmt.Errorf("%w: an earlier release of Weir may have returned offset %d of partition %d, but its "+
				"group %s does not record the filter. Repeat that redrive with the same filter and destination, which "+
				"converts its progress, and then this one. "+
				"If that is impossible, delete that group to accept duplicates", ErrUncertain, dead.Offset, p.id, old.group)
		}
	}
	return attempted, l, nil
}

// vet returns a mistaken value or path and the errors of decide before the first write. It reads records only for
// as long as there can be any.
func (r *run) vet(ctx context.Context, all []*partition) error {
	if !slices.ContainsFunc(all, func(p *partition) bool { return p.todo[0].From < p.end }) {
		return ctx.Err()
	}
	// Records that were sent earlier count too: they show that a path is not misspelled, and which type it has.
	isOpen := func() bool { return !r.Where.IsProven() }
	for _, p := range all {
		err := p.scan(ctx, pendingFrom(p.bounds.Start), isOpen, func(dead *kgo.Record) error {
			// A record that cannot be decoded proves no path. The run reports it later.
			_, _ = r.prepare(ctx, dead, originOf(dead.Headers), func(decoded where.Record) bool {
				r.Where.Match(decoded) // for the checks, and so that the hints cover these records if the run stops
				return false
			})
			return nil
		})
		if err != nil {
			return err
		}
	}
	if err := r.Where.CheckTypes(); err != nil {
		return fmt.Errorf("%w: %w", ErrMistakenValue, err)
	}
	if err := r.Where.CheckPaths(); err != nil && !r.AllowMissingPaths {
		return fmt.Errorf("%w: %w", ErrMissingPath, err)
	}
	for _, p := range all {
		last, legacy := int64(-1), slices.Concat(p.uncertain, p.repeated)
		err := p.scan(ctx, slices.Clone(p.todo), func() bool {
			return slices.ContainsFunc(legacy, func(l legacyProgress) bool { return last < l.unsent.next() })
		}, func(dead *kgo.Record) error {
			last = dead.Offset
			_, _, err := p.decide(ctx, dead)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// scan visits the records of some offsets for as long as more is true.
func (p *partition) scan(ctx context.Context, offsets pending, more func() bool, visit func(*kgo.Record) error) error {
	for !p.isSkipped && offsets[0].From < p.end && more() {
		c, err := p.read(ctx, offsets[0].From)
		if err != nil || p.isSkipped {
			return err
		}
		for _, r := range c.Records {
			if offsets.has(r.Offset) && more() {
				if err := visit(r.Record); err != nil {
					return err
				}
			}
		}
		offsets.skipTo(c.Next)
	}
	return ctx.Err()
}

// read returns the next chunk, or excludes an unreadable partition from the rest of the run.
func (p *partition) read(ctx context.Context, from int64) (fetch.Chunk, error) {
	c := p.fetch(ctx, p.reader, p.id, from, p.end)
	switch {
	case ctx.Err() != nil:
		return c, ctx.Err()
	case client.IsDenied(c.Err):
		return c, denied(c.Err, "Read on topic "+p.Source)
	case c.Err != nil:
		p.skip(p.id, c.Err)
		p.isSkipped = true
	}
	return c, nil
}
