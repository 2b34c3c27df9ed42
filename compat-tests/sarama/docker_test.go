package sarama

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	compat "weir/compat-tests"
)

// envSocket names the socket on which the test listens for requests of the docker command.
const envSocket = "WEIR_COMPAT_SARAMA_SOCKET"

// tools maps the scripts of Kafka's tools that the suite runs to their classes.
var tools = map[string]string{
	"kafka-console-producer.sh":    "org.apache.kafka.tools.ConsoleProducer",
	"kafka-console-consumer.sh":    "org.apache.kafka.tools.consumer.ConsoleConsumer",
	"kafka-verifiable-consumer.sh": "org.apache.kafka.tools.VerifiableConsumer",
}

// desk receives the requests of the docker command.
type desk struct {
	bin, socket string
	asked       chan ask
}

// ask is a request of the docker command: stop, start or logs of a broker.
type ask struct {
	verb   string
	broker int
	done   chan string
}

// serveDocker creates a folder with scripts for Kafka's tools and a docker command, which is a link
// to this test binary.
func serveDocker(t *testing.T, dir string, c compat.Cluster) *desk {
	t.Helper()
	d := &desk{bin: filepath.Join(dir, "bin"), socket: filepath.Join(dir, "docker.sock"), asked: make(chan ask)}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(d.bin, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(self, filepath.Join(d.bin, "docker")); err != nil {
		t.Fatal(err)
	}
	script, err := compat.KafkaScript()
	if err != nil {
		t.Fatal(err)
	}
	for name, class := range tools {
		// The suite fails if a tool ends before the suite has read all its error output, which the
		// suite ignores. So that output goes to a file.
		text := fmt.Sprintf("#!/usr/bin/env bash\nexec %q tool %s \"$@\" 2>>%q\n", script, class, filepath.Join(dir, "tools.log"))
		if err := os.WriteFile(filepath.Join(d.bin, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	keep(t, filepath.Join(d.bin, "kafka-1"), c[0].Addr)
	listener, err := net.Listen("unix", d.socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go d.serve(listener)
	return d
}

func (d *desk) serve(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			line, err := bufio.NewReader(conn).ReadString('\n')
			a := ask{done: make(chan string)}
			if _, serr := fmt.Sscanf(line, "%s kafka-%d", &a.verb, &a.broker); err == nil && serr == nil {
				d.asked <- a
				fmt.Fprint(conn, <-a.done)
			}
		}()
	}
}

// do stops or starts a broker, or returns its log. It runs on the test's goroutine.
func (a ask) do(t *testing.T, c compat.Cluster) string {
	b := c[a.broker-1]
	switch a.verb {
	case "stop":
		b.Stop(t)
	case "start":
		if !b.Running() {
			b.Restart(t)
		}
	case "logs":
		return b.Log()
	}
	return ""
}

// docker is the docker command. It ignores the commands that create and remove containers, because
// the test starts the brokers before the suite and stops them afterwards.
func docker(args []string) int {
	args = args[1:] // compose
	switch args[0] {
	case "stop", "start", "logs":
		conn, err := net.Dial("unix", os.Getenv(envSocket))
		if err != nil {
			return fail(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "%s %s\n", args[0], args[len(args)-1])
		if _, err := bufio.NewReader(conn).WriteTo(os.Stdout); err != nil {
			return fail(err)
		}
	case "exec":
		return fail(run(args[3:])) // -T kafka-1
	}
	return 0
}

// run replaces this process by the tool, so that the tool receives all signals.
func run(args []string) error {
	bin := filepath.Dir(os.Args[0])
	if !filepath.IsAbs(bin) { // found by PATH
		path, err := exec.LookPath("docker")
		if err != nil {
			return err
		}
		bin = filepath.Dir(path)
	}
	broker, err := os.ReadFile(filepath.Join(bin, "kafka-1"))
	if err != nil {
		return err
	}
	where := strings.NewReplacer("/opt/kafka-"+release+"/bin", bin, "kafka-1:9091", string(broker))
	for i := range args {
		args[i] = where.Replace(args[i])
	}
	path, err := exec.LookPath(args[0])
	if err != nil {
		return err
	}
	return syscall.Exec(path, args, os.Environ())
}

func fail(err error) int {
	if err == nil {
		return 0
	}
	fmt.Fprintln(os.Stderr, "docker:", strconv.Quote(err.Error()))
	return 1
}

func dial(addr string) bool {
	conn, err := net.Dial("tcp", addr)
	if err == nil {
		conn.Close()
	}
	return err == nil
}
