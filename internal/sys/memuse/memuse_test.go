package memuse

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/sys/budget"
	"weir/internal/sys/buffer"
)

const mib = 1 << 20

var container = budget.Limits{Memory: 100 * mib, Source: "the test"}

func TestHoldersOfHeap(t *testing.T) {
	var kept [][]byte
	for range 1000 { // many small objects have fewer samples than a large one
		kept = append(kept, buffer.Get(32<<10).B)
	}
	kept = append(kept, make([]byte, 8*mib))
	runtime.GC()
	use, _ := readRuntime()
	holders, sum := use.Holders(), int64(0)
	for _, h := range holders {
		sum += h.Bytes
	}
	if holders[0].Name != "requests" || holders[1].Name != other || holders[2].Bytes > 4*mib || sum != use.Total() {
		t.Errorf("the holders of %d bytes are %v", use.Total(), holders)
	}
	runtime.KeepAlive(kept)
}

var garbage []byte

func TestGarbageIsNoUse(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	for range 3 { // pools keep their buffers for two collections
		runtime.GC()
	}
	before, _ := readRuntime()
	for range 64 {
		garbage = make([]byte, mib)
	}
	use, resident := readRuntime()
	use = use.inCgroup(container, budget.Charges{Anonymous: resident}, resident)
	if grown := use.Total() - before.Total(); grown > 8*mib {
		t.Errorf("garbage has added %d bytes", grown)
	}
}

func TestCloserLimitApplies(t *testing.T) {
	own := Use{Limits: budget.Limits{Memory: 50 * mib, Source: "GOMEMLIMIT"}, heap: 25 * mib}
	if got := own.inCgroup(container, budget.Charges{Anonymous: 45 * mib, Tmpfs: 5 * mib}, 45*mib); got != own {
		t.Errorf("in an empty cgroup: %+v", got)
	}
	got := own.inCgroup(container, budget.Charges{Anonymous: 75 * mib, Tmpfs: 5 * mib, Kernel: mib}, 45*mib)
	if got.Limits != container || got.Total() != 61*mib || got.Holders()[0].Name != otherProcesses {
		t.Errorf("in a full cgroup: %+v", got)
	}
}

func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged bytes.Buffer
		uses := make(chan Use)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go watch(ctx, slog.New(slog.NewTextHandler(&logged, nil)), func() Use { return <-uses })
		for i, step := range []struct{ mib, checks, warnings int }{
			{70, 100, 0}, {73, 100, 1}, {60, 5, 0}, {75, 1, 0}, {82, 100, 1}, {60, calmChecks, 0}, {73, 1, 1},
		} {
			logged.Reset()
			for range step.checks {
				uses <- Use{Limits: container, tmpfs: int64(step.mib) * mib}
			}
			synctest.Wait()
			if n := strings.Count(logged.String(), "largest_holder=tmpfs"); n != step.warnings {
				t.Errorf("step %d: %d warnings, want %d:\n%s", i, n, step.warnings, &logged)
			}
		}
	})
}

// A use that grows by a quarter of the limit in a second is reported below the limit. A constant one
// wakes the process seldom.
func TestWatchFollowsGrowth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged bytes.Buffer
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began, checks := time.Now(), 0
		watch(ctx, slog.New(slog.NewTextHandler(&logged, nil)), func() Use {
			checks++
			return Use{Limits: container, tmpfs: min(time.Since(began).Milliseconds()/40, 100) * mib}
		})
		if first, _, _ := strings.Cut(logged.String(), "\n"); !strings.Contains(first, "used_mib=75") || checks > 45 {
			t.Errorf("after %d checks:\n%s", checks, &logged)
		}
	})
}

// After a renaming, a holder's memory would silently count for another.
func TestFunctionsOfHoldersExist(t *testing.T) {
	for _, k := range kinds {
		for _, prefix := range k.functions {
			name, isOwn := strings.CutPrefix(prefix, "weir/")
			dir, function, _ := strings.Cut(name, ".")
			declaration := "func " + function
			if receiver, ok := strings.CutPrefix(function, "(*"); ok {
				declaration = "type " + strings.TrimSuffix(receiver, ")")
			}
			files, _ := filepath.Glob(filepath.Join("..", "..", "..", dir, "*.go"))
			if isOwn && !slices.ContainsFunc(files, func(file string) bool {
				text, _ := os.ReadFile(file)
				return function == "" || bytes.Contains(text, []byte(declaration))
			}) {
				t.Errorf("holder %s: nothing begins with %s", k.name, prefix)
			}
		}
	}
}
