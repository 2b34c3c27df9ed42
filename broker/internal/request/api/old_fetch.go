package api

import (
	"context"

	"weir/broker/internal/replication/partition"
)

// Limits for the records of a response to a client before Kafka 0.11. The broker converts these
// records in memory.
const (
	maxConverted      = 4 << 20  // in all partitions together
	minConvertedShare = 64 << 10 // in a partition
)

// formatFor returns the format of the records in a version of Fetch.
func formatFor(version int16) partition.Format {
	switch {
	case version < 2:
		return partition.MessagesV0
	case version < 4:
		return partition.MessagesV1
	}
	return partition.Batches
}

// limitConverted limits the records of each partition that have to be converted. Versions before 3
// have no limit for the whole response, and their clients always name the partitions in the same
// order. So no partition may take the share of the partitions after it.
func (o *fetchOp) limitConverted() {
	if formatFor(o.version) == partition.Batches {
		return
	}
	all := maxConverted
	if pool := o.memory.pool; pool != nil {
		all = min(all, pool.Size()/8)
	}
	share := int32(max(all/max(len(o.fetch.Parts), 1), minConvertedShare))
	for i := range o.fetch.Parts {
		p := &o.fetch.Parts[i]
		p.MaxBytes = min(p.MaxBytes, share)
	}
}

// lacksMemory reports whether the response is empty only because no records could be converted.
func (o *fetchOp) lacksMemory() bool { return o.size == 0 && o.memory.denied > 0 }

// readWithMemory is read after a wait. It also waits for the memory to convert records.
func (o *fetchOp) readWithMemory(ctx context.Context) {
	if o.read(true); o.lacksMemory() {
		n := o.memory.denied
		if o.releaseRecords(); o.memory.await(ctx, n) {
			o.read(true)
		}
	}
}
