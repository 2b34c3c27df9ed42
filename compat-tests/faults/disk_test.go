package faults

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

const diskMB = 256 // size of each broker's disk

// mount gives the broker a small disk that the test can fill. If possible, the disk is a file,
// which has only what the kernel has written to the disk. So a copy of it is what a power failure
// leaves.
func (b *node) mount() {
	b.t.Helper()
	if err := os.MkdirAll(b.dir, 0o755); err != nil {
		b.t.Fatal(err)
	}
	if os.Geteuid() != 0 {
		return
	}
	b.t.Cleanup(func() {
		if err := b.network.run("umount -l " + b.dir); err != nil {
			b.t.Error(err)
		}
	})
	if err := b.mountImage(); err != nil {
		b.t.Logf("the test cuts no power: %v", err)
		b.image = ""
		b.network.must(fmt.Sprintf("mount -t tmpfs -o size=%dm faults %s", diskMB, b.dir))
	}
	b.mounted = true
}

// mountImage creates an ext4 file system in a file in memory, and mounts it.
func (b *node) mountImage() error {
	memory := b.dir + ".disk"
	if err := os.Mkdir(memory, 0o755); err != nil {
		return err
	}
	// The image from before a power failure stays mounted in the other brokers' mount namespaces
	// until they restart, so there must be space for several.
	if err := b.network.run(fmt.Sprintf("mount -t tmpfs -o size=%dm faults %s", 8*diskMB, memory)); err != nil {
		return err
	}
	b.t.Cleanup(func() {
		if err := b.network.run("umount -l " + memory); err != nil {
			b.t.Error(err)
		}
	})
	b.image = filepath.Join(memory, "image")
	for _, command := range []string{
		fmt.Sprintf("truncate -s %dM %s", diskMB, b.image),
		"mkfs.ext4 -q -m 0 -E lazy_itable_init=0,lazy_journal_init=0 " + b.image,
		"mount -o loop " + b.image + " " + b.dir,
	} {
		if err := b.network.run(command); err != nil {
			return err
		}
	}
	return nil
}

// losePower ends the broker, and discards all data that the kernel has not written to its disk.
func (b *node) losePower() {
	b.t.Helper()
	b.signal(syscall.SIGSTOP)
	left := b.image + ".left"
	// The kernel writes in the background. A copy that mixes two states is of no use.
	for try := 0; ; try++ {
		b.network.must("cp --sparse=always " + b.image + " " + left)
		if exec.Command("cmp", "-s", b.image, left).Run() == nil {
			break
		}
		if try == 20 {
			b.t.Fatalf("the disk of broker %d never rests", b.id)
		}
	}
	b.kill()
	// The kernel closes the files of a killed process after a moment.
	for limit := time.Now().Add(startWithin); ; time.Sleep(50 * time.Millisecond) {
		err := b.network.run("umount " + b.dir)
		if err == nil {
			break
		}
		if time.Now().After(limit) {
			b.t.Fatal(err)
		}
	}
	if err := os.Rename(left, b.image); err != nil {
		b.t.Fatal(err)
	}
	b.network.must("mount -o loop " + b.image + " " + b.dir)
}

// hang makes all writes to the broker's disk wait, until the returned function is called. A shell
// thaws the disk when its input ends, so that it also does if the test's process dies.
func (b *node) hang() (thaw func()) {
	b.t.Helper()
	cmd := exec.Command("sh", "-c", `mountpoint -q "$0" && fsfreeze -f "$0" || exit 1
		trap '' PIPE; echo frozen; read -r _; fsfreeze -u "$0"`, b.dir)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Setpgid: true}
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		b.t.Fatal(err)
	}
	thaw = func() {
		if err := errors.Join(in.Close(), cmd.Wait()); err != nil {
			b.t.Errorf("freeze and thaw the disk of broker %d: %v", b.id, err)
		}
	}
	if _, err := out.Read(make([]byte, 1)); err != nil {
		thaw()
		b.t.FailNow()
	}
	return thaw
}

// fill fills the broker's disk. The returned function frees the space durably, because a power
// failure would otherwise fill the disk again.
func (b *node) fill() (free func()) {
	b.t.Helper()
	name := filepath.Join(b.dir, "filler")
	file, err := os.Create(name)
	if err != nil {
		b.t.Fatal(err)
	}
	defer file.Close()
	for chunk := make([]byte, 1<<20); ; {
		n, err := file.Write(chunk)
		if err != nil && len(chunk) == 4096 {
			break
		}
		if n < len(chunk) {
			chunk = chunk[:4096]
		}
	}
	return func() {
		if err := errors.Join(os.Remove(name), syncDir(b.dir)); err != nil {
			b.t.Error(err)
		}
	}
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	return dir.Sync()
}
