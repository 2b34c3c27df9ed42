package findings

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"weir/internal/report/partitioner"
)

const (
	// keptKeys is the size of a sample. Samples keep the keys with the lowest hashes, so that two
	// clients with the same keys have overlapping samples.
	keptKeys    = 64
	keptWriters = 16 // for each topic
)

// KeySample says where a client has put keys.
type KeySample struct {
	Topic      string `json:"topic"`
	Partitions int32  `json:"partitions"` // of the topic, at that time
	Client     Client `json:"client"`
	// A single key in another partition disproves a partitioner.
	NotMurmur2 bool `json:"notMurmur2,omitempty"`
	NotCRC32   bool `json:"notCrc32,omitempty"`
	FitsFNV1a  bool `json:"fitsFnv1a,omitempty"` // positive, because older brokers do not check it
	notFNV1a   bool
	// Keys are those on which the partitioners disagree, sorted by hash.
	Keys []PlacedKey `json:"keys,omitempty"`
}

// PlacedKey is a record, with the hash of its key.
type PlacedKey struct {
	Hash      uint64 `json:"hash"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

// Add adds a record to a sample.
func (s *KeySample) Add(key []byte, partition int32, offset int64) {
	if len(key) == 0 { // librdkafka also spreads empty keys
		return
	}
	murmur2, crc := partitioner.Murmur2(key, s.Partitions), partitioner.CRC32(key, s.Partitions)
	s.NotMurmur2, s.NotCRC32 = s.NotMurmur2 || partition != murmur2, s.NotCRC32 || partition != crc
	fnv := partitioner.FNV1a(key, s.Partitions)
	s.noteFNV1a(partition == fnv)
	if (murmur2 != crc || murmur2 != fnv) && !s.fitsNone() {
		sum := sha256.Sum256(key) // the same on all brokers, and uniform for similar keys
		s.keep(PlacedKey{binary.BigEndian.Uint64(sum[:]), partition, offset})
	}
}

func (s *KeySample) noteFNV1a(fits bool) {
	s.notFNV1a = s.notFNV1a || !fits
	s.FitsFNV1a = !s.notFNV1a
}

// hashes are the partitioners. Of two clients, the one with the later hash is told to change.
var hashes = [...]string{"murmur2", "CRC32", "FNV-1a"}

// hash returns the index of the first of the hashes that fits all keys, or -1.
func (s *KeySample) hash() int {
	return slices.Index([]bool{!s.NotMurmur2, !s.NotCRC32, s.FitsFNV1a}, true)
}

func (s *KeySample) fitsNone() bool { return s.hash() < 0 }

// IsEmpty reports whether a sample says nothing about the client's partitioner.
func (s *KeySample) IsEmpty() bool { return len(s.Keys) == 0 && !s.fitsNone() }

// provesHash reports whether a client that chooses its partitions would hardly fit a hash by chance.
func (s *KeySample) provesHash() bool {
	const odds = 200
	return math.Pow(float64(s.Partitions), float64(len(s.Keys))) >= odds &&
		slices.ContainsFunc(s.Keys, func(k PlacedKey) bool { return k.Partition != s.Keys[0].Partition })
}

func (s *KeySample) find(hash uint64) (int, bool) {
	return slices.BinarySearchFunc(s.Keys, hash, func(k PlacedKey, h uint64) int { return cmp.Compare(k.Hash, h) })
}

func (s *KeySample) keep(k PlacedKey) {
	if i, ok := s.find(k.Hash); ok {
		s.Keys[i] = k
	} else if i < keptKeys {
		s.Keys = slices.Insert(s.Keys[:min(len(s.Keys), keptKeys-1)], i, k)
	}
}

// writer has the merged samples of a client from all brokers.
type writer struct {
	KeySample
	first, last time.Time
	hasChanged  bool
}

// NoteKeys merges a sample with the earlier ones of its client.
func (r *Rules) NoteKeys(now time.Time, s KeySample) {
	list, _ := r.writers.get(s.Topic)
	list = slices.DeleteFunc(list, func(w *writer) bool {
		// A client that fits none may have been restarted with another partitioner.
		return w.Partitions < s.Partitions || now.Sub(w.last) > r.times.Expiry ||
			w.fitsNone() && now.Sub(w.first) > r.times.Window
	})
	w := &writer{KeySample: KeySample{Topic: s.Topic, Partitions: s.Partitions, Client: s.Client}, first: now}
	if i := slices.IndexFunc(list, func(x *writer) bool { return x.Client == s.Client && x.Partitions == s.Partitions }); i >= 0 {
		w = list[i]
		list = slices.Delete(list, i, i+1)
	}
	if !w.fitsNone() {
		w.first = now
	}
	w.NotMurmur2, w.NotCRC32 = w.NotMurmur2 || s.NotMurmur2, w.NotCRC32 || s.NotCRC32
	w.noteFNV1a(s.FitsFNV1a)
	w.last, w.hasChanged = now, true
	for _, k := range s.Keys {
		w.keep(k)
	}
	r.writers.put(s.Topic, append(slices.Delete(list, 0, max(len(list)+1-keptWriters, 0)), w))
}

// EvaluateKeys evaluates MixedPartitioners for the clients that have new samples. The finding ends when
// the client that was told to change has done so.
func (r *Rules) EvaluateKeys(now time.Time) {
	for topic, list := range r.writers.all() {
		for _, w := range list {
			var reported time.Time
			if e, ok := r.findings.get(findingKey{name: MixedPartitioners, topic: topic, instance: w.Client.String()}); ok {
				reported, e.isActive = e.newest, e.isActive && (!w.hasChanged || !w.fitsNone())
			}
			for _, other := range list {
				both := w.last // one client alone does not prolong the finding
				if other.last.Before(both) {
					both = other.last
				}
				if !w.hasChanged && !other.hasChanged || !both.After(reported) || !w.provesHash() || !other.provesHash() {
					continue
				}
				if f, ok := splitKey(other, w); ok {
					r.report(now, f).newest = both
					break
				}
			}
		}
		for _, w := range list {
			w.hasChanged = false
		}
	}
}

// addSplitKeys adds the keys that are in two partitions, however few. A warning replaces its fact.
func (r *Rules) addSplitKeys(l *factList) {
	for _, list := range r.writers.all() {
		for _, w := range list {
			for i := 0; i < len(list) && l.now.Sub(w.last) <= min(r.times.Window, r.times.Expiry); i++ {
				if f, ok := splitKey(list[i], w); ok {
					f.Fix += " Clients that choose their partitions can look the same."
					l.add(f)
					break
				}
			}
		}
	}
}

// splitKey describes a key that both have written, if w fits a later one of the hashes.
func splitKey(other, w *writer) (f Finding, ok bool) {
	if other.fitsNone() || other.hash() >= w.hash() || other.Partitions != w.Partitions {
		return f, false
	}
	for _, a := range other.Keys {
		if i, ok := w.find(a.Hash); ok && w.Keys[i].Partition != a.Partition {
			return Finding{
				Name: MixedPartitioners, Severity: Warning, Topic: w.Topic, Instance: w.Client.String(),
				Evidence: fmt.Sprintf("The same key went to two partitions: %s put it in partition %d (offset %d), "+
					"as %s does, and %s in partition %d (offset %d), as %s does.", other.Client, a.Partition, a.Offset,
					hashes[other.hash()], w.Client, w.Keys[i].Partition, w.Keys[i].Offset, hashes[w.hash()]),
				Fix: "Use one partitioner." + partitionerAdvice(other, w),
			}, true
		}
	}
	return f, false
}

// partitionerAdvice never tells an application to follow a test, because that would move all its keys.
func partitionerAdvice(writers ...*writer) (advice string) {
	for _, w := range writers {
		if w.Client.Software == ControlSoftware {
			return " The test's produce call takes a partition, or a partitioner: murmur2, or crc32 as in librdkafka."
		}
		if w.NotMurmur2 {
			advice += fmt.Sprintf(" For %s, %s.", w.Client, murmur2Advice.to(w.Client))
		}
	}
	return advice
}
