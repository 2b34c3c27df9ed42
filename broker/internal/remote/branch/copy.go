package branch

import (
	"context"
	"slices"
	"strings"
	"time"

	"weir/broker/internal/remote/source"
	"weir/protocol"
)

// copiers limits the partitions that are copied at the same time. The other half of the connections
// to the source serves clients.
const copiers = maxFetchers / 2

// copyPause is the time after which a partition is tried again whose copy has failed.
const copyPause = 5 * time.Second

// startCopying copies the topics that stay in the cache: the source's cleaner removes values that
// the branch still needs, so compacted topics must be copied soon.
func (b *Branch) startCopying() {
	var all []*part
	for i := range b.cfg.Point.Topics {
		if t := b.topics[b.cfg.Point.Topics[i].Name]; t.keep {
			all = append(all, t.parts...)
		}
	}
	if len(all) == 0 {
		return
	}
	queue := make(chan *part, len(all))
	for _, p := range all {
		if p.first < p.end {
			queue <- p
		}
	}
	for range copiers {
		b.start(func() {
			for {
				select {
				case p := <-queue:
					if !p.copyRecords(b.ctx) {
						queue <- p // behind the other partitions
					}
				case <-b.ctx.Done():
					return
				}
			}
		})
	}
}

// copyRecords returns when all records are in the cache, or when the source has deleted the topic.
// After an error it waits for a while and returns false.
func (p *part) copyRecords(ctx context.Context) bool {
	err := p.load()
	for err == nil {
		if p.topic.isGone.Load() {
			return true
		}
		p.mu.Lock()
		s := p.startStream(max(p.first, p.lost), true)
		changed := p.changed
		if s == nil {
			p.mu.Unlock()
			return true
		}
		err = s.err
		p.mu.Unlock()
		if err != nil {
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
		p.mu.Lock()
		err = s.err
		p.mu.Unlock()
	}
	select {
	case <-time.After(copyPause):
	case <-ctx.Done():
	}
	return false
}

// watchInterval is how often a branch looks whether the source has deleted old records, while
// clients read.
const watchInterval = time.Minute

// watchStarts keeps the first offsets of the partitions close to those of the source. When no
// client reads any more, it releases the memory for responses.
func (b *Branch) watchStarts() {
	t := time.NewTicker(watchInterval)
	defer t.Stop()
	for {
		select {
		case <-t.C:
		case <-b.ctx.Done():
			return
		}
		if nowMs()-b.lastRead.Load() < watchInterval.Milliseconds() {
			b.readStarts(b.ctx)
		} else {
			b.fetchers.closeIdle()
		}
	}
}

// readStarts reads the first offsets of all partitions whose records are still needed.
func (b *Branch) readStarts(ctx context.Context) {
	var names []source.TopicPartition
	var parts []*part
	for _, t := range b.topics {
		for _, p := range t.parts {
			if !t.isGone.Load() && p.load() == nil && p.isIncomplete() {
				names = append(names, p.name())
				parts = append(parts, p)
			}
		}
	}
	first, err := b.cfg.Source.FirstOffsets(ctx, names)
	if err != nil {
		return // reads will find out
	}
	for i, p := range parts {
		if first[i].Code == protocol.None {
			p.setSourceStart(first[i].Offset)
		}
	}
}

// isIncomplete reports whether the cache lacks records of the part.
func (p *part) isIncomplete() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.edge(p.start.Load()) < p.end
}

// IsComplete implements remotelog.Kept.
func (p *part) IsComplete() bool { return p.topic.keep && !p.isIncomplete() }

// isCompacted reports whether the settings of a topic let the source's cleaner remove values.
func isCompacted(settings map[string]string) bool {
	return slices.ContainsFunc(strings.Split(settings["cleanup.policy"], ","), func(policy string) bool {
		return strings.TrimSpace(policy) == "compact"
	})
}
