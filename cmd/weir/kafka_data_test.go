package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/broker/brokertest"
)

func TestKafkaDataRemoveNeedsData(t *testing.T) {
	code, _, errs := output(nil, "kafka-data", "remove", "--yes", "--set", "log.dirs="+t.TempDir())
	if code != 1 || !strings.Contains(errs, "contains no broker data") {
		t.Errorf("exit code %d: %s", code, errs)
	}
}

// --dry-run removes nothing, even with --yes.
func TestKafkaDataRemoveDryRun(t *testing.T) {
	dir := t.TempDir()
	owner := filepath.Join(dir, "meta.properties")
	err := errors.Join(os.WriteFile(owner, []byte("version=0\nbroker.id=1\n"), 0o644),
		os.Mkdir(filepath.Join(dir, "t-0"), 0o755),
		os.WriteFile(filepath.Join(dir, "t-0", "00000000000000000000.log"), nil, 0o644))
	if err != nil {
		t.Fatal(err)
	}
	if err := brokertest.Start(t, brokertest.Set("log.dirs", dir)).Close(); err != nil {
		t.Fatal(err)
	}
	code, out, errs := output(nil, "kafka-data", "remove", "--dry-run", "--yes", "--set", "log.dirs="+dir)
	if _, err := os.Stat(owner); code != 0 || err != nil || !strings.HasPrefix(out, "would remove") {
		t.Errorf("exit code %d, %v: %s%s", code, err, out, errs)
	}
}
