package tier

import (
	"testing"

	"weir/broker/internal/remote/tier/object"
	"weir/broker/internal/replication/replica"
	"weir/config"
)

// Retention applies only to topics whose cleanup.policy includes delete.
func TestRetentionNeedsDeletePolicy(t *testing.T) {
	objects := make([]object.Object, 3)
	for i := range objects {
		objects[i].NewestMs = int64(i) * 1000
	}
	for deletes, want := range map[bool]int{true: 2, false: 0} {
		c := &replica.Copyable{Config: &config.Topic{CleanupDelete: deletes, RetentionMs: 500, RetentionBytes: -1}}
		if got := new(Store).expiredObjects(objects, c, 2500); got != want {
			t.Errorf("delete=%v: %d objects have expired, want %d", deletes, got, want)
		}
	}
}

// The objects of a replica that lost its records stay for the retention time, or for a week if that
// is unlimited.
func TestForeignObjectsStay(t *testing.T) {
	s := &Store{cfg: Config{Options: new(Options), ClusterID: func() string { return "c" }}}
	for retention, keep := range map[int64]int64{-1: keepForeign.Milliseconds(), 0: 0, 5000: 5000} {
		c := &replica.Copyable{Config: &config.Topic{CleanupDelete: true, RetentionMs: retention}}
		p := &part{s: s, chores: chores{foreign: make([]object.Object, 1)}}
		if p.expireForeign(c, keep); len(p.foreign) != 1 || len(p.spare) != 0 {
			t.Errorf("retention.ms=%d: the object is deleted after %d ms", retention, keep)
		}
		if p.expireForeign(c, keep+1); len(p.foreign) != 0 || len(p.spare) != 1 {
			t.Errorf("retention.ms=%d: the object is kept after %d ms", retention, keep+1)
		}
	}
}
