package wal

import (
	"hash/maphash"
	"math/bits"
)

// offsetMap contains the newest offset of each key, like Kafka's SkimpyOffsetMap. Instead of the
// key, it stores a hash of 128 bits. Two keys with the same hash would lose a record. The hash
// therefore has two halves with secret seeds, so that a collision is neither likely by chance nor
// possible to construct. The table starts small and doubles up to its maximum. Each step briefly
// needs the old table too.
type offsetMap struct {
	slots  []offsetSlot
	max    int // maximum number of slots
	maxOld int // the most slots of a table that is replaced by a larger one
	load   float64
	used   int
	seeds  [2]maphash.Seed
	// latest is the last offset that was processed. The map does not know whether a later record is
	// the newest of its key.
	latest int64
}

// offsetSlot is empty if after is 0.
type offsetSlot struct {
	hash        [2]uint64
	offsetPlus1 int64 // the offset plus 1
}

const (
	offsetSlotBytes = 24
	firstSlots      = 2 << 10
)

func newOffsetMap(bytes int64, load float64) *offsetMap {
	m := &offsetMap{
		max:    int(max(firstSlots, bytes/offsetSlotBytes)),
		load:   min(max(load, 0.01), 1),
		latest: -1,
	}
	m.maxOld = m.max
	m.seeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}
	return m
}

// clear empties the map. It also frees the table if it has grown.
func (m *offsetMap) clear() {
	if len(m.slots) > firstSlots {
		m.slots = nil
	}
	clear(m.slots)
	m.used = 0
	m.latest = -1
}

func (m *offsetMap) hash(key []byte) [2]uint64 {
	return [2]uint64{maphash.Bytes(m.seeds[0], key), maphash.Bytes(m.seeds[1], key)}
}

// capacity returns the maximum number of keys in a table with n slots. One slot must remain empty
// to end the search.
func (m *offsetMap) capacity(n int) int { return min(int(float64(n)*m.load), n-1) }

// setOffset stores the offset of a key. It returns false if there is no room for another key.
func (m *offsetMap) setOffset(key []byte, offset int64) bool {
	h := m.hash(key)
	if len(m.slots) == 0 {
		m.slots = make([]offsetSlot, firstSlots)
	}
	s := m.findSlot(h)
	if s.offsetPlus1 == 0 {
		if m.used >= m.capacity(len(m.slots)) {
			if !m.grow() {
				return false
			}
			s = m.findSlot(h)
		}
		m.used++
	}
	*s = offsetSlot{h, offset + 1}
	m.latest = offset
	return true
}

// newestOffset returns the newest offset of a key, or -1 if the key is unknown.
func (m *offsetMap) newestOffset(key []byte) int64 {
	if m.used == 0 {
		return -1
	}
	return m.findSlot(m.hash(key)).offsetPlus1 - 1
}

// findSlot returns the slot of a hash, or the empty slot for it.
func (m *offsetMap) findSlot(h [2]uint64) *offsetSlot {
	i, _ := bits.Mul64(h[0], uint64(len(m.slots)))
	for {
		s := &m.slots[i]
		if s.offsetPlus1 == 0 || s.hash == h {
			return s
		}
		i++
		if i == uint64(len(m.slots)) {
			i = 0
		}
	}
}

func (m *offsetMap) grow() bool {
	n := min(2*len(m.slots), m.max)
	if n > m.maxOld {
		n = m.max
	}
	if m.capacity(n) <= m.used {
		return false
	}
	old := m.slots
	m.slots = make([]offsetSlot, n)
	for i := range old {
		if old[i].offsetPlus1 != 0 {
			*m.findSlot(old[i].hash) = old[i]
		}
	}
	return true
}
