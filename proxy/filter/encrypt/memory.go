package encrypt

import (
	"context"
	"errors"

	"weir/proxy/filter"
)

// errNoRoom reports that the proxy has no memory for more encrypted records now.
var errNoRoom = errors.New("not enough memory for the encrypted records")

// leastStep is the least memory that a partition adds to its room.
const leastStep = 64 << 10

// room is the memory for the encrypted records of a partition. Encrypted data cannot be compressed,
// so a small request can have large encrypted records.
type room struct {
	memory      filter.Memory // nil if nothing is counted
	total, used int
}

// takeBytes reports false if there is no room for n more bytes.
func (r *room) takeBytes(n int) bool {
	r.used += n
	for r.memory != nil && r.used > r.total {
		step := r.nextStep()
		if !r.memory.TryAdd(copies * step) {
			return false
		}
		r.total += step
	}
	return true
}

// await waits until there is more room.
func (r *room) await(ctx context.Context) error {
	step := r.nextStep()
	if err := r.memory.Add(ctx, copies*step); err != nil {
		return err
	}
	r.total += step
	return nil
}

// copies is how often the encrypted records are in memory: alone, and in the request to the broker.
const copies = 2

// nextStep doubles the room, so that a large batch is begun again only a few times.
func (r *room) nextStep() int { return max(r.total, leastStep) }
