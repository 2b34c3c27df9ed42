package replica

import (
	"bytes"
	"cmp"
	"sync"

	"weir/broker/partition"
)

// repairs has the replicas that need a repair.
type repairs struct {
	mu   sync.Mutex
	jobs map[partition.ID]*repairJob
}

// repairJob is a replica that needs a repair.
type repairJob struct {
	lacksRecords bool
}

func compareIDs(a, b partition.ID) int {
	return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
}
