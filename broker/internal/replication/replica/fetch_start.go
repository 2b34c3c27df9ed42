package replica

import (
	"slices"

	"weir/protocol"
)

// A follower adopts its leader's log start in the background, with one sync for each response and log
// directory. It keeps fetching meanwhile, because producers with acks=all wait for it. Its requests
// report the new start only when that is durable.

// startBatch has the moves of the log start that one response has caused.
type startBatch struct {
	partitions []*followedPartition
	moves      []*startMove
	beganMs    int64
	done       chan struct{}
}

// proposeStart adds a move to the batch of the current response. The caller holds r.mu.
func (f *fetcher) proposeStart(p *followedPartition, r *replica, offset int64) error {
	if offset <= p.movingStart {
		return nil
	}
	v, err := r.proposeStart(offset)
	if v != nil {
		v.isFollower, p.movingStart = true, offset
		f.proposed.partitions = append(f.proposed.partitions, p)
		f.proposed.moves = append(f.proposed.moves, v)
	}
	return err
}

// beginStartMoves starts the moves of the last response.
func (f *fetcher) beginStartMoves() {
	if len(f.proposed.moves) == 0 {
		return
	}
	b := f.proposed
	b.beganMs, b.done = f.m.steadyMs(), make(chan struct{})
	f.proposed, f.moving = startBatch{}, append(f.moving, b)
	go func() { // each move counts in Manager.busy
		defer close(b.done)
		f.m.moveStarts(b.moves)
	}()
}

// reportStartMoves includes the partitions in the next request whose moves have ended.
func (f *fetcher) reportStartMoves() {
	f.moving = slices.DeleteFunc(f.moving, func(b startBatch) bool {
		select {
		case <-b.done:
		default:
			return false
		}
		for i, p := range b.partitions {
			offset := b.moves[i].offset
			if p.movingStart == offset {
				p.movingStart = 0
			}
			if p.state == fetchActive {
				f.beginPartition(p)
			}
			// The leader sends its start again when the partition rejoins the session.
			if p.state == fetchActive && p.logStart < offset {
				f.pauseAfterError(p, protocol.KafkaStorageError)
			}
		}
		return true
	})
}

// startWaitMs returns how long a request may wait at the leader while moves are in progress. DeleteRecords
// waits for the request after them. The time doubles, so that a slow disk causes few requests.
func (f *fetcher) startWaitMs() int64 {
	return min(max(f.m.steadyMs()-f.moving[len(f.moving)-1].beganMs, 1), syncCheckMs)
}
