//go:build unix

package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// The ExecReload of the systemd unit in the manual succeeds only if the new process is ready.
func TestReloadCommandOfUnit(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/operate/proxy.md")
	if err != nil {
		t.Fatal(err)
	}
	line := regexp.MustCompile(`(?m)^ExecReload=/bin/sh -c '(.*)'`).FindSubmatch(page)[1]
	r := newReplaceable(t, "127.0.0.1:1")
	manager, err := net.ListenPacket("unixgram", filepath.Join(r.directory, "notify"))
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	reload := func() error {
		c := exec.Command("/bin/sh", "-c", strings.ReplaceAll(string(line), "/usr/bin/weir", os.Args[0]))
		c.Env = append(os.Environ(), "WEIR_TEST_ARGS=proxy\n"+r.file+"\n--replace",
			"NOTIFY_SOCKET="+manager.LocalAddr().String())
		return c.Run()
	}
	r.save("clusterz: []\n")
	if reload() == nil {
		t.Fatal("the command succeeds although the new process fails")
	}
	r.save("")
	if err := reload(); err != nil {
		t.Fatal(err)
	}
	message := make([]byte, 100)
	n, _, err := manager.ReadFrom(message)
	pid := 0
	if err == nil {
		_, err = fmt.Sscanf(string(message[:n]), "READY=1\nMAINPID=%d", &pid)
	}
	if err == nil {
		err = syscall.Kill(pid, syscall.SIGKILL) // it fails if the process has ended with the command
	}
	if err != nil {
		t.Error(err)
	}
}
