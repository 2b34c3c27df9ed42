package registration

import (
	"testing"

	"weir/broker/internal/replication/partition"
)

func TestReservedBlocksAreNotUsage(t *testing.T) {
	u := usageOf([]partition.DirInfo{{TotalBytes: 250, UsableBytes: 40, ReservedBytes: 170}})
	if d := u.Dirs[0]; d.Capacity != 80 || d.Used != 40 || u.Capacity != 80 || u.Used != 40 {
		t.Errorf("the usage is %+v, want 40 of 80 bytes", u)
	}
}
