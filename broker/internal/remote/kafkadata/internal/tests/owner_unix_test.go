//go:build unix

package tests_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"weir/broker/internal/remote/kafkadata/kafkadatatest"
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

// A .lock with a second name may be any other file, so it keeps its owner and mode.
func TestLinkedLockStays(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	other, lock := filepath.Join(t.TempDir(), "other"), filepath.Join(dir, ".lock")
	must(t, errors.Join(os.WriteFile(other, nil, 0o600), os.RemoveAll(lock), os.Link(other, lock), os.Chmod(dir, 0o770)))
	start(t, dir)
	info, err := os.Stat(other)
	must(t, err)
	if info.Mode().Perm() != 0o600 {
		t.Errorf("the file has mode %v", info.Mode())
	}
}

// Root creates no log in the data of another user, whose broker could not write to it.
func TestRemoveAsRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files to another user")
	}
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	writeFile(t, filepath.Join(dir, "log-start-offset-checkpoint"), []byte("0\n1\norders-2 1 100000\n"))
	cfg, _ := configOf(t, dir, "log.cleaner.backoff.ms=1")
	b := startWith(t, cfg)
	for _, topic := range sampleTopics {
		awaitCopy(t, b, topic)
	}
	must(t, b.Close())
	must(t, os.Chown(filepath.Join(dir, "__cluster_metadata-9", "weir"), 1001, 1001))
	hasParts(t, fmt.Sprint(cfg.RemoveKafkaData(agree)), "as user 1001")
}
