package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	shareGroup = "shares"
	shareLock  = 30 * time.Second
	// The highest limit that brokers allow by default. Members release only first deliveries, so a
	// record is archived only if nine more responses with it are lost in a row.
	deliveryLimit = "10"
)

// shares is the history of a share group that reads Topic.
type shares struct {
	*reporter

	mu        sync.Mutex
	accepted  map[place]bool      // with any outcome
	confirmed map[place]time.Time // when the member learned that its accept had succeeded
}

func newShares(r *reporter) *shares {
	return &shares{reporter: r, accepted: map[place]bool{}, confirmed: map[place]time.Time{}}
}

func (w *Workload) startShares() {
	w.must("configure the share group", w.retry(w.cfg.Timeout, w.configureShares))
	s, seen := newShares(w.reporter), newReads(w.reporter, shareGroup)
	for range w.cfg.Members {
		results := &ackResults{ok: map[int32]bool{}}
		client := w.newClient(kgo.ShareGroup(shareGroup), kgo.ConsumeTopics(Topic), kgo.ShareAckCallback(results.add))
		w.spawn(func(random *rand.Rand) {
			defer client.Close()
			for w.pacer.pause(w.reading, random) {
				fetches := client.PollFetches(w.reading)
				seen.add(fetches)
				received := map[place]time.Time{}
				fetches.EachRecord(func(r *kgo.Record) {
					if r.DeliveryCount() == 1 && random.IntN(20) == 0 {
						r.Ack(kgo.AckRelease)
						return
					}
					received[placeOf(r)] = r.AcquisitionDeadline().Add(-shareLock)
					r.Ack(kgo.AckAccept)
				})
				// Results have no offsets, so only one poll's acknowledgements may be in flight.
				if client.FlushAcks(w.reading) != nil {
					return
				}
				ok := results.take()
				for at, when := range received {
					s.accept(at, when, time.Now(), ok[at.index])
				}
			}
		})
	}
	w.parts = append(w.parts, part{
		name:    shareGroup,
		started: s.started,
		drained: func(context.Context) error { return s.acceptedAll(w.ends) },
		check: func() {
			seen.check(w.input, Topic)
			w.t.Logf("%s: %d of %d accepts were confirmed", shareGroup, len(s.confirmed), len(s.accepted))
		},
	})
}

// configureShares returns nil once all brokers have the group's configs. A leader without them would
// start at the end of its partition.
func (w *Workload) configureShares(ctx context.Context) error {
	const reset = "share.auto.offset.reset"
	alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
	alter.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: shareGroup,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: reset, Value: new("earliest")},
			{Name: "share.delivery.count.limit", Value: new(deliveryLimit)},
			{Name: "share.record.lock.duration.ms", Value: new(millis(shareLock))},
		},
	}}
	altered, err := alter.RequestWith(ctx, w.admin)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(altered.Resources[0].ErrorCode); err != nil {
		return err
	}
	for _, broker := range w.admin.DiscoveredBrokers() {
		describe := kmsg.NewPtrDescribeConfigsRequest()
		describe.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: shareGroup, ConfigNames: []string{reset}}}
		described, err := describe.RequestWith(ctx, broker)
		if err != nil {
			return err
		}
		if c := described.Resources[0].Configs; len(c) == 0 || c[0].Value == nil || *c[0].Value != "earliest" {
			return errors.New("a broker does not have the configs")
		}
	}
	return nil
}

// accept records an accept. A deposed leader may deliver a record again, but cannot confirm its
// accept; and a member may hold an expired delivery from before another member's accept.
func (s *shares) accept(at place, received, now time.Time, confirmed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.accepted[at] = true
	switch first, ok := s.confirmed[at]; {
	case !confirmed:
	case !ok:
		s.confirmed[at] = now
	case received.After(first):
		s.failf(shareGroup+": a record was redelivered after a confirmed accept", "%v, %v later", at, received.Sub(first))
	}
}

func (s *shares) started(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return errorIf(len(s.confirmed) == 0, "no accept was confirmed")
}

func (s *shares) acceptedAll(ends map[partition]int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for p, end := range ends {
		for at := (place{p, s.earlier[p]}); p.topic == Topic && at.offset < end; at.offset++ {
			if !s.accepted[at] {
				return fmt.Errorf("%v was never delivered, or not after its release; the end offset is %d", at, end)
			}
		}
	}
	return nil
}

// ackResults collects, by partition, whether all acknowledgements of a poll have succeeded.
type ackResults struct {
	mu sync.Mutex
	ok map[int32]bool
}

func (a *ackResults) add(_ *kgo.Client, results kgo.ShareAckResults) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, r := range results {
		ok, known := a.ok[r.Partition]
		a.ok[r.Partition] = r.Err == nil && (ok || !known)
	}
}

func (a *ackResults) take() map[int32]bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	ok := a.ok
	a.ok = map[int32]bool{}
	return ok
}
