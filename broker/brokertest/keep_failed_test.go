//go:build unix

package brokertest

import (
	"bufio"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

func TestKeepFailed(t *testing.T) {
	if os.Getenv("WEIR_KEEP_FAILED") == "1" && os.Getenv("FAIL_ON_PURPOSE") != "" {
		Control(t, Start(t)).Produce("orders", NewRecord{Value: []byte("tea")})
		t.Fatal("on purpose")
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestKeepFailed$", "-test.timeout=2m")
	cmd.Env = append(os.Environ(), "WEIR_KEEP_FAILED=1", "FAIL_ON_PURPOSE=1", "TMPDIR="+t.TempDir())
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // without a terminal
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
	var output string
	for lines := bufio.NewScanner(stderr); lines.Scan() && !strings.Contains(lines.Text(), "Ctrl-C"); {
		output += "\n" + lines.Text()
	}
	if !strings.Contains(output, "value tea") || strings.Contains(output, "does not get") {
		t.Fatalf("want the summary, and no warning about the variable:%s", output)
	}
	conn, err := net.Dial("tcp", output[strings.LastIndex(output, " ")+1:])
	if err != nil {
		t.Fatalf("the printed address does not respond: %v%s", err, output)
	}
	_ = conn.Close()
}
