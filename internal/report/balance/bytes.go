package balance

import (
	"cmp"
	"slices"
)

const (
	// minGap and a fifth of the larger broker's bytes are how much two brokers must differ before
	// bytes cause a move.
	minGap = 1 << 30
	// minGain is how much a move must bring two brokers closer to be worth its copy.
	minGain = 32 << 20
)

// gap returns how many more bytes one broker has than another, or 0 if that does not matter.
func (m *model) gap(from, to int32) int64 {
	more, less := m.brokers[from].bytes, m.brokers[to].bytes
	if gap := more - less; gap > minGap && gap > more/5 {
		return gap
	}
	return 0
}

// evenBytes exchanges large replicas for small ones (goal 4). No count becomes less even.
func (m *model) evenBytes() {
	if m.goals < All {
		return
	}
	order := slices.Clone(m.open)
	slices.SortStableFunc(order, func(a, b int32) int {
		return cmp.Compare(m.brokers[a].bytes, m.brokers[b].bytes)
	})
	var lists [][]*partition // may be out of date; the next call sees the rest
	for _, from := range slices.Backward(order) {
		for _, to := range order {
			if m.gap(from, to) == 0 {
				continue
			}
			if lists == nil {
				lists = m.bySize()
			}
			m.exchange(from, to, lists[from], lists[to])
		}
	}
}

// exchange narrows the gap between two brokers, whose replicas are sorted by descending size.
func (m *model) exchange(from, to int32, large, small []*partition) {
	// What could come back, the smallest last: of each topic, and of any topic that to has more of.
	sameTopic := map[*topic][]*partition{}
	var anyTopic []*partition
	for _, q := range small {
		if m.mayEven(q, to, from) {
			if len(q.topic.partitions) > 1 {
				sameTopic[q.topic] = append(sameTopic[q.topic], q)
			}
			if q.keepsTopicEven(to, from) {
				anyTopic = append(anyTopic, q)
			}
		}
	}
	for _, p := range large {
		gap := m.gap(from, to)
		if gap == 0 || p.Size < minGain {
			return
		}
		if !m.mayEven(p, from, to) {
			continue
		}
		narrows := func(bytes int64) bool { return bytes >= minGain && bytes <= gap-minGain }
		if p.keepsTopicEven(from, to) && m.replicas[from] > m.replicas[to] && narrows(p.Size) {
			m.move(p, from, to, Bytes)
			continue
		}
		// swap takes the smallest replica of a list that does not overshoot.
		swap := func(list []*partition) (rest []*partition, swapped bool) {
			for len(list) > 0 && !list[len(list)-1].has(to) {
				list = list[:len(list)-1]
			}
			end, _ := slices.BinarySearchFunc(list, p.Size-gap+minGain-1,
				func(q *partition, size int64) int { return cmp.Compare(size, q.Size) })
			for _, q := range slices.Backward(list[:end]) {
				if !narrows(p.Size - q.Size) {
					break
				}
				if (q.topic == p.topic || q.keepsTopicEven(to, from)) && m.mayEven(q, to, from) {
					checked := m.diskFor(q, from) // the first move may change the choice
					m.move(p, from, to, Bytes)
					m.moveOnto(q, to, from, checked, Bytes)
					return list, true
				}
			}
			return list, false
		}
		var swapped bool
		if list := sameTopic[p.topic]; list != nil {
			sameTopic[p.topic], swapped = swap(list)
		}
		if !swapped && p.keepsTopicEven(from, to) {
			anyTopic, _ = swap(anyTopic)
		}
	}
}
