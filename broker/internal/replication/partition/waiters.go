package partition

import "weir/protocol"

// produceWaiter is a Produce request whose records are in the log but not yet acknowledged.
type produceWaiter struct {
	to       Completer
	required int64 // the offset after its last record
	hw, sync bool  // whether the high watermark and the sync must reach required
}

// deleteWaiter is a DeleteRecords request that waits for followers.
type deleteWaiter struct {
	to     Completer
	offset int64
}

// waiters are the requests that wait for a change of the partition. Effects contains those to wake
// or complete.
type waiters struct {
	watchers
	produces []produceWaiter
	deletes  []deleteWaiter

	// The high watermark and the synced offset at the last completeProduces.
	checkedHW, checkedSync int64
}

// Await calls to.Complete when the condition in r is met or can no longer be met. r must be the
// result of the immediately preceding AppendAsLeader.
func (x *waiters) Await(r *Appended, to Completer) {
	x.produces = append(x.produces, produceWaiter{
		to:       to,
		required: r.Next,
		hw:       r.WaitHW,
		sync:     r.WaitSync,
	})
}

// AwaitDelete calls to.Complete when the low watermark has reached target.
func (x *waiters) AwaitDelete(target int64, to Completer) {
	x.deletes = append(x.deletes, deleteWaiter{to: to, offset: target})
}

// completeProduces completes the Produce requests whose conditions are met. enough is set if the
// ISR has at least min.insync.replicas members. Every append calls completeProduces, and thousands
// of requests may wait, so it looks at them only if one of the offsets has moved.
func (x *waiters) completeProduces(hw, synced int64, enough bool, e *Effects) {
	moved := hw != x.checkedHW || synced != x.checkedSync
	x.checkedHW = hw
	x.checkedSync = synced
	if len(x.produces) == 0 || !moved {
		return
	}
	kept := x.produces[:0]
	for _, w := range x.produces {
		switch {
		case w.hw && hw < w.required, w.sync && synced < w.required:
			kept = append(kept, w)
		case w.hw && !enough:
			e.Done = append(e.Done, Completion{w.to, protocol.NotEnoughReplicasAfterAppend})
		default:
			e.Done = append(e.Done, Completion{w.to, protocol.None})
		}
	}
	clear(x.produces[len(kept):])
	x.produces = kept
}

// completeDeletes completes the DeleteRecords requests whose offset the low watermark has reached.
func (x *waiters) completeDeletes(low int64, e *Effects) {
	if len(x.deletes) == 0 {
		return
	}
	kept := x.deletes[:0]
	for _, w := range x.deletes {
		if low < w.offset {
			kept = append(kept, w)
		} else {
			e.Done = append(e.Done, Completion{w.to, protocol.None})
		}
	}
	clear(x.deletes[len(kept):])
	x.deletes = kept
}

// failAll completes all waiting Produce and DeleteRecords requests with code.
func (x *waiters) failAll(code protocol.Code, e *Effects) {
	for _, waiter := range x.produces {
		e.Done = append(e.Done, Completion{waiter.to, code})
	}
	for _, deleteWaiter := range x.deletes {
		e.Done = append(e.Done, Completion{deleteWaiter.to, code})
	}
	x.produces, x.deletes = nil, nil
}
