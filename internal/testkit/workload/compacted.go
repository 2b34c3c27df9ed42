package workload

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// startCompacted writes values and tombstones. The keys come from a sliding window, so that no later
// write hides a lost value or a key that has returned.
func (w *Workload) startCompacted() {
	w.createTopic(CompactedTopic, map[string]string{
		"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01",
		"segment.ms": millis(w.cfg.Roll), "delete.retention.ms": millis(2 * w.cfg.Roll),
	})
	j := newJournal(w.reporter, CompactedTopic)
	w.startProducer(j, kgo.SnappyCompression(), func(n int32, random *rand.Rand) *kgo.Record {
		// Most keys are recent. Some are old, so that an absent replica has a value and misses its tombstone.
		key := max(0, n/8-random.Int32N(1<<random.IntN(8)))
		r := &kgo.Record{Partition: key % w.cfg.Partitions, Key: fmt.Append(nil, key)}
		if random.IntN(3) > 0 {
			r.Value = fmt.Append(nil, n, padding)
		}
		return r
	})
	worked := func(ctx context.Context) error {
		removed := false
		err := w.eachCompacted(ctx, func(_ partition, r replica) { removed = removed || int64(len(r.contents())) < r.end })
		return cmp.Or(err, errorIf(!removed, "compaction has removed no record"))
	}
	check := func() {
		kept := map[partition]int{}
		w.expect("read "+CompactedTopic, w.retry(w.cfg.Timeout, func(ctx context.Context) error {
			return w.eachCompacted(ctx, func(p partition, r replica) {
				contents := r.contents()
				kept[p] = len(contents)
				j.checkCompacted(p, r.broker, contents)
			})
		}))
		w.t.Logf("%s: %d records were acknowledged; compaction has kept %v", CompactedTopic, j.count(), kept)
	}
	w.parts = append(w.parts, part{name: CompactedTopic, started: j.started, worked: worked, flushed: j.flushed, check: check})
}

// eachCompacted visits all replicas of CompactedTopic.
func (w *Workload) eachCompacted(ctx context.Context, visit func(partition, replica)) error {
	topic, err := describeTopic(ctx, w.admin, CompactedTopic)
	if err != nil {
		return err
	}
	for _, p := range topic.Partitions {
		replicas, err := fetchReplicas(ctx, w.admin, topic, p)
		if err != nil {
			return err
		}
		for _, r := range replicas {
			visit(partition{CompactedTopic, p.Partition}, r)
		}
	}
	return nil
}

// checkCompacted checks that a replica has only acknowledged records, and each key's last value.
func (j *journal) checkCompacted(p partition, broker int32, contents map[int64]string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	got, want := map[string]string{}, map[string]string{}
	for _, offset := range slices.Sorted(maps.Keys(contents)) {
		if at := (place{p, offset}); !j.isEarlier(at) && contents[offset] != j.acked[at] {
			j.failf(j.topic+": a record is not the acknowledged one", "%v on broker %d is %q, want %q", at, broker, contents[offset], j.acked[at])
		}
		key, value, _ := strings.Cut(contents[offset], "=")
		got[key] = value
	}
	for _, at := range j.acked.places(p.topic) {
		if key, value, _ := strings.Cut(j.acked[at], "="); at.partition == p {
			want[key] = value
		}
	}
	for key, value := range want {
		switch {
		case got[key] == value:
		case value == "":
			j.failf(j.topic+": a deleted key has returned", "key %s of %v on broker %d is %q", key, p, broker, got[key])
		default:
			j.failf(j.topic+": the last value is lost", "key %s of %v on broker %d is %q, want %q", key, p, broker, got[key], value)
		}
	}
}
