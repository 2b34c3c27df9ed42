package node_test

import (
	"os"
	"path/filepath"
	"testing"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/internal/testkit/testwait"
)

// The storage tests drive the probes themselves. This package leaves that to the brokers.
func TestIdleDisksAreProbed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	testbed.StartClusterOf(t, 2, broker.ClusterConfig{Dir: dir, Set: []string{"disk.hang.timeout.ms=1000"}})
	for _, id := range []string{"1", "2", "1"} { // again and again
		testwait.Condition(t, "node "+id+" probes its disk", func() bool {
			return os.Remove(filepath.Join(dir, id, ".weir_probe")) == nil
		})
	}
}
