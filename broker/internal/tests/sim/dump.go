package sim

import (
	"fmt"
	"math"

	"weir/protocol/record"
)

// dump describes each record of the log in a line, to debug a failed seed.
func (r *replica) dump() []string {
	out := []string{fmt.Sprintf("%s of broker %d: %v", r.b.w.partitionName(r.id), r.b.id, r)}
	for _, b := range r.readBatches(r.log.Start(), r.log.End(), math.MaxInt) {
		_ = record.Records(b, func(x *record.Record) bool {
			what := ""
			if b.Control() {
				control, epoch, _ := record.ParseMarker(x)
				what = fmt.Sprintf("marker %d of coordinator epoch %d", control, epoch)
			} else if len(x.Value) == 12 {
				what = valueOf(x.Value).String()
			}
			out = append(out, fmt.Sprintf("%6d epoch %d, producer %d.%d from %d: %s", x.Offset,
				b.LeaderEpoch(), b.ProducerID(), b.ProducerEpoch(), b.BaseSequence(), what))
			return true
		})
	}
	return out
}
