package branch

import "sort"

// Progress says which part of a topic is in the cache.
type Progress struct {
	Topic string
	// Records is the number of offsets that clients can read. Here counts those in the cache. A
	// compacted topic has fewer records than offsets.
	Records, Here int64
	Bytes         int64 // the size of the cache for this topic
	Gone          bool  // the source no longer has the topic, so the rest is lost
}

// Progress returns the state of all topics, ordered by name.
func (b *Branch) Progress() []Progress {
	all := make([]Progress, 0, len(b.topics))
	for _, t := range b.topics {
		if !t.forgotten.Load() {
			all = append(all, t.progress())
		}
	}
	sort.Slice(all, func(i, j int) bool { return all[i].Topic < all[j].Topic })
	return all
}

// ProgressOf returns the state of one topic.
func (b *Branch) ProgressOf(name string) Progress {
	if t := b.topics[name]; t != nil && !t.forgotten.Load() {
		return t.progress()
	}
	return Progress{Topic: name}
}

func (t *topic) progress() Progress {
	x := Progress{Topic: t.name, Gone: t.isGone.Load()}
	for _, p := range t.parts {
		p.addProgress(&x)
	}
	return x
}

func (p *part) addProgress(x *Progress) {
	p.mu.Lock()
	defer p.mu.Unlock()
	start := p.start.Load()
	x.Records += p.end - start
	for at, i := start, 0; i < len(p.runs); i++ {
		r := p.runs[i]
		x.Bytes += r.size()
		if from := max(at, r.start); r.next > from {
			x.Here += r.next - from
			at = r.next
		}
	}
}
