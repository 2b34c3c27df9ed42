package share

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"weir/broker/internal/replication/partition"
	"weir/internal/testkit/testseed"
	"weir/protocol"
)

// Every partition has a backlog that fills a response, and some have it in remote storage. However the
// member mixes its requests, a partition waits for at most one response of each other partition.
func TestEachPartitionsWaitIsBounded(t *testing.T) {
	for seed := range testseed.Range(t, 30) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			w := newWorld(t)
			w.log.produce(10)
			w.log.olderTo, w.log.isLocal = 100, map[partition.ID]bool{}
			var all []partition.ID
			for n := range 2 + random.Int32N(5) {
				all = append(all, partition.ID{Partition: n})
				w.log.isLocal[all[n]] = random.IntN(3) > 0
			}
			waited, named, epoch := map[partition.ID]int{}, all, int32(0)
			for range 8 * len(all) {
				session, code := w.OpenSession("a", "g", "a", epoch, named, nil, false)
				if epoch++; code != protocol.None {
					t.Fatal(code)
				}
				f := w.fetch("a", 10)
				f.Parts, f.OlderWait = nil, patience
				for _, id := range f.Begin(session, Scope{MetadataOffset: random.Int64N(2)}, false) {
					f.Parts = append(f.Parts, Part{ID: id})
				}
				if !f.Read() {
					f.Wait(t.Context(), 0)
				}
				f.End()
				for _, p := range f.Parts {
					if len(p.Acquired) > 0 {
						waited[p.ID] = 0
					}
				}
				for _, id := range all {
					if waited[id]++; waited[id] > len(all) {
						t.Fatalf("seed %d: partition %d of %d starves; local: %v", seed, id.Partition, len(all), w.log.isLocal)
					}
				}
				for range random.IntN(3) { // ShareAcknowledge
					if code := w.ContinueSession("g", "a", epoch); code != protocol.None {
						t.Fatal(code)
					}
					epoch++
				}
				named = all[random.IntN(len(all)+1):]
			}
		})
	}
}
