package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
)

func TestBranchStatusErrors(t *testing.T) {
	t.Parallel()
	source, settings := securedSource(t)
	file := filepath.Join(t.TempDir(), "source.properties")
	if err := os.WriteFile(file, []byte(settings+`"wrong";`), 0o600); err != nil {
		t.Fatal(err)
	}
	b := brokertest.Start(t, brokertest.Set("branch.follow", source), brokertest.Set("branch.command.config", file))
	for flag, want := range map[string]string{
		"--json":     "authentication to the source cluster failed",
		"--topics=":  "--topics has an empty value",
		"--topics=[": "--topics: ",
	} {
		testwait.Condition(t, want, func() bool {
			code, _, errs := output(nil, "branch", "status", "-b", b.Addr(), flag)
			return code == 1 && strings.Contains(errs, want)
		})
	}
}
