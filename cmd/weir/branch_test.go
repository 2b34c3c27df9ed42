package main

import (
	"strings"
	"testing"
)

// Each flag of weir branch sets a setting, and mistakes are reported before the broker starts.
func TestBranchMistakes(t *testing.T) {
	for _, c := range []struct {
		args []string
		want string
	}{
		{nil, "accepts 1 arg(s), received 0"},
		{[]string{"staging"}, "branch=staging: must be a list of host:port"},
		{[]string{"staging:9092", "--topics", "orders["}, "branch.topics=orders[: must be a regular expression"},
		{[]string{"staging:9092", "--at", "noon"}, "branch.at=noon: must be a time"},
		{[]string{"staging:9092", "--join", "b:9092"}, "a branch is a single broker"},
		{[]string{"127.0.0.1:1", "--set", "log.dirs=" + t.TempDir(), "--set", "listeners=PLAINTEXT://127.0.0.1:0",
			"--set", "http.listeners=", "--command-config", "no.such.file"}, "branch.command.config: open no.such.file"},
	} {
		code, _, errs := output(nil, append([]string{"branch"}, c.args...)...)
		if code != 1 || !strings.Contains(errs, c.want) {
			t.Errorf("weir branch %q: exit %d, %q, want %q", c.args, code, errs, c.want)
		}
	}
}
