package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/broker/brokertest"
)

// weir adopt is the former name of weir kafka-data remove. It works, but the help does not list it.
func TestKafkaDataRemoveNames(t *testing.T) {
	for _, name := range [][]string{{"kafka-data", "remove"}, {"adopt"}} {
		code, _, errs := output(nil, append(name, "--yes", "--set", "log.dirs="+t.TempDir())...)
		if code != 1 || !strings.Contains(errs, "contains no broker data") {
			t.Errorf("%s: exit code %d: %s", name, code, errs)
		}
	}
	if _, help, _ := output(nil, "--help"); strings.Contains(help, "adopt") || !strings.Contains(help, " kafka-data ") {
		t.Errorf("the help is %s", help)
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
