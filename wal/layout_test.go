package wal

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"runtime/debug"
	"strings"
	"testing"
)

// TestLayoutIsKnown checks that tests use the fast path, and that go.mod selects the version with
// which programs use it.
func TestLayoutIsKnown(t *testing.T) {
	if !canLendBuffers() {
		t.Fatalf("unexpected tidwall/wal, its buffers cannot be used: %v", errLibrary)
	}
	mod, err := os.ReadFile("../go.mod")
	noError(t, err)
	if !strings.Contains(strings.Join(strings.Fields(string(mod)), " "), libraryModule+" "+libraryVersion+" ") {
		t.Errorf("go.mod does not require %s %s", libraryModule, libraryVersion)
	}
}

//nolint:unused // only the layout counts
func TestOtherLayoutIsRejected(t *testing.T) {
	type pair[T any] struct {
		entries []T
		datas   []byte
	}
	type same struct {
		index uint64
		size  int
	}
	type added struct {
		index uint64
		size  int
		more  struct{}
	}
	type renamed struct {
		index uint64
		count int
	}
	type retyped struct {
		index int64
		size  int
	}
	type swapped struct {
		size  int
		index uint64
	}
	want := reflect.TypeFor[batchFields]()
	noError(t, compareLayout(reflect.TypeOf(pair[same]{}), want))
	for _, other := range []any{
		pair[added]{}, pair[renamed]{}, pair[retyped]{}, pair[swapped]{}, pair[*same]{}, pair[int]{},
		pair[struct{ index uint64 }]{}, 0,
	} {
		if compareLayout(reflect.TypeOf(other), want) == nil {
			t.Errorf("%T was accepted", other)
		}
	}
}

func TestLibraryVersion(t *testing.T) {
	known := debug.Module{Path: libraryModule, Version: libraryVersion}
	newer, replaced, other := known, known, known
	newer.Version, replaced.Replace, other.Path = "v1.99.0", &known, "example.com/other"
	for _, c := range []struct {
		name, path string
		deps       []*debug.Module
		ok         bool
	}{
		{"known", "app", []*debug.Module{&other, &known}, true},
		{"newer", "app", []*debug.Module{&newer}, false},
		{"replaced", "app", []*debug.Module{&replaced}, false},
		{"not listed", "app", []*debug.Module{&other}, false},
		{"no dependencies", "app", nil, false},
		{"test without dependencies", "app.test", nil, true},
		{"test with a newer version", "app.test", []*debug.Module{&newer}, false},
	} {
		err := checkLibraryVersion(&debug.BuildInfo{Path: c.path, Deps: c.deps}, true)
		if (err == nil) != c.ok {
			t.Errorf("%s: got %v", c.name, err)
		}
	}
	if checkLibraryVersion(nil, false) == nil {
		t.Error("a binary without build information was accepted")
	}
}

// TestFallback builds a program as releases are built. With go.mod's tidwall/wal it must use the
// fast path. With a library whose writes need a new field that Open sets, it must use the public
// API. Both must write the same log.
func TestFallback(t *testing.T) {
	long(t)
	tmp := t.TempDir()
	goCommand := func(args ...string) string {
		t.Helper()
		var stderr bytes.Buffer
		cmd := exec.Command("go", args...)
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOPROXY=off", "GOWORK=off")
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("go %v: %v\n%s", args, err, &stderr)
		}
		return strings.TrimSpace(string(out))
	}
	library := copyTree(t, goCommand("list", "-m", "-f", "{{.Dir}}", libraryModule))
	for after, line := range map[string]string{
		"// segment entries cache\n":                   "writes *int\n",
		"l := &Log{path: path, opts: *opts}\n":         "l.writes = new(int)\n",
		"func (l *Log) writeBatch(b *Batch) error {\n": "*l.writes++\n",
	} {
		editFile(t, filepath.Join(library, "wal.go"), func(b []byte) []byte {
			if !bytes.Contains(b, []byte(after)) {
				t.Fatalf("tidwall/wal does not contain %q", after)
			}
			return bytes.Replace(b, []byte(after), []byte(after+line), 1)
		})
	}
	for _, name := range []string{"go.mod", "go.sum"} {
		b, err := os.ReadFile("../" + name)
		noError(t, err)
		noError(t, os.WriteFile(filepath.Join(tmp, name), b, 0o644))
	}
	modfile := filepath.Join(tmp, "go.mod")
	program, path := filepath.Join(tmp, "appender.exe"), filepath.Join(tmp, "logs")
	var want []byte
	appendWithProgram := func(offset int64) (log string) {
		t.Helper()
		goCommand("build", "-modfile", modfile, "-buildvcs=false", "-trimpath", "-ldflags", "-s -w",
			"-o", program, "./testdata/appender")
		batch := testBatch(offset, 1, 100, 0)
		cmd := exec.Command(program, path)
		cmd.Stdin = bytes.NewReader(batch)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("append at offset %d: %v\n%s", offset, err, out)
		}
		want = append(want, batch...)
		return string(out)
	}

	if log := appendWithProgram(0); log != "" {
		t.Errorf("the unmodified library causes a warning: %s", log)
	}
	goCommand("mod", "edit", "-replace", libraryModule+"="+library, modfile)
	log := appendWithProgram(1)
	for _, reason := range []string{"wal.Log has 12 fields, not 11", "the module is replaced"} {
		if !strings.Contains(log, reason) {
			t.Errorf("the warning does not say %q: %s", reason, log)
		}
	}
	if got := libraryReads(t, path); !bytes.Equal(got, want) {
		t.Errorf("tidwall/wal reads %x, want %x", got, want)
	}
	if got := readAllOf(t, logOf(t, open(t, path, Options{}), "t-0"), 1<<20); !bytes.Equal(got, want) {
		t.Errorf("read %x, want %x", got, want)
	}
}
