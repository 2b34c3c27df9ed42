package workload

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// headStart is how long the producers of a resumed workload write at full speed before the groups start. A group whose
// position is beyond the end of a partition would otherwise notice that, and begin again.
const headStart = time.Second

// findEarlier notes where the records of earlier workloads end.
func (w *Workload) findEarlier() {
	w.must("list the end offsets", w.retry(w.cfg.Timeout, func(ctx context.Context) (err error) {
		w.earlier, err = offsets(kadm.NewClient(w.admin).ListEndOffsets(ctx))
		return err
	}))
}

// isEarlier reports whether a record is from an earlier workload, and so exempt from the checks.
func (r *reporter) isEarlier(at place) bool { return at.offset < r.earlier[at.partition] }
