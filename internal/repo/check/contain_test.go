//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"weir/internal/testkit/testwait"
)

// strayProcesses starts processes that leave the step's process group in two ways, and one that is stopped.
const strayProcesses = `set -e
setsid sleep 600 & echo $! >bin/pids
env -i timeout 600 sleep 600 & echo $! >>bin/pids
sleep 600 & echo $! >>bin/pids; kill -STOP $!
`

// frozenDisk adds a network namespace, and a process that is blocked on a frozen loop device.
const frozenDisk = `ip netns add "$NAMESPACE"
truncate -s 8M bin/image; mkfs.ext4 -q bin/image; mkdir bin/disk; mount -o loop bin/image bin/disk
fsfreeze --freeze bin/disk
touch bin/disk/file & echo $! >>bin/pids
`

func TestStepLeavesNothing(t *testing.T) {
	for _, end := range []string{"exit", "timeout", "interrupt", "kill"} {
		t.Run(end, func(t *testing.T) {
			enterGate(t)
			namespace := fmt.Sprintf("weir%d-%s", os.Getpid(), end)
			t.Setenv("NAMESPACE", namespace)
			script := strayProcesses
			const probe = "command -v mkfs.ext4 && command -v ip && unshare --net true && test -w $(losetup --find || echo /absent)"
			canMount := exec.Command("unshare", "--mount", "sh", "-c", probe).Run() == nil
			if canMount {
				script += frozenDisk
			}
			write(t, "bin/test-reset", script+"touch bin/ready\n"+map[string]string{
				"exit":      "exit 1",
				"timeout":   "kill -ALRM $(cut -d ' ' -f 6 /proc/$$/stat); wait", // timeout leads the session
				"interrupt": "kill -TERM $GATE; wait",
				"kill":      "kill -KILL $GATE; wait",
			}[end])
			// The output ends when the gate's jobs have exited.
			out, err := exec.Command("sh", "-c", "GATE=$$ exec .ci/run reset node").CombinedOutput()
			if _, missing := os.Stat("bin/ready"); err == nil || missing != nil {
				t.Fatalf("the gate returned %v, and the step %v\n%s", err, missing, out)
			}
			if _, err := os.Stat("bin/ci/node.log"); (err == nil) != (end == "exit" || end == "timeout") {
				t.Errorf("the log of the next step: %v\n%s", err, out)
			}
			pids, err := os.ReadFile("bin/pids")
			must(t, err)
			for pid := range strings.FieldsSeq(string(pids)) {
				if program, err := os.Readlink("/proc/" + pid + "/exe"); err == nil { // a zombie has none
					t.Errorf("process %s (%s) is left", pid, program)
				}
			}
			if !canMount {
				return
			}
			if _, err := os.Stat("/run/netns/" + namespace); err == nil {
				t.Error("the network namespace is left")
			}
			testwait.Condition(t, "the release of the loop device", func() bool {
				devices, err := output(".", "losetup", "--associated", "bin/image")
				return err == nil && devices == ""
			})
		})
	}
}
