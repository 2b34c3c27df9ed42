package replica

import (
	"testing"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
)

// New logs avoid cordoned directories, and so do moves. Logs that are there stay.
func TestCordonedDirs(t *testing.T) {
	inMovers(t, 2, func(x *movers) {
		cordon := func(dirs string) {
			x.change(&controller.ConfigRecord{ResourceType: controller.BrokerConfig, ResourceName: "1", Name: "cordoned.log.dirs", Value: &dirs})
		}
		create := func(name string) partition.ID {
			id := partition.ID{Topic: x.topic(name, []int32{1}, -1)}
			x.ok(id, 1)
			return id
		}
		create("a")
		cordon("/./d1/")
		b := create("b")
		x.wantLogs("[0:a-0 0:b-0]")
		if dirs := x.m.Dirs(false); dirs[0].Cordoned || !dirs[1].Cordoned {
			t.Errorf("want only /d1 cordoned: %+v", dirs)
		}
		wantCode(t, "move to a cordoned directory", x.m.MoveLog(b, "/d1"), protocol.InvalidReplicaAssignment)
		cordon("/d0")
		x.ok(b, 1)
		create("c")
		create("d")
		create("e")
		x.wantLogs("[0:a-0 0:b-0 1:c-0 1:d-0 1:e-0]")
		cordon("*") // then a log that has to be somewhere goes where there are the fewest
		create("f")
		x.wantLogs("[0:a-0 0:b-0 0:f-0 1:c-0 1:d-0 1:e-0]")
	})
}
