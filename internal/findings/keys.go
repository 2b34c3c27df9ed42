package findings

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"weir/internal/partitioner"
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
	// Keys are those on which the two partitioners disagree, sorted by hash.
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
	if murmur2 != crc && !s.fitsNeither() {
		sum := sha256.Sum256(key) // the same on all brokers, and uniform for similar keys
		s.keep(PlacedKey{binary.BigEndian.Uint64(sum[:]), partition, offset})
	}
}

func (s *KeySample) fitsNeither() bool { return s.NotMurmur2 && s.NotCRC32 }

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
		// A client that fits neither may have been restarted with another partitioner.
		return w.Partitions < s.Partitions || now.Sub(w.last) > r.times.Expiry ||
			w.fitsNeither() && now.Sub(w.first) > r.times.Window
	})
	w := &writer{KeySample: KeySample{Topic: s.Topic, Partitions: s.Partitions, Client: s.Client}, first: now}
	if i := slices.IndexFunc(list, func(x *writer) bool { return x.Client == s.Client && x.Partitions == s.Partitions }); i >= 0 {
		w = list[i]
		list = slices.Delete(list, i, i+1)
	}
	if !w.fitsNeither() {
		w.first = now
	}
	w.NotMurmur2, w.NotCRC32 = w.NotMurmur2 || s.NotMurmur2, w.NotCRC32 || s.NotCRC32
	w.last, w.hasChanged = now, true
	for _, k := range s.Keys {
		w.keep(k)
	}
	r.writers.put(s.Topic, append(slices.Delete(list, 0, max(len(list)+1-keptWriters, 0)), w))
}

// EvaluateKeys evaluates MixedPartitioners for the clients that have new samples. The finding ends when
// the client that hashed with CRC32 no longer does.
func (r *Rules) EvaluateKeys(now time.Time) {
	for topic, list := range r.writers.all() {
		for _, crc := range list {
			f := Finding{Name: MixedPartitioners, Severity: Warning, Topic: topic, Instance: crc.Client.String()}
			var reported time.Time
			if e, ok := r.findings.get(f.key()); ok {
				reported, e.isActive = e.newest, e.isActive && (!crc.hasChanged || !crc.fitsNeither())
			}
			for _, murmur2 := range list {
				both := crc.last // one client alone does not prolong the finding
				if murmur2.last.Before(both) {
					both = murmur2.last
				}
				if a, b, ok := splitKey(murmur2, crc); ok && both.After(reported) {
					f.Evidence = fmt.Sprintf("The same key went to two partitions: %s put it in partition %d (offset %d), "+
						"as murmur2 does, and %s in partition %d (offset %d), as CRC32 does.",
						murmur2.Client, a.Partition, a.Offset, crc.Client, b.Partition, b.Offset)
					f.Fix = fmt.Sprintf("Use one partitioner. For %s, %s.", crc.Client, murmur2Advice.to(crc.Client))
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

// splitKey finds a key that both have written, if each fits only its partitioner.
func splitKey(murmur2, crc *writer) (a, b PlacedKey, ok bool) {
	if !murmur2.hasChanged && !crc.hasChanged || murmur2.NotMurmur2 || crc.NotCRC32 ||
		murmur2.Partitions != crc.Partitions {
		return a, b, false
	}
	for _, a := range murmur2.Keys {
		if i, ok := crc.find(a.Hash); ok && crc.Keys[i].Partition != a.Partition {
			return a, crc.Keys[i], true
		}
	}
	return a, b, false
}
