package weirtest

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	startTimeout = time.Minute
	stopTimeout  = 20 * time.Second
	maxLogBytes  = 1 << 20
	maxUsedPorts = 4000
)

// ownVariables are meant for tests, so the broker always gets them.
var ownVariables = []string{"WEIR_ADDRESSES", "WEIR_BINARY", "WEIR_KEEP_FAILED", "WEIR_REPORT_DIR", "WEIR_TEST_TIMING"}

// usedPorts are the ports that a new broker avoids, because a client that a test has leaked still connects to them.
var usedPorts portList

type portList struct {
	mu    sync.Mutex
	ports []string
}

func (l *portList) add(addrs []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, addr := range addrs {
		l.ports = append(l.ports, addr[strings.LastIndex(addr, ":")+1:])
	}
	l.ports = l.ports[max(0, len(l.ports)-maxUsedPorts):]
}

func (l *portList) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.ports, ",")
}

// Options configure a broker. The zero value starts one node with the default configs.
type Options struct {
	Fixtures   string            // a directory with topics and records
	Emulate    string            // the Kafka release to emulate, such as "2.8"
	Nodes      int               // the number of brokers
	Settings   map[string]string // broker configs; an unknown one fails the start
	Secure     string            // "sasl", "tls" or "both"
	Args       []string          // more arguments for weir broker
	Binary     string            // by default WEIR_BINARY, or else weir in the PATH
	InheritEnv bool              // pass KAFKA_*, WEIR_* and CLUSTER_ID, from which the broker reads configs
}

func (o Options) command(log io.Writer) *exec.Cmd {
	if o.Binary == "" {
		o.Binary = os.Getenv("WEIR_BINARY")
	}
	if o.Binary == "" {
		o.Binary = "weir"
	}
	args := []string{"broker", "--ephemeral"}
	for flag, value := range map[string]string{"--fixtures": o.Fixtures, "--emulate": o.Emulate, "--secure": o.Secure} {
		if value != "" {
			args = append(args, flag, value)
		}
	}
	if o.Nodes != 0 {
		args = append(args, "--nodes", fmt.Sprint(o.Nodes))
	}
	for name, value := range o.Settings {
		args = append(args, "--set", name+"="+value)
	}
	cmd := exec.Command(o.Binary, append(args, o.Args...)...)
	cmd.Stderr, cmd.Env, cmd.WaitDelay = io.MultiWriter(log, &configWarnings{}), []string{}, stopTimeout
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		isConfig := strings.HasPrefix(name, "KAFKA_") || strings.HasPrefix(name, "WEIR_") || name == "CLUSTER_ID"
		if !isConfig || o.InheritEnv || slices.Contains(ownVariables, name) {
			cmd.Env = append(cmd.Env, variable)
		} else {
			_, _ = fmt.Fprintf(log, "weirtest: the broker does not get the variable %s; to pass it, set InheritEnv\n", name)
		}
	}
	cmd.Env = append(cmd.Env, "WEIR_USED_PORTS="+usedPorts.String())
	return cmd
}

// Launch starts a broker outside of a test, such as in TestMain. The broker exits and removes its data
// at [Broker.Close], or when this process ends, even if it is killed.
func Launch(o Options) (*Broker, error) {
	b := &Broker{}
	cmd := o.command(&b.log)
	stdin, err := cmd.StdinPipe() // the broker exits when it is closed
	if err != nil {
		return nil, fmt.Errorf("cannot run weir: %w", err)
	}
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("cannot run weir: %w; put the binary in the PATH, or its absolute path in WEIR_BINARY", err)
	}
	kill := func() { _, _ = cmd.Process.Kill(), stdout.Close() } // these fail only after the exit
	timer := time.AfterFunc(startTimeout, kill)
	line, err := bufio.NewReader(stdout).ReadBytes('\n')
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }() // also keeps the garbage collector from closing stdin
	b.stop = sync.OnceValue(func() error {
		defer time.AfterFunc(stopTimeout, kill).Stop()
		_ = stdin.Close() // Wait may have closed it
		return <-exited
	})
	var reason string
	switch {
	case !timer.Stop():
		reason = fmt.Sprint("was not ready after ", startTimeout)
	case err != nil:
		reason = "did not start"
	case json.Unmarshal(line, b) != nil || b.BootstrapServers == "":
		reason = fmt.Sprintf("may be another program, because it printed %q instead of addresses", line)
	default:
		usedPorts.add(b.Addrs())
		return b, nil
	}
	_ = b.stop() // ProcessState has the result
	return nil, fmt.Errorf("%s %s (%v):\n%s", cmd.Path, reason, cmd.ProcessState, b.Log())
}

// configWarnings copies the log's lines about mistaken configs to standard error, because they matter to
// tests that pass too.
type configWarnings struct{ rest []byte }

func (w *configWarnings) Write(p []byte) (int, error) {
	lines := bytes.Split(append(w.rest, p...), []byte("\n"))
	w.rest = lines[len(lines)-1]
	for _, line := range lines[:len(lines)-1] {
		if bytes.Contains(line, []byte("WARN")) && bytes.Contains(line, []byte("(set by ")) {
			fmt.Fprintf(os.Stderr, "weirtest: %s\n", line)
		}
	}
	return len(p), nil
}

// tail keeps the last maxLogBytes of a log.
type tail struct {
	mu      sync.Mutex
	text    []byte
	written int
}

func (l *tail) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.written += len(p)
	l.text = append(l.text, p...)
	if excess := len(l.text) - maxLogBytes; excess > 0 {
		l.text = l.text[excess:]
	}
	return len(p), nil
}

// since returns the text after a position, and the position of its end.
func (l *tail) since(position int) (text string, end int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if skip := len(l.text) - (l.written - position); skip > 0 {
		return string(l.text[skip:]), l.written
	}
	return string(l.text), l.written
}
