package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// brokertestName begins the names of the rows whose broker is compiled into their worker.
const brokertestName = "brokertest"

// testPackages are the test packages with their workers, which packages/main.go describes.
var testPackages = []struct {
	name, worker string
	command      []string
}{
	{"Python", "python", []string{"env", "PYTHONPATH=testing/python/src", "python3", "bench/packages/worker.py"}},
	{"Java", "java", []string{"java", "-cp", "bin/packages/java:bin/packages/java/*", "Worker"}},
	{"Node.js", "node", []string{"node", "bench/packages/worker.mjs"}},
	{"Rust", "rust", []string{"bin/packages/rust/debug/worker"}},
	{"weirtest", "go", []string{"bin/packages/go", "weirtest"}},
	{brokertestName, "go", []string{"bin/packages/go", "brokertest"}},
}

// packageRows returns a row for each package. step gets a new worker that has started a broker with the
// scene's fixtures.
func packageRows(name string, baseline probe, step func(*trial, *packageWorker) float64) (rows []comparison) {
	for _, p := range testPackages {
		run := func(t *trial) float64 { return step(t, t.startPackage(p.command)) }
		rows = append(rows, comparison{probe{p.name + ": " + name, run, p.worker}, baseline})
	}
	return rows
}

// packageWorker is a process that uses a test package.
type packageWorker struct {
	pid       int
	input     io.Writer
	output    *bufio.Scanner
	startTime float64 // of its broker
}

func (t *trial) startPackage(args []string) *packageWorker {
	cmd := exec.CommandContext(t.ctx, args[0], args[1:]...)
	cmd.Env = append(os.Environ(), "WEIR_BINARY="+t.binary, "TMPDIR="+t.tempDir())
	cmd.Stderr, cmd.SysProcAttr, cmd.WaitDelay = os.Stderr, diesWithParent, time.Second
	input, output := must(cmd.StdinPipe()), must(cmd.StdoutPipe())
	check(cmd.Start())
	t.cleanUpOrWarn(cmd.Wait)
	t.cleanUpOrWarn(input.Close)
	w := &packageWorker{pid: cmd.Process.Pid, input: input, output: bufio.NewScanner(output)}
	w.do("ping", 0) // the start of the language's runtime does not count
	w.startTime = w.do("start "+t.fixtures(), 0)
	return w
}

// do returns the CPU time that the worker and its broker need for a command, which must print want.
func (w *packageWorker) do(command string, want int) float64 {
	before := w.cpu()
	must(fmt.Fprintln(w.input, command))
	if !w.output.Scan() || w.output.Text() != strconv.Itoa(want) {
		check(fmt.Errorf("the worker printed %q for %q instead of %d", w.output.Text(), command, want))
	}
	return w.cpu() - before
}

// cpu returns the CPU time of the worker and its running children.
func (w *packageWorker) cpu() float64 {
	used := must(processorTime(w.pid))
	for _, path := range must(filepath.Glob("/proc/[0-9]*/status")) {
		if strings.Contains(read(path), fmt.Sprintf("\nPPid:\t%d\n", w.pid)) {
			used += must(processorTime(must(strconv.Atoi(filepath.Base(filepath.Dir(path))))))
		}
	}
	return used.Seconds()
}
