package virtual

import (
	"path/filepath"
	"testing/synctest"

	"weir/broker/internal/tests/testdisk"
)

// Wipe gives a stopped node an empty disk.
func (c *Cluster) Wipe(id int32) {
	c.Logf("node %d loses its disk", id)
	c.Must(c.stopped(id).disk.Wipe())
	c.ledger.forget(id)
}

// Backup takes a snapshot of a node's disk. The result puts it back while the node is stopped.
func (c *Cluster) Backup(id int32) (restore func()) {
	c.Logf("back up node %d", id)
	taken := c.clock()
	synctest.Wait()
	backup, err := c.node(id).disk.Backup()
	c.Must(err)
	return func() {
		c.Logf("restore node %d to %s", id, taken)
		c.Must(c.stopped(id).disk.Restore(backup))
		c.ledger.forget(id)
	}
}

// FillDisk leaves a node no free space until the result is called.
func (c *Cluster) FillDisk(id int32) (free func()) {
	return c.breakDisk(id, "full disk", (*testdisk.Disk).SetFull)
}

// SizeDir gives a log directory a disk of its own, or undoes that if mib is 0. Other programs' files fill it
// up to a percentage. The node needs a restart after the disk has shrunk.
func (c *Cluster) SizeDir(id int32, dir string, mib, percent int64) {
	c.Logf("node %d: %s has %d MiB, and is %d%% full", id, dir, mib, percent)
	c.node(id).disk.SetSize(dir, mib<<20, mib<<20*percent/100)
}

// DirPercent returns how full the disk of a log directory is.
func (c *Cluster) DirPercent(id int32, dir string) int64 {
	disk := c.node(id).disk
	space, err := disk.FS().Statfs(filepath.Join(disk.Dir(), dir))
	c.Must(err)
	return 100 * (space.Total - space.Usable) / space.Total
}

// FailDir makes all I/O in a log directory, data or data2, fail until the result is called.
func (c *Cluster) FailDir(id int32, dir string) (repair func()) {
	return c.breakDisk(id, "I/O errors in "+dir, func(d *testdisk.Disk, on bool) { d.SetFailed(dir, on) })
}

func (c *Cluster) breakDisk(id int32, what string, set func(*testdisk.Disk, bool)) (undo func()) {
	c.Logf("node %d: %s", id, what)
	n := c.node(id)
	n.badDisk.Store(true)
	set(n.disk, true)
	return func() {
		c.Logf("node %d: end of %s", id, what)
		set(n.disk, false)
		n.badDisk.Store(false)
	}
}

// FlipBit damages a batch of a topic on a node, and reports whether the node had one.
func (c *Cluster) FlipBit(id int32, topic string) bool {
	where, err := c.node(id).disk.FlipBit(topic + "-")
	c.Must(err)
	c.Logf("flip a bit of topic %s on node %d: %s", topic, id, where)
	return where != ""
}
