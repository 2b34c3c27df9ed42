package budget

import (
	"slices"
	"testing"
)

func TestLimitFiles(t *testing.T) {
	for groups, want := range map[string][]string{
		"": nil,
		"0::/\n": {"/sys/fs/cgroup/memory.max",
			"/sys/fs/cgroup/memory.high"},
		"0::/kubepods/pod1\n": {"/sys/fs/cgroup/kubepods/pod1/memory.max",
			"/sys/fs/cgroup/kubepods/pod1/memory.high", "/sys/fs/cgroup/kubepods/memory.max",
			"/sys/fs/cgroup/kubepods/memory.high",
			"/sys/fs/cgroup/memory.max",
			"/sys/fs/cgroup/memory.high"},
		"5:devices:/a\n4:memory:/docker/1\n": {"/sys/fs/cgroup/memory/docker/1/memory.limit_in_bytes",
			"/sys/fs/cgroup/memory/docker/memory.limit_in_bytes", "/sys/fs/cgroup/memory/memory.limit_in_bytes"},
	} {
		if got := limitFiles(groups); !slices.Equal(got, want) {
			t.Errorf("%q: %q, want %q", groups, got, want)
		}
	}
}
