package zookeeper

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	compat "weir/compat-tests"
)

const jar = "/usr/share/java/zookeeper.jar"

func TestMain(m *testing.M) { compat.Main(m) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

type process struct {
	cmd     *exec.Cmd
	log     string
	address string
}

func begin(t *testing.T, address string, cmd *exec.Cmd) *process {
	t.Helper()
	log, err := os.Create(write(t, ""))
	check(t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	compat.Begin(t, cmd)
	return &process{cmd: cmd, log: log.Name(), address: address}
}

func (p *process) kill(t *testing.T) {
	t.Helper()
	check(t, p.cmd.Process.Kill())
	_ = p.cmd.Wait() // reports the signal
}

func (p *process) prints(t *testing.T, want string) *process {
	t.Helper()
	await(t, want, func() ([]byte, error) { return os.ReadFile(p.log) })
	return p
}

// await polls, because processes report their state only as text.
func await(t *testing.T, want string, output func() ([]byte, error)) {
	t.Helper()
	for ctx := compat.WaitContext(t); ; time.Sleep(100 * time.Millisecond) {
		if text, err := output(); strings.Contains(string(text), want) {
			return
		} else if ctx.Err() != nil {
			t.Fatalf("no %q (%v) in:\n%s", want, err, text)
		}
	}
}

// startZooKeeper starts an empty ZooKeeper, and does not wait for it.
func startZooKeeper(t *testing.T, address string, options ...string) *process {
	t.Helper()
	if _, err := os.Stat(jar); err != nil {
		t.Skipf("install libzookeeper-java: %v", err)
	}
	host, port, _ := net.SplitHostPort(address)
	file := write(t, fmt.Sprintf("clientPortAddress=%s\nclientPort=%s\ndataDir=%s\nadmin.enableServer=false\n", host, port, t.TempDir()))
	return begin(t, address, exec.Command("java", append(options, "-XX:TieredStopAtLevel=1", "-cp", jar,
		"org.apache.zookeeper.server.ZooKeeperServerMain", file)...))
}

func weir(t *testing.T, format string, args ...any) *exec.Cmd {
	t.Helper()
	binary, err := compat.Binary()
	check(t, err)
	return exec.CommandContext(t.Context(), binary, strings.Fields(fmt.Sprintf(format, args...))...)
}

// startBroker starts a broker on a new port, and does not wait for it. By default, it never gives up on ZooKeeper.
func startBroker(t *testing.T, connect, dir string, environ ...string) *process {
	t.Helper()
	address := compat.FreeAddress(t)
	cmd := weir(t, "broker")
	cmd.Env = append([]string{"KAFKA_ZOOKEEPER_CONNECT=" + connect, "KAFKA_ZOOKEEPER_CONNECTION_TIMEOUT_MS=3600000",
		"KAFKA_LISTENERS=PLAINTEXT://" + address, "KAFKA_LOG_DIRS=" + dir, "WEIR_HTTP_LISTENERS="}, environ...)
	return begin(t, address, cmd)
}

// succeeds runs a command once.
func succeeds(t *testing.T, want string, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
		t.Fatalf("%v: %v, want %q in:\n%s", cmd.Args[1:], err, want, out)
	}
}
