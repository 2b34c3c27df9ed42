package fetch

import (
	"cmp"
)

// allowance is the memory for the batches that wait in a merge, in bytes. All other sizes follow from it.
type allowance int

// allowanceWithin leaves most of the available memory, which is 0 if unknown, to the program's code, to responses
// and output in flight, and to garbage.
func allowanceWithin(available int64) allowance {
	return allowance(min(max(cmp.Or(available, 1<<30)/10, 4<<20), 1<<30))
}

// response returns the size of one response from every broker, and of the records that a Fetch decodes. Each response
// costs a round trip and a visit of its partitions, but larger ones only use more fresh memory.
func (a allowance) response() int { return min(max(int(a)/6, 2<<20), 4<<20) }

// readAhead returns how much a merge fetches of all partitions before their turn.
func (a allowance) readAhead() int { return min(int(a)/4, 32<<20) }
