package wal

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
	"weir/wal/vfs"
	"weir/wal/vfs/vfstest"
)

// Some tests start this binary again as a child process. An environment variable determines what
// the child does.
const childEnv = "WEIR_WAL_CHILD"

// systemFS is the file system for tests that count what a call costs.
var systemFS = vfs.OS

// children are the programs that a child process can be, by the value of childEnv. They get the
// arguments.
var children = map[string]func(args []string){"writer": func(args []string) { childWriter(args[0]) }}

func TestMain(m *testing.M) {
	if run := children[os.Getenv(childEnv)]; run != nil {
		run(os.Args[1:])
		return
	}
	os.Exit(vfstest.Main(m))
}

func child(what string, args ...string) *exec.Cmd {
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = append(os.Environ(), childEnv+"="+what)
	cmd.Stderr = os.Stderr
	return cmd
}

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "child:", err)
		os.Exit(1)
	}
}

// childWriter appends batches of all sizes until it is killed. It prints the log end offset after
// each append.
func childWriter(path string) {
	d, err := OpenDir(path, Options{ReserveBytes: -1})
	must(err)
	l, err := d.Log("t-0")
	must(err)
	must(l.Load())
	l.SetPolicy(Policy{SegmentBytes: 8 << 20})
	fmt.Println(l.End())
	rnd := rand.New(rand.NewPCG(uint64(l.End()), 3))
	for {
		b := testBatch(l.End(), 1, 100+rnd.IntN(2<<20), 1)
		must(l.Append(b, setOf(b)))
		fmt.Println(l.End())
	}
}

// TestSIGKILL checks that a killed writer loses no acknowledged append, and that the log can be
// opened although the last write may be incomplete.
func TestSIGKILL(t *testing.T) {
	path := t.TempDir()
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 4))
	kills := testenv.Rounds(2, 25)
	for range kills {
		cmd := child("writer", path)
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		r := bufio.NewReader(out)
		last := int64(-1)
		for n := 1 + rnd.IntN(30); ; n-- {
			line, err := r.ReadString('\n')
			if err == io.EOF {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			if last, err = strconv.ParseInt(strings.TrimSpace(line), 10, 64); err != nil {
				t.Fatal(err)
			}
			if n == 0 {
				cmd.Process.Kill()
			}
		}
		cmd.Wait()
		d := open(t, path, Options{})
		l := logOf(t, d, "t-0")
		if l.End() < last || l.End() > last+1 {
			t.Fatalf("log ends at %d after a kill, but appends up to %d were acknowledged", l.End(), last)
		}
		for from := int64(0); from < l.End(); from++ {
			b := read(t, l, from, l.End(), 1, true)
			if want := testBatch(from, 1, len(b), 1); !bytes.Equal(b, want) {
				t.Fatalf("wrong data at offset %d", from)
			}
		}
		if rnd.IntN(2) == 0 {
			crash(t, d)
		} else if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		if l.Size() > 100<<20 {
			os.RemoveAll(path + "/t-0")
			os.Remove(path + "/" + journalName)
		}
	}
}
