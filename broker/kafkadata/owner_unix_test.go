//go:build unix

package kafkadata_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"weir/broker/kafkadata/kafkadatatest"
)

// Whoever can write to Kafka's directory can write to what Weir creates in it. That holds while
// Weir runs, because it may be killed.
func TestKafkaUserKeepsAccess(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	must(t, os.Chmod(dir, 0o770))
	user := os.Geteuid()
	if user == 0 {
		user = 1001
		must(t, os.Chown(dir, user, user))
	}
	start(t, dir)
	for name, mode := range map[string]fs.FileMode{".lock": 0o660, "__cluster_metadata-9": 0o770} {
		info, err := os.Stat(filepath.Join(dir, name))
		must(t, err)
		if owner := int(info.Sys().(*syscall.Stat_t).Uid); owner != user || info.Mode().Perm() != mode {
			t.Errorf("%s has owner %d and mode %v, want %d and %v", name, owner, info.Mode().Perm(), user, mode)
		}
	}
}
