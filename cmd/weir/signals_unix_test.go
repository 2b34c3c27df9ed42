//go:build unix

package main

import (
	"bufio"
	"os"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// Serf detects a process that was suspended, and the controller fences its broker. The broker comes
// back when the process continues.
func TestStandstill(t *testing.T) {
	t.Parallel()
	nodes := joined(t)
	if err := nodes[2].cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	t.Logf("a process that was stopped is fenced after %v", nodes[0].awaitBrokers(2))
	if err := nodes[2].cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	t.Logf("it is back after %v", nodes[0].awaitBrokers(3))
}

// A second signal ends the process at once. Here the log of the first signal blocks, so that the
// orderly shutdown never ends.
func TestSecondSignal(t *testing.T) {
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer read.Close()
	defer write.Close()
	c := command(t, "broker", "--set", "listeners=PLAINTEXT://127.0.0.1:0", "--set", "log.dirs="+t.TempDir())
	c.Stderr = write
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	fill(t, int(write.Fd()))
	// Two signals of the same kind can be merged into one.
	for _, signal := range []os.Signal{syscall.SIGTERM, os.Interrupt} {
		if err := c.Process.Signal(signal); err != nil {
			t.Fatal(err)
		}
	}
	_ = c.Wait() // the exit code is checked next
	if code := c.ProcessState.ExitCode(); code != 128+int(syscall.SIGTERM) && code != 128+int(syscall.SIGINT) {
		t.Errorf("exit %d", code)
	}
}

// fill fills the buffer of a pipe.
func fill(t *testing.T, fd int) {
	flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.SetNonblock(fd, true); err != nil {
		t.Fatal(err)
	}
	for n := 4096; n > 0; {
		if _, err := syscall.Write(fd, make([]byte, n)); err != nil {
			n /= 2
		}
	}
	if err := syscall.SetNonblock(fd, flags&unix.O_NONBLOCK != 0); err != nil {
		t.Fatal(err)
	}
}
