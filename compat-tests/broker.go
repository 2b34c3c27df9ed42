package compat

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testport"
)

// Environment variables that choose the broker under test.
const (
	// the binary; the default is bin/weir, which is built first
	envBinary = "WEIR_BIN"
	// host:port of a running broker; tests that need to stop their broker are skipped
	envExternal = "WEIR_COMPAT_BROKER"
	envKafka    = "WEIR_COMPAT_KAFKA" // a version of Apache Kafka to test instead
	// settings of a cluster in a proxy file, like "mode: single"; clients then connect through such
	// a proxy
	envProxy = "WEIR_COMPAT_PROXY"
	// 1 if the binary is a program for Windows in Wine, which SIGTERM ends like SIGKILL
	envWine = "WEIR_COMPAT_WINE"
)

// readyWithin limits the time of a start. Weir needs far less, but Kafka may need it on a busy
// machine.
const readyWithin = 4 * time.Minute

var readyLine = regexp.MustCompile(`^ready: (?:broker|controller) \d+ on [A-Z_]+://([^,\s]+),`)

// Broker is a broker under test. Only one goroutine at a time may call its methods. Several may
// read Addr.
type Broker struct {
	Addr string // host:port for clients; does not change after a restart
	PID  int    // process id, or 0 for a broker that the test did not start

	Outside string // host:port of the second listener, if the cluster has one

	kind            kind
	dir             string
	settings        []string
	propertiesFile  string    // server.properties with all settings, if not ""
	hasOtherAddress bool      // clients connect to another address, which the broker advertises
	ownAddress      string    // the broker's own address, if Addr is that of a proxy
	control         string    // port of Kafka's controller listener
	dialOptions     []kgo.Opt // how clients connect, if Addr is that of a secured listener
	// Kafka's controllers do not tell when they are ready; brokers wait for them.
	isController bool
	prepared     *exec.Cmd // replaces the command, for a broker that starts only once
	cmd          *exec.Cmd
	exited       chan struct{} // closed when cmd has been waited for
}

type kind int

const (
	ownBinary kind = iota
	apacheKafka
	external
)

// Start runs a broker for one test, on a free port of 127.0.0.1 and without data, and stops it when
// the test ends. Settings are key=value with Kafka's names. If an external broker is under test,
// Start skips the test.
func Start(t testing.TB, settings ...string) *Broker {
	t.Helper()
	if os.Getenv(envExternal) != "" {
		t.Skip("the test needs its own broker, but " + envExternal + " is set")
	}
	b, err := launch(t.TempDir(), "", settings)
	if err != nil {
		t.Fatal(err)
	}
	b.stopAtEndOf(t)
	if settings := os.Getenv(envProxy); settings != "" {
		file := filepath.Join(t.TempDir(), "proxy.yaml")
		text := "clusters:\n- upstream: [\"" + b.Addr + "\"]\n  listen: 127.0.0.1:0\n  " +
			settings + "\n"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		b.ownAddress = b.Addr
		b.hasOtherAddress = true
		b.Addr = StartProxy(t, "--config", file)[""]
	}
	return b
}

// StartOn is like Start, for the tests of a client that always connect to the same port of
// localhost. The broker advertises localhost, as these tests expect. Clients never connect through
// a proxy.
func StartOn(t testing.TB, port string, settings ...string) *Broker {
	t.Helper()
	b, err := launch(t.TempDir(), port,
		append([]string{"advertised.listeners=PLAINTEXT://localhost:" + port}, settings...))
	if err != nil {
		t.Fatal(err)
	}
	b.stopAtEndOf(t)
	return b
}

// stopAtEndOf stops the broker when the test ends. If the test failed, it also logs the end of the
// broker's log.
func (b *Broker) stopAtEndOf(t testing.TB) {
	t.Cleanup(func() {
		b.kill()
		if t.Failed() {
			t.Logf("end of the log of the broker at %s:\n%s", b.Addr, b.logTail(40))
		}
	})
}

var shared struct {
	sync.Mutex
	broker *Broker
	all    []*Broker // stopped by Main
	dirs   []string
}

// Shared returns a broker for all tests of a package that neither stop nor configure it. The first
// call starts the broker, and Main stops it.
func Shared(t testing.TB, settings ...string) *Broker {
	t.Helper()
	if os.Getenv(envProxy) != "" { // the proxy stops with its test, so it cannot be shared
		return Start(t, settings...)
	}
	shared.Lock()
	defer shared.Unlock()
	if shared.broker != nil {
		return shared.broker
	}
	if addr := os.Getenv(envExternal); addr != "" {
		shared.broker = &Broker{Addr: addr, kind: external}
	} else {
		shared.broker = startShared(t, func(dir string) (*Broker, error) {
			return launch(dir, "", settings)
		})
	}
	return shared.broker
}

// SharedKafka starts the given version of Apache Kafka, whatever broker is under test. Main stops
// it.
func SharedKafka(t testing.TB, version string, settings ...string) *Broker {
	t.Helper()
	shared.Lock()
	defer shared.Unlock()
	return startShared(t, func(dir string) (*Broker, error) {
		return launchKafka(dir, version, "", settings)
	})
}

// startShared starts a broker that Main stops. The caller holds the lock of shared.
func startShared(t testing.TB, start func(dir string) (*Broker, error)) *Broker {
	t.Helper()
	b, err := start(makeSharedDir(t))
	if err != nil {
		t.Fatal(err)
	}
	shared.all = append(shared.all, b)
	return b
}

// SharedDir returns a new folder for files of a shared broker. Main deletes it when the broker has
// ended. The folder of a test is deleted while the broker still writes.
func SharedDir(t testing.TB) string {
	t.Helper()
	shared.Lock()
	defer shared.Unlock()
	return makeSharedDir(t)
}

// makeSharedDir creates a folder that Main deletes. The caller holds the lock of shared.
func makeSharedDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "weir-compat-")
	if err != nil {
		t.Fatal(err)
	}
	shared.dirs = append(shared.dirs, dir)
	return dir
}

// Main runs the tests of a package, and then stops the shared brokers.
func Main(m *testing.M) {
	clearInheritedSettings()
	code := m.Run()
	for _, b := range shared.all {
		b.kill()
		if code != 0 {
			fmt.Fprintf(os.Stderr, "end of the shared broker's log:\n%s\n", b.logTail(40))
		}
	}
	for _, dir := range shared.dirs {
		os.RemoveAll(dir)
	}
	os.Exit(code)
}

// IsKafka reports whether the broker under test is Apache Kafka.
func (b *Broker) IsKafka() bool { return b.kind == apacheKafka }

// Running reports whether the broker's process is running.
func (b *Broker) Running() bool {
	select {
	case <-b.exited:
		return false
	default:
		return b.cmd != nil
	}
}

// Kill sends SIGKILL and waits until the process has ended.
func (b *Broker) Kill(t testing.TB) {
	t.Helper()
	if err := b.cmd.Process.Kill(); err != nil {
		t.Fatalf("kill -9: %v", err)
	}
	<-b.exited
}

// Stop sends SIGTERM and waits until the process has ended. Weir must exit with code 0; a JVM exits
// with 143 after a signal.
func (b *Broker) Stop(t testing.TB) {
	t.Helper()
	if err := b.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatalf("SIGTERM: %v", err)
	}
	select {
	case <-b.exited:
	case <-time.After(readyWithin):
		t.Fatalf("the broker did not stop within %v of SIGTERM", readyWithin)
	}
	if code := b.cmd.ProcessState.ExitCode(); code != 0 && b.kind == ownBinary && os.Getenv(envWine) == "" {
		t.Fatalf("exit code %d after SIGTERM\n%s", code, b.logTail(20))
	}
}

// Restart starts the broker again after Stop or Kill, with the same port and data.
func (b *Broker) Restart(t testing.TB) {
	t.Helper()
	if err := b.run(); err != nil {
		t.Fatal(err)
	}
}

func (b *Broker) kill() {
	if b.cmd == nil {
		return
	}
	_ = b.cmd.Process.Kill() // fails only if the process has already ended
	<-b.exited
}

// launch starts the broker on the given port, or on a free port if port is empty.
func launch(dir, port string, settings []string) (*Broker, error) {
	if version := os.Getenv(envKafka); version != "" {
		return launchKafka(dir, version, port, settings)
	}
	b := &Broker{Addr: "127.0.0.1:" + cmp.Or(port, "0"), kind: ownBinary, dir: dir, settings: settings}
	if slices.ContainsFunc(settings, func(s string) bool {
		return strings.HasPrefix(s, "advertised.listeners=")
	}) {
		// Choose the port here, because the ready line contains the advertised address.
		ports, err := freePorts(1)
		if err != nil {
			return nil, err
		}
		b.Addr = "127.0.0.1:" + cmp.Or(port, ports[0])
		b.hasOtherAddress = true
	}
	if _, err := Binary(); err != nil {
		return nil, err
	}
	return b, b.run()
}

func launchKafka(dir, version, port string, settings []string) (*Broker, error) {
	ports, err := freePorts(2)
	if err != nil {
		return nil, err
	}
	b := &Broker{
		Addr:     "127.0.0.1:" + cmp.Or(port, ports[0]),
		kind:     apacheKafka,
		dir:      dir,
		control:  ports[1],
		settings: append([]string{version}, settings...),
	}
	return b, b.run()
}

// run starts the process, and returns when the broker answers clients.
func (b *Broker) run() error {
	cmd, err := b.command()
	if err != nil {
		return err
	}
	log, err := os.OpenFile(b.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stderr = log
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = DieWithParent()
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start the broker: %w", err)
	}
	ready := make(chan string, 1)
	exited := make(chan struct{})
	go func() {
		readOutput(stdout, ready)
		_ = cmd.Wait() // ProcessState has the exit code
		close(exited)
	}()
	b.cmd = cmd
	b.exited = exited
	b.PID = cmd.Process.Pid
	if err := b.awaitReady(ready); err != nil {
		b.kill()
		return fmt.Errorf("%w\n%s", err, b.logTail(30))
	}
	return nil
}

func (b *Broker) command() (*exec.Cmd, error) {
	if b.prepared != nil {
		return b.prepared, nil
	}
	_, port, _ := net.SplitHostPort(cmp.Or(b.ownAddress, b.Addr))
	// KAFKA_OPTS has the options of Kafka's JVM.
	var options, settings []string
	for _, s := range b.settings {
		if strings.HasPrefix(s, "KAFKA_OPTS=") {
			options = append(options, s)
		} else {
			settings = append(settings, s)
		}
	}
	if b.kind == apacheKafka {
		script, err := KafkaScript()
		if err != nil {
			return nil, err
		}
		cmd := exec.Command(script, append([]string{"broker", settings[0], b.dir, port, b.control},
			settings[1:]...)...)
		cmd.Env = append(append(os.Environ(), "KAFKA_HEAP=512M"), options...)
		return cmd, nil
	}
	binary, err := Binary()
	if err != nil {
		return nil, err
	}
	args := []string{"broker", "--set", "listeners=PLAINTEXT://127.0.0.1:" + port, "--set",
		"log.dirs=" + filepath.Join(b.dir, "data")}
	for _, s := range settings {
		args = append(args, "--set", s)
	}
	if b.propertiesFile != "" {
		args = []string{"broker", b.propertiesFile}
	}
	cmd := exec.Command(binary, args...)
	cmd.Env = append(cleanEnv(), options...)
	return cmd, nil
}

// cleanEnv returns the environment without the variables that the broker reads as configs, or warns about.
func cleanEnv() []string {
	var env []string
	for _, kv := range os.Environ() {
		isOfTests := strings.HasPrefix(kv, "WEIR_") && slices.ContainsFunc(testVariables, func(p string) bool { return strings.HasPrefix(kv, p) })
		if !strings.HasPrefix(kv, "KAFKA_") && !strings.HasPrefix(kv, "CLUSTER_ID=") && !isOfTests {
			env = append(env, kv)
		}
	}
	return env
}

func (b *Broker) awaitReady(ready <-chan string) error {
	limit := time.After(readyWithin)
	if b.kind == ownBinary {
		select {
		case addr := <-ready:
			if !b.hasOtherAddress {
				b.Addr = addr
			}
			return nil
		case <-b.exited:
			return fmt.Errorf("the broker exited before it was ready: %v", b.cmd.ProcessState)
		case <-limit:
			return fmt.Errorf("the broker printed no ready line within %v", readyWithin)
		}
	}
	for {
		if b.isController || brokersAt(cmp.Or(b.ownAddress, b.Addr), b.dialOptions...) > 0 {
			return nil
		}
		select {
		case <-b.exited:
			return fmt.Errorf("the broker exited before it was ready: %v", b.cmd.ProcessState)
		case <-limit:
			return fmt.Errorf("the broker did not answer within %v", readyWithin)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// brokersAt returns the number of brokers in the metadata. Kafka accepts connections before it has
// registered, and then lists no brokers.
func brokersAt(addr string, opts ...kgo.Opt) int {
	conn, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return 0
	}
	conn.Close()
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(addr), kgo.RequestRetries(0)},
		opts...)...)
	if err != nil {
		return 0
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return 0
	}
	return len(response.Brokers)
}

// readOutput reads the broker's standard output to its end, so that the broker never blocks, and
// sends the address in the ready line to ready.
func readOutput(out io.Reader, ready chan<- string) {
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		if m := readyLine.FindStringSubmatch(lines.Text()); m != nil {
			select {
			case ready <- m[1]:
			default:
			}
		}
	}
}

func (b *Broker) logFile() string { return filepath.Join(b.dir, "broker.log") }

// Log returns everything that the broker has written to standard error since its first start.
func (b *Broker) Log() string {
	text, _ := os.ReadFile(b.logFile()) // an external broker has no log file
	return string(text)
}

func (b *Broker) logTail(lines int) string {
	all := strings.Split(strings.TrimRight(b.Log(), "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// reservations keeps the ports of freePorts reserved until the process ends, because tests share servers.
var reservations sync.Map

func freePorts(n int) (ports []string, err error) {
	numbers, release, err := testport.Reserve(n)
	for _, port := range numbers {
		reservations.Store(port, release)
		ports = append(ports, strconv.Itoa(port))
	}
	return ports, err
}

// FreeAddress returns a free address of this machine, for a server that a test stops and starts
// again.
func FreeAddress(t testing.TB) string {
	t.Helper()
	ports, err := freePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	return "127.0.0.1:" + ports[0]
}

// Binary returns the path of the broker under test. It builds the broker from the working tree,
// unless the environment names a binary.
var Binary = sync.OnceValues(func() (string, error) {
	if path := os.Getenv(envBinary); path != "" {
		return filepath.Abs(path)
	}
	root, err := Root()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(root, "bin")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	// Tests of other packages may run at the same time, and build the same file.
	unlock, err := lock(filepath.Join(dir, ".building"))
	if err != nil {
		return "", err
	}
	defer unlock()
	if out, err := exec.Command("make", "-C", root, "build").CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the broker: %w\n%s", err, out)
	}
	return filepath.Join(dir, "weir"), nil
})

// Root returns the root directory of the repository.
func Root() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "compat-tests", "kafka", "kafka.sh")); err == nil {
			return dir, nil
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return "", errors.New("the working directory is not inside the repository")
		}
		dir = parent
	}
}

// KafkaScript returns the path of kafka.sh.
func KafkaScript() (string, error) {
	root, err := Root()
	return filepath.Join(root, "compat-tests", "kafka", "kafka.sh"), err
}
