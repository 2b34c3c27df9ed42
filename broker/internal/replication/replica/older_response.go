package replica

import (
	"context"
	"time"

	"weir/broker/internal/replication/remotelog"
	"weir/protocol"
)

const (
	// minOlderShares is the number of partitions that can share one Fetch at least. Partitions with
	// few records leave room for more.
	minOlderShares = 8
	// maxOlderWaits limits the partitions for whose records one Fetch waits at a time. An older
	// part fetches more than a response has room for, so a high limit would displace unread records
	// from the caches.
	maxOlderWaits = 64
	// tieredWaits is what a partition with tiered storage counts among them: its records are in
	// memory until the next Fetch.
	tieredWaits = 8
	// olderSilence is how long a response that has some records waits for the next partition. The
	// machine that has the records of that partition may be down.
	olderSilence = 100 * time.Millisecond
)

// olderResponse decides which records of older parts a response gets, and how long it waits for
// them.
type olderResponse struct {
	x      *olderReads
	parts  int   // that may be read
	served int   // partitions that have records or an error
	size   int32 // limits all records
	share  int32 // limits the records of a partition
	left   int32
}

func newOlderResponse(x *olderReads, parts int, size int32) *olderResponse {
	share := size / int32(min(parts, minOlderShares))
	return &olderResponse{x: x, parts: parts, size: size, share: share, left: size}
}

// fill reads one group of partitions after the other, until the response has enough, or until the
// records of a partition are late.
func (r *olderResponse) fill(ctx context.Context, runs []olderRun) {
	for {
		missing, rest := r.readPresent(runs)
		if len(missing) == 0 || r.hasEnough() || ctx.Err() != nil {
			return
		}
		// A batch that was too large for its share during the wait may fit now.
		late, _ := r.readPresent(r.await(ctx, missing))
		if len(late) > 0 || r.hasEnough() {
			return
		}
		runs = rest
	}
}

// hasEnough reports whether the response should be sent instead of waiting for more records.
func (r *olderResponse) hasEnough() bool {
	if r.served == 0 {
		return false
	}
	return r.parts <= remotelog.FewParts || r.left <= r.size/2
}

// readPresent reads the records that are on this broker. It returns the runs whose records are
// being fetched, and the runs that it has not reached. Both use the memory of runs.
func (r *olderResponse) readPresent(runs []olderRun) (missing, rest []olderRun) {
	waits := 0
	missing = runs[:0]
	for i, run := range runs {
		if r.left <= 0 || waits >= maxOlderWaits {
			return missing, runs[i:]
		}
		run.Request.MaxBytes = min(run.wanted, r.share, r.left)
		run.err = run.readBatches(remotelog.Ended)
		if r.add(remotelog.Ended, &run) {
			continue
		}
		waits += run.waitWeight()
		if run.err != nil {
			missing = append(missing, run)
		}
	}
	return missing, nil
}

// add puts the result of a run into the response. It returns false if the run has no result.
func (r *olderResponse) add(ctx context.Context, run *olderRun) bool {
	if !r.x.complete(ctx, run) {
		return false
	}
	r.left -= int32(run.Result.Records.Size)
	if run.Result.Records.Size > 0 || run.Result.Code != protocol.None {
		r.served++
	}
	return true
}

// waitWeight returns what the run counts among maxOlderWaits.
func (run *olderRun) waitWeight() int {
	if _, isTiered := run.part.(remotelog.Tiered); isTiered {
		return tieredWaits
	}
	return 1
}

// await waits for records of other machines, and returns the runs that have no result. When the
// response has enough, the other partitions get the same time again. So a slow partition does not
// hold back the rest for long.
func (r *olderResponse) await(ctx context.Context, runs []olderRun) (unread []olderRun) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.x.ctx, cancel)()
	ends := r.startReads(ctx, runs)
	start := time.Now()
	patience := time.AfterFunc(olderSilence, cancel)
	defer patience.Stop()
	if r.served == 0 {
		patience.Stop()
	}
	for range runs {
		run := <-ends
		hadEnough := r.hasEnough()
		if !r.add(ctx, run) {
			unread = append(unread, *run)
		}
		switch {
		case hadEnough || r.served == 0:
		case r.hasEnough():
			patience.Reset(time.Since(start))
		default:
			patience.Reset(olderSilence)
		}
	}
	return unread
}

// startReads reads all runs at the same time, and sends each of them to the channel when it has
// ended. The runs share the room that is left, because all of them may get records.
func (r *olderResponse) startReads(ctx context.Context, runs []olderRun) <-chan *olderRun {
	ends := make(chan *olderRun, len(runs))
	share := r.left / int32(len(runs))
	for i := range runs {
		run := &runs[i]
		run.Request.MaxBytes = min(run.Request.MaxBytes, share)
		go func() {
			run.err = run.readBatches(ctx)
			ends <- run
		}()
	}
	return ends
}
