//go:build unix

package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// On macOS, a program that was started through a link learns the path of the link as its own. A
// hard link has the same effect on all systems. The broker must start nevertheless: here it ends at
// once, because of a wrong setting.
func TestServerStartsThroughLink(t *testing.T) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp(filepath.Dir(program), "links") // hard links need the same file system
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	link := filepath.Join(dir, "kafka-server-start")
	file := filepath.Join(dir, "server.properties")
	log := filepath.Join(dir, "kafkaServer.out")
	if err := os.Link(program, link); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte("num.partitions=0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	want := "weir: num.partitions=0: must be an integer of at least 1 (set by " + file + ")\n"
	if out, err := exec.Command(link, file).CombinedOutput(); string(out) != want || err == nil {
		t.Errorf("prints %q, error %v; want %q", out, err, want)
	}

	// The log is a pipe, whose end shows that the background process has ended.
	if err := unix.Mkfifo(log, 0o600); err != nil {
		t.Fatal(err)
	}
	fd, err := unix.Open(log, unix.O_RDONLY|unix.O_NONBLOCK, 0) // does not wait for a writer
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.SetNonblock(fd, false); err != nil {
		t.Fatal(err)
	}
	written := os.NewFile(uintptr(fd), log)
	defer written.Close()
	c := exec.Command(link, "-daemon", file)
	c.Env = append(os.Environ(), "LOG_DIR="+dir)
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("-daemon: %v\n%s", err, out)
	}
	if out, err := io.ReadAll(written); string(out) != want || err != nil {
		t.Errorf("-daemon: the log is %q, error %v; want %q", out, err, want)
	}
}
