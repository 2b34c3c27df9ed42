//go:build unix

package main

import (
	"regexp"
	"syscall"
	"testing"
)

// A node was suspended and another node took over its id. When the old process continues, it must
// end: otherwise two nodes would acknowledge writes under one id.
func TestReplacedWhileItStoodStill(t *testing.T) {
	t.Parallel()
	nodes := joined(t)
	awaitVoters(t, nodes[0], 3)
	old := nodes[2]
	if err := old.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	nodes[0].awaitBrokers(2)
	successor := startNode(t, append(set("listeners=PLAINTEXT://127.0.0.1:0",
		"log.dirs="+t.TempDir(), "node.id="+old.id), "--join", nodes[0].addr)...)
	if err := old.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	ends := regexp.MustCompile(`stopping the broker.* node id ` + old.id + ` belongs to the node at ` + successor.addr)
	until(t, "one of two nodes "+old.id+" ends", func() bool { return ends.MatchString(old.log.String()) })
	if err := old.cmd.Wait(); err == nil {
		t.Error("it ends as if nothing were wrong")
	}
	old.cmd = nil
}
