package main

import (
	"strings"
	"testing"
)

// weir adopt is the former name of weir kafka-data remove. It works, but the help does not list it.
func TestKafkaDataRemoveNames(t *testing.T) {
	for _, name := range [][]string{{"kafka-data", "remove"}, {"adopt"}} {
		code, _, errs := output(nil, append(name, "--yes", "--set", "log.dirs="+t.TempDir())...)
		if code != 1 || !strings.Contains(errs, "has no data of a broker") {
			t.Errorf("%s: exit code %d: %s", name, code, errs)
		}
	}
	if _, help, _ := output(nil, "--help"); strings.Contains(help, "adopt") || !strings.Contains(help, "\n  kafka-data ") {
		t.Errorf("the help is %s", help)
	}
}
