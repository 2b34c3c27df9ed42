package workload

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (w *Workload) groupOptions(group string, more []kgo.Opt) []kgo.Opt {
	return slices.Concat(more, []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics(w.sources...), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())})
}

// startGroup starts a consumer group whose members commit after each poll.
func (w *Workload) startGroup(group string, protocol ...kgo.Opt) {
	seen, history := newReads(w.reporter, group), newCommits(w.reporter, group)
	for range w.cfg.Members {
		m := &member{history: history}
		m.client = w.newClient(append(w.groupOptions(group, protocol), kgo.DisableAutoCommit(), kgo.WithHooks(m))...)
		w.spawn(func(random *rand.Rand) {
			defer m.client.Close()
			for w.pacer.pause(w.reading, random) {
				// The poll ends without records too, so that a failed commit is repeated.
				ctx, cancel := context.WithTimeout(w.reading, 10*time.Second)
				seen.add(m.client.PollFetches(ctx))
				cancel()
				if len(m.client.UncommittedOffsets()) > 0 {
					m.commit(w.reading)
				}
			}
		})
	}
	w.parts = append(w.parts, part{
		name:    group,
		started: func(context.Context) error { return errorIf(history.checked.Load() == 0, "no commit was read back") },
		drained: func(ctx context.Context) error { return w.committedAll(ctx, group) },
		check: func() {
			seen.check(w.input, w.sources...)
			w.t.Logf("%s: %d committed offsets were read back", group, history.checked.Load())
		},
	})
}

// committedAll returns nil if a group has committed the final end offsets.
func (w *Workload) committedAll(ctx context.Context, group string) error {
	committed, err := fetchCommitted(ctx, w.admin, group)
	for p, end := range w.ends {
		err = cmp.Or(err, errorIf(committed[p] != end, "the committed offset of %v is %d, want %d", p, committed[p], end))
	}
	return err
}

func fetchCommitted(ctx context.Context, client *kgo.Client, group string) (map[partition]int64, error) {
	fetched, err := kadm.NewClient(client).FetchOffsets(ctx, group)
	committed := map[partition]int64{}
	fetched.Each(func(o kadm.OffsetResponse) { committed[partition{o.Topic, o.Partition}] = max(o.At, 0) })
	return committed, cmp.Or(err, fetched.Error())
}

// member is a member of a consumer group.
type member struct {
	client  *kgo.Client
	history *commits

	requests                 atomic.Int32 // OffsetCommit requests, including the client's retries
	fetchedFrom, committedTo atomic.Int32 // broker ids
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (m *member) OnBrokerWrite(broker kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	switch kmsg.Key(key) {
	case kmsg.OffsetFetch:
		m.fetchedFrom.Store(broker.NodeID)
	case kmsg.OffsetCommit:
		m.committedTo.Store(broker.NodeID)
		m.requests.Add(1)
	}
}

// commit reads the group's offsets back and then commits, which would hide a lost commit. A deposed
// coordinator may return stale offsets, so the read counts only if the same broker accepts the commit.
func (m *member) commit(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	floors := m.history.snapshot()
	fetched, fetchErr := fetchCommitted(ctx, m.client, m.history.group)
	from := m.fetchedFrom.Load()

	uncommitted := m.client.UncommittedOffsets()
	var places []place
	for topic, partitions := range uncommitted {
		for index, o := range partitions {
			places = append(places, place{partition{topic, index}, o.Offset})
		}
	}
	began, before, acked := m.history.begin(places), m.requests.Load(), 0
	m.client.CommitOffsetsSync(ctx, uncommitted, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, r *kmsg.OffsetCommitResponse, err error) {
		if err != nil {
			return
		}
		for _, topic := range r.Topics {
			for _, p := range topic.Partitions {
				if p.ErrorCode == 0 {
					acked++
				}
			}
		}
	})
	if acked == 0 || acked < len(places) {
		return
	}
	retried := m.requests.Load() != before+1
	m.history.acknowledge(places, began, retried)
	if fetchErr == nil && !retried && from == m.committedTo.Load() {
		m.history.check(floors, fetched)
	}
}
