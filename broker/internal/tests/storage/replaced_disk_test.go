package storage_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/protocol"
)

// A broker with a new log directory gets its replicas there, whether the metadata names the old
// directory as its only one or as one of two.
func TestReplacedDisk(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	second := func(id int32) string { return filepath.Join(dir, "second"+strconv.Itoa(int(id))) }
	c, _ := testbed.StartClusterOf(t, 3, broker.ClusterConfig{Dir: dir, SetOf: func(id int32) []string {
		if id == 3 {
			return nil
		}
		return []string{"log.dirs=" + filepath.Join(dir, strconv.Itoa(int(id))) + "," + second(id), "metadata.log.dir=" + filepath.Join(dir, strconv.Itoa(int(id)))}
	}})
	x := testbed.NewClusterClient(t, c)
	for _, topic := range []string{"a", "b", "c", "d"} {
		x.Create(t, topic, 1, 2, 3)
		testbed.Eventually(t, "a record is taken", func() bool { return x.Produce(1, topic, "kept") == nil })
	}
	// Broker 2 loses one of two directories, and then the other, with the metadata. Broker 3 loses
	// its only one.
	for _, loss := range []struct {
		id   int32
		lost string
	}{{2, second(2)}, {2, filepath.Join(dir, "2")}, {3, filepath.Join(dir, "3")}} {
		id, lost := loss.id, loss.lost
		if err := c.Stop(id); err != nil {
			t.Fatal(err)
		}
		if err := os.RemoveAll(lost); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(context.Background(), testbed.Patience)
		defer cancel()
		if err := c.Restart(ctx, id); err != nil {
			t.Fatal(err)
		}
		for _, topic := range []string{"a", "b", "c", "d"} {
			var uuid protocol.UUID
			testbed.Eventually(t, "all replicas are in sync", func() bool {
				p, id := x.Partition(topic, 0)
				uuid = id
				return len(p.ISR) == 3 && len(p.OfflineReplicas) == 0
			})
			var values []string
			testbed.Await(t, fmt.Sprintf("broker %d does not have the record of %s", id, topic), func() string { return fmt.Sprint(values) }, func() bool {
				// a follower learns late that the others have it
				values, _ = x.Read(t, id, topic, uuid)
				return len(values) == 1
			})
		}
	}
}
