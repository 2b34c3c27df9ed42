package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"
)

// limits are what a process may use. Zero means no limit.
type limits struct{ mib, files int }

// The values that every load under limits reports.
const (
	peakRSS     = "peak RSS MiB"
	oomKills    = "OOM kills"
	exits       = "exits"
	inContainer = "limited by a cgroup" // 1, or 0 for GOMEMLIMIT
	errorCount  = "errors"
)

var hasDocker = sync.OnceValue(func() bool { return exec.Command("docker", "version").Run() == nil })

func (l limits) needContainer() bool { return l.mib > 0 && hasDocker() }

// container is the name of the broker's container and of its image.
func (b *broker) container() string { return fmt.Sprintf("weir-bench-%d-%d", os.Getpid(), b.port) }

// applyLimits replaces the command by one that runs within the broker's limits.
func (b *broker) applyLimits() error {
	l, args := b.limits, b.cmd.Args
	if !l.needContainer() {
		if l.files > 0 {
			script := fmt.Sprintf(`ulimit -n %d && exec "$@"`, l.files)
			b.cmd = exec.Command("sh", append([]string{"-c", script, "sh"}, args...)...)
		}
		if l.mib > 0 { // what Weir chooses in a container of that size
			b.cmd.Env = append(os.Environ(), fmt.Sprintf("GOMEMLIMIT=%dMiB", l.mib*8/10))
		}
		return nil
	}
	program := filepath.Base(args[0])
	if out, err := exec.Command("sh", "-c", `tar -chC "$1" "$2" | docker import - "$3"`, "sh",
		filepath.Dir(args[0]), program, b.container()).CombinedOutput(); err != nil {
		return fmt.Errorf("docker import: %w\n%s", err, out)
	}
	memory := fmt.Sprintf("%dm", l.mib)
	b.cmd = exec.Command("docker", "run", "--name", b.container(), "--network", "host",
		"--memory", memory, "--memory-swap", memory, "--user", strconv.Itoa(os.Getuid()), "-v", b.dir+":"+b.dir)
	if l.files > 0 {
		b.cmd.Args = append(b.cmd.Args, "--ulimit", fmt.Sprintf("nofile=%d", l.files))
	}
	b.cmd.Args = append(append(b.cmd.Args, b.container(), "/"+program), args[1:]...)
	return nil
}

func (b *broker) inspect(field string) string {
	return strings.TrimSpace(command("docker", "inspect", "--type", "container", "-f", "{{"+field+"}}", b.container()))
}

// runLimited restarts b within limits, and returns the figures of a load. It is a result, not an
// error, if the process dies or clients fail.
func (b *broker) runLimited(l limits, load func(*tally) result) (_ result, err error) {
	if err := b.stop(true); err != nil {
		return nil, err
	}
	if b.limits = l; l.needContainer() {
		defer command("docker", "rmi", b.container())
		defer command("docker", "rm", "-f", b.container())
	}
	if err := b.start(); err != nil {
		return nil, err
	}
	if err := awaitReady(b, "", 0); err != nil {
		return nil, err
	}
	r := result{oomKills: 0, exits: 0, inContainer: 0}
	if l.needContainer() {
		r[inContainer] = 1
		if b.pid, err = strconv.Atoi(b.inspect(".State.Pid")); err != nil {
			return nil, fmt.Errorf("cannot find the container's process: %w", err)
		}
	}
	before, err := b.cpu()
	if err != nil {
		return nil, err
	}
	var t tally
	var own result
	done := make(chan result)
	go func() { done <- load(&t) }()
	for running := true; running; { // polled, because the figures vanish with the process
		select {
		case own = <-done:
			running = false
		case <-time.After(50 * time.Millisecond):
		}
		if peak, err := b.memory("VmHWM:"); err == nil {
			r[peakRSS] = max(r[peakRSS], peak)
		}
		if now, err := b.cpu(); err == nil {
			r["CPU s"] = now - before
		}
	}
	if n := t.bytes.Load(); n > 0 {
		r["CPU s/GiB"] = r["CPU s"] / (float64(n) / gib)
	}
	if r[errorCount] = float64(t.errors.Load()); r[errorCount] > 0 {
		time.Sleep(2 * time.Second) // clients notice the end of a container before Docker does
	}
	if err := b.checkRunning(); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		r[exits] = 1
		if l.needContainer() && (b.inspect(".State.OOMKilled") == "true" || b.inspect(".State.ExitCode") == "137") {
			r[oomKills] = 1
		}
	}
	return r.with(own, ""), nil
}
