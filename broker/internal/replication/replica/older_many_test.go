package replica

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/remotelog/remotelogtest"
	"weir/protocol"
)

// newManyBed returns a topic whose older parts have one batch each. before returns Part.Before for
// a partition.
func newManyBed(t *testing.T, partitions int, before func(n int32) func(context.Context) error) (*bed, protocol.UUID) {
	b := newBed(t, 1)
	b.close()
	b.cfg.Older = func(_ string, id partition.ID) remotelog.Part {
		part := &remotelogtest.Part{Before: before(id.Partition)}
		part.Add(olderBatch(0, 0, 10))
		return part
	}
	b.open()
	return b, b.topic("t", one, make([]int, partitions)...)
}

func isPresent(int32) func(context.Context) error { return nil }

func arrivesSoon(int32) func(context.Context) error {
	return remotelogtest.FetchedAfter(time.Millisecond)
}

// readMany reads the partitions of a new topic in one call of ReadOlder. It returns the number of
// partitions that got records, and the size of all records.
func readMany(t *testing.T, partitions int, limit int32, before func(n int32) func(context.Context) error) (read, size int) {
	t.Helper()
	b, topic := newManyBed(t, partitions, before)
	defer b.close()
	q := make([]partition.ReadRequest, partitions)
	res := make([]partition.ReadResult, partitions)
	var reads []partition.OlderRead
	for n := range q {
		id := partition.ID{Topic: topic, Partition: int32(n)}
		q[n] = request(0)
		q[n].AtLeastOne = n == 0
		b.m.Read(id, &q[n], &res[n])
		reads = append(reads, partition.OlderRead{ID: id, Request: &q[n], Result: &res[n]})
	}
	b.m.ReadOlder(t.Context(), reads, func() int32 { return limit })
	for _, r := range res {
		if r.Records.Size > 0 {
			read++
			size += r.Records.Size
		} else if r.OlderTo != 10 {
			t.Errorf("a partition without records got %+v", r)
		}
	}
	return read, size
}

// One Fetch gets the records of many partitions, up to its size.
func TestOlderRecordsOfManyPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 200
		read, size := readMany(t, partitions, 1<<20, isPresent)
		if read != partitions {
			t.Fatalf("%d partitions have records", read)
		}
		half := int32(size / 2)
		if read, size := readMany(t, partitions, half, isPresent); read != partitions/2 || size != int(half) {
			t.Errorf("with half of the size, %d partitions have records of %d bytes", read, size)
		}
	})
}

// Records that arrive while a Fetch waits stay within the size of the response.
func TestSizeOfAwaitedOlderRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := 20 * len(olderBatch(0, 0, 10))
		for _, partitions := range []int{remotelog.FewParts, 200} {
			if read, size := readMany(t, partitions, int32(limit), arrivesSoon); read == 0 || size > limit {
				t.Errorf("%d of %d partitions have records of %d bytes, the limit is %d", read, partitions, size, limit)
			}
		}
	})
}

// One Fetch waits for a limited number of partitions at a time.
func TestWaitForManyOlderParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		asked := map[time.Time]int{}
		read, _ := readMany(t, 300, 1<<20, func(n int32) func(context.Context) error {
			var first sync.Once
			arrive := arrivesSoon(n)
			return func(ctx context.Context) error {
				first.Do(func() {
					mu.Lock()
					defer mu.Unlock()
					asked[time.Now()]++
				})
				return arrive(ctx)
			}
		})
		if read < 150 {
			t.Errorf("%d partitions have records", read)
		}
		for _, n := range asked {
			if n > maxOlderWaits {
				t.Errorf("%d partitions were asked for their records at the same time", n)
			}
		}
	})
}

// A partition whose records never arrive delays the records of many others only for a short time.
func TestSilentOlderPartAmongMany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		read, _ := readMany(t, 300, 1<<20, func(n int32) func(context.Context) error {
			if n == 0 {
				return remotelogtest.FetchedAfter(time.Hour)
			}
			return arrivesSoon(n)
		})
		if took := time.Since(start); read != maxOlderWaits-1 || took > 2*olderSilence {
			t.Errorf("%d partitions have records after %v of virtual time", read, took)
		}
	})
}

// Each Fetch passes all partitions of its consumer. So the number of requests that read all
// partitions must not grow with the number of partitions.
func TestFetchesForAllOlderParts(t *testing.T) {
	for _, partitions := range []int{500, 5000} {
		synctest.Test(t, func(t *testing.T) {
			b, topic := newManyBed(t, partitions, arrivesSoon)
			defer b.close()
			c := newConsumer(b, topic, partitions)
			const maxFetches = 16
			unread := partitions
			for n := 0; unread > 0 && n < maxFetches; n++ {
				for _, topic := range c.fetch(1, 1<<20, 500).Topics {
					for _, p := range topic.Partitions {
						if len(p.RecordBatches) > 0 {
							c.next[p.Partition] = 10
							c.changed[p.Partition] = true
							unread--
						}
					}
				}
			}
			if unread != 0 {
				t.Errorf("%d of %d partitions are unread after %d requests", unread, partitions, maxFetches)
			}
		})
	}
}
