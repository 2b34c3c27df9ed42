package budget

import (
	"os"
	"path/filepath"
	"testing"
)

func TestReadCharges(t *testing.T) {
	for stat, want := range map[string]Charges{
		"cache 900\nrss 1\nshmem 2\ntotal_cache 9000\ntotal_rss 10\ntotal_shmem 20\n": {Limit: 99, Anonymous: 10, Tmpfs: 20},
		"anon 10\nfile 9000\nkernel 507\nkernel_stack 1\npagetables 2\nsock 30\nshmem 20\nanon_thp 5\n" +
			"slab_reclaimable 500\nslab_unreclaimable 4\n": {Limit: 99, Anonymous: 10, Tmpfs: 20, Kernel: 37},
	} {
		g := Cgroup{Limits{Memory: 99}, t.TempDir()}
		if _, ok := g.ReadCharges(); ok {
			t.Error("the charges are known without memory.stat")
		}
		if err := os.WriteFile(filepath.Join(g.Dir, "memory.stat"), []byte(stat), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, ok := g.ReadCharges(); got != want || !ok {
			t.Errorf("%q: %+v, want %+v", stat, got, want)
		}
		g.Memory = 0
		if _, ok := g.ReadCharges(); ok {
			t.Error("a cgroup without a limit has charges")
		}
	}
}

func TestTmpfsSpace(t *testing.T) {
	for name, c := range map[string]struct{ limit, anonymous, tmpfs, want int64 }{ // in MiB
		"empty":                  {128, 10, 0, 52},
		"garbage changes little": {128, 55, 20, 32},
		"full":                   {128, 10, 60, 0},
		"large heap":             {128, 100, 0, 12},
		"small limit":            {64, 10, 0, 20},
		"large limit":            {8192, 100, 0, 7168},
		"beside a large program": {2048, 1300, 0, 543},
	} {
		charges := Charges{Limit: c.limit << 20, Anonymous: c.anonymous << 20, Tmpfs: c.tmpfs << 20}
		if got := charges.TmpfsSpace() >> 20; got != c.want {
			t.Errorf("%s: %d MiB, want %d", name, got, c.want)
		}
	}
}
