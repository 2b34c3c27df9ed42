package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// broker is a process that is measured: Kafka, Weir, or another server such as a proxy.
// Each has a folder of its own.
type broker struct {
	name string   // kafka, weir, or a name for args
	args []string // the program and its arguments, if it is not a broker
	dir  string
	port int

	id              int    // in a cluster
	namespace, host string // its network namespace and its address there, or empty for loopback

	control   int              // port of Kafka's controller listener
	secured   *securedListener // the listener for clients, if it is not the one at port
	settings  []string         // settings: key=value
	cmd       *exec.Cmd
	exited    chan struct{}
	firstLine chan []byte // of its output
	pid       int         // of the program, which cmd may run in a container
	limits    limits
}

// kafkaVersion is the version of Apache Kafka that Weir is compared with.
const kafkaVersion = "4.4.0"

// commonSettings holds settings of both brokers. A new group does not wait for more members to
// join, because the benchmark measures the broker and not this delay.
var commonSettings = []string{"group.initial.rebalance.delay.ms=0"}

// system is the target of a load: a broker or a cluster.
type system interface {
	options() []kgo.Opt    // how clients connect
	numReplicas() int64    // number of replicas of each record
	cpu() (float64, error) // sum over all processes
}

// newBroker returns a broker that has not been started, with free ports and an empty folder. It
// formats the folder if the broker needs that, so that formatting is not part of a measured start.
// Settings are key=value.
func newBroker(name, parent string, set ...string) (*broker, error) {
	b, err := placeBroker(name, parent, set...)
	if err != nil {
		return nil, err
	}
	return b, b.format()
}

// placeBroker is like newBroker, but does not format the folder.
func placeBroker(name, parent string, set ...string) (*broker, error) {
	dir, err := os.MkdirTemp(parent, name+"-")
	if err != nil {
		return nil, err
	}
	b := &broker{name: name, dir: dir, settings: append(slices.Clone(commonSettings), set...)}
	for _, port := range []*int{&b.port, &b.control} {
		if *port, err = freePort(); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// lastPort is the port that freePort returned last. No port is returned twice. All ports are below
// the range that the system assigns to clients, so that a broker finds its port still free after a
// restart.
var lastPort = 16_000 + rand.IntN(8000)

func freePort() (int, error) {
	for lastPort++; lastPort < 32_000; lastPort++ {
		if l, err := net.Listen("tcp",
			net.JoinHostPort("127.0.0.1", strconv.Itoa(lastPort))); err == nil {
			return lastPort, l.Close()
		}
	}
	return 0, errors.New("no free port")
}

func (b *broker) format() error {
	if b.name != "kafka" {
		return nil
	}
	if out, err := b.kafka("format").CombinedOutput(); err != nil {
		return fmt.Errorf("format: %w\n%s", err, out)
	}
	return nil
}

func (b *broker) addr() string {
	return net.JoinHostPort(cmp.Or(b.host, "127.0.0.1"), strconv.Itoa(b.port))
}

func (b *broker) options() []kgo.Opt {
	if b.secured != nil {
		return b.secured.options()
	}
	return []kgo.Opt{kgo.SeedBrokers(b.addr())}
}

func (b *broker) numReplicas() int64 { return 1 }

func (b *broker) kafka(what string) *exec.Cmd {
	args := []string{what, kafkaVersion, b.dir, strconv.Itoa(b.port), strconv.Itoa(b.control),
		// Free the disk space of deleted topics before the next run needs it.
		"log.segment.delete.delay.ms=1000"}
	return exec.Command("compat-tests/kafka/kafka.sh", append(args, b.settings...)...)
}

// start runs the program. It returns before the broker is ready.
func (b *broker) start() error {
	if b.args != nil {
		b.cmd = exec.Command(b.args[0], b.args[1:]...)
	} else if b.name == "kafka" {
		b.cmd = b.kafka("broker")
	} else {
		args := []string{"broker"}
		for _, set := range append([]string{fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:%d",
			b.port), "log.dirs=" + b.dataDir()}, b.settings...) {
			args = append(args, "--set", set)
		}
		program := "bin/weir"
		if b.name == earlierWeir {
			program = earlierBinary
		}
		b.cmd = exec.Command(program, args...)
	}
	if b.namespace != "" {
		b.cmd = exec.Command("ip", append([]string{"netns", "exec", b.namespace}, b.cmd.Args...)...)
	}
	if err := b.applyLimits(); err != nil {
		return err
	}
	log, err := os.OpenFile(filepath.Join(b.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	b.cmd.Stderr = log
	out, err := b.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	b.cmd.SysProcAttr = diesWithParent
	if err := b.cmd.Start(); err != nil {
		return err
	}
	b.pid = b.cmd.Process.Pid
	b.exited, b.firstLine = make(chan struct{}), make(chan []byte, 1)
	go func(cmd *exec.Cmd, exited chan struct{}, firstLine chan []byte) {
		output := bufio.NewReader(out)
		if line, err := output.ReadBytes('\n'); err == nil {
			firstLine <- line
		}
		// Keep the pipe empty, or the broker would block.
		_, _ = io.Copy(io.Discard, output)
		_ = cmd.Wait() // checkRunning reports an unexpected end
		close(exited)
	}(b.cmd, b.exited, b.firstLine)
	return nil
}

func (b *broker) dataDir() string { return filepath.Join(b.dir, "data") }

// stop ends the process and waits for its end. It sends SIGTERM if clean is set, otherwise SIGKILL.
func (b *broker) stop(clean bool) error {
	if b.cmd == nil {
		return nil
	}
	signal := syscall.SIGTERM
	if !clean {
		signal = syscall.SIGKILL
	}
	b.signal(signal)
	return b.wait()
}

// signal sends a signal to the process, and does nothing if the process has ended.
func (b *broker) signal(what syscall.Signal) { _ = b.cmd.Process.Signal(what) }

// wait waits until the process has ended. The caller has sent it a signal.
func (b *broker) wait() error {
	select {
	case <-b.exited:
	case <-time.After(2 * time.Minute):
		_ = b.cmd.Process.Kill()
		return errors.New(b.name + " did not stop within two minutes")
	}
	b.cmd = nil
	return nil
}

// remove ends the process and deletes the data.
func (b *broker) remove() error {
	if err := b.stop(false); err != nil {
		return err
	}
	return os.RemoveAll(b.dir)
}

// checkRunning returns an error, with the end of the log, if the process has ended.
func (b *broker) checkRunning() error {
	select {
	case <-b.exited:
		log, _ := os.ReadFile(filepath.Join(b.dir, "log"))
		return fmt.Errorf("%s ended: %v\n%s", b.name, b.cmd.ProcessState, log[max(0, len(log)-2000):])
	default:
		return nil
	}
}

// cpu returns the CPU time in seconds that the process has used since its start.
func (b *broker) cpu() (float64, error) {
	used, err := processorTime(b.pid)
	return used.Seconds(), cmp.Or(b.checkRunning(), err)
}

// rss returns the resident memory in MiB.
func (b *broker) rss() (float64, error) { return b.memory("VmRSS:") }

// resetPeakRSS sets the peak of the resident memory to its current value.
func (b *broker) resetPeakRSS() error {
	return os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", b.pid), []byte("5"), 0)
}

// ownMemory returns the resident memory in MiB without the pages of files, such as the program. The
// system can drop and load those at any time.
func (b *broker) ownMemory() (float64, error) { return b.memory("RssAnon:") }

func (b *broker) memory(kind string) (float64, error) {
	text, err := b.proc("status")
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); len(fields) > 1 && fields[0] == kind {
			kib, err := strconv.ParseFloat(fields[1], 64)
			return kib / 1024, err
		}
	}
	return 0, fmt.Errorf("/proc/PID/status has no %s line", kind)
}

func (b *broker) proc(name string) (string, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", b.pid, name))
	if ended := b.checkRunning(); ended != nil {
		return "", ended
	}
	return string(text), err
}
