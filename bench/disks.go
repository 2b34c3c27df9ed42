package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"
)

const (
	diskMiB = 256
	// diskReturnsAfter ends a fault from which the cluster has not recovered by itself.
	diskReturnsAfter = time.Minute

	gapFigure = "longest gap between acks ms"
)

// diskFault is a way in which the disk of a partition's leader fails.
type diskFault struct {
	work       string
	controller bool // the leader is also the active controller
	// begin begins the fault on the file system at dir, and returns the function that ends it.
	begin func(dir string) (end func() error, err error)
}

var diskFaults = []diskFault{
	{"full disk of a leader", false, fillDisk},
	{"full disk of a leader that is the controller", true, fillDisk},
	{"hung disk of a leader", false, freezeDisk},
	{"hung disk of a leader that is the controller", true, freezeDisk},
}

func diskFigures() (all []figure) {
	for _, f := range diskFaults {
		all = append(all, figure{work: f.work, name: gapFigure, quantile: 0.5, limit: 15_000})
	}
	return append(all, repairFigure, scrubFigure)
}

// disks measures how long a partition is unavailable when its leader's disk is full or hung. Kafka
// has one run of each, which can take it more than a minute.
func (s *suite) disks() error {
	if os.Geteuid() != 0 {
		return fmt.Errorf("%w: only root can mount the brokers' disks", errSkipped)
	}
	for _, name := range s.names {
		if err := s.failDisks(name); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func (s *suite) failDisks(name string) error {
	c, err := newClusterOn(name, s.dir, (*broker).mountDisk)
	if c != nil {
		defer s.discard(c)
	}
	if err == nil {
		err = c.startAndWait()
	}
	if err != nil {
		return err
	}
	runs := s.count(3)
	if name == "kafka" {
		runs = 1
	}
	for i, fault := range diskFaults {
		f := failure{controller: fault.controller, inject: fault.measure}
		for run := range runs {
			r, err := f.runOnce(c, fmt.Sprintf("disk-%d-%d", i, run))
			if err != nil {
				return fmt.Errorf("%s: %w", fault.work, err)
			}
			s.addResult(fault.work, name, r)
		}
	}
	return nil
}

// measure causes the fault while a client produces. The measurement lasts until the partition has
// another leader or the disk has returned, so it cannot end before the fault has had its effect.
// Then it restarts the leader, because Kafka stops when its only disk is full.
func (f diskFault) measure(c *cluster, topic string, leader *broker) (result, error) {
	var failed error
	endFault := func() error { return nil }
	gap, err := longestGap(c, topic, func() {
		end, err := f.begin(leader.dataDir())
		if err != nil {
			failed = err
			return
		}
		endFault = sync.OnceValue(end)
		began := time.Now()
		time.AfterFunc(diskReturnsAfter, func() { _ = endFault() }) // the other call has the error
		failed = poll(c.otherThan(leader), func(w *wire) (bool, error) {
			time.Sleep(100 * time.Millisecond) // polling must not take the brokers' CPU time
			moved, err := c.hasOtherLeader(w, topic, leader)
			return moved || time.Since(began) > diskReturnsAfter, err
		})
	})
	if err := errors.Join(err, failed, endFault()); err != nil {
		return nil, err
	}
	if err := leader.stop(false); err != nil {
		return nil, err
	}
	return result{gapFigure: gap}, leader.start()
}

func (b *broker) dataDir() string { return filepath.Join(b.dir, "data") }

// mountDisk gives the broker's data a small file system, which remove unmounts.
func (b *broker) mountDisk() error {
	image := filepath.Join(b.dir, "disk")
	for _, args := range [][]string{
		{"mkdir", b.dataDir()},
		{"truncate", "-s", fmt.Sprint(diskMiB, "M"), image},
		{"mkfs.ext4", "-q", "-m", "0", "-E", "lazy_itable_init=0,lazy_journal_init=0", image},
		{"mount", "-o", "loop", image, b.dataDir()},
	} {
		if err := runWithoutCgo(args...); err != nil {
			return err
		}
	}
	b.mounted = true
	return os.Remove(filepath.Join(b.dataDir(), "lost+found")) // Kafka takes it for a partition
}

// fillDisk fills the file system at dir. The filler is a file, because Kafka rejects unknown
// directories.
func fillDisk(dir string) (end func() error, err error) {
	path := filepath.Join(dir, "filler")
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	for _, size := range []int{mib, 1024} {
		for written := 0; written <= diskMiB*mib; written += size {
			if _, err = file.Write(payload[:size]); err != nil {
				break
			}
		}
	}
	var space syscall.Statfs_t
	if err == nil || syscall.Statfs(dir, &space) != nil || space.Bavail*uint64(space.Bsize) > mib {
		return nil, errors.Join(fmt.Errorf("cannot fill %s", dir), err, os.Remove(path))
	}
	return func() error { return os.Remove(path) }, nil
}

// freezeDisk makes all writes to the file system at dir wait. A shell thaws it when its input ends,
// so that it also does if the benchmark is interrupted.
func freezeDisk(dir string) (end func() error, err error) {
	cmd := exec.Command("sh", "-c", `mountpoint -q "$0" && fsfreeze -f "$0" || exit 1
		read -r _; fsfreeze -u "$0"`, dir)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Setpgid: true}
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	return func() error { return errors.Join(in.Close(), cmd.Wait()) }, cmd.Start()
}
