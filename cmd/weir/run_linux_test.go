package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"weir/cmd/weir/internal/testrun"
)

const noClient = "no Kafka client has connected"

// suiteEnviron returns an environment with weir in the PATH, and the directory for temporary files in it.
func suiteEnviron(t *testing.T) (environ []string, temp string) {
	bin, temp := t.TempDir(), t.TempDir()
	program, err := os.Executable()
	if err == nil {
		err = os.Symlink(program, filepath.Join(bin, "weir"))
	}
	if err != nil {
		t.Fatal(err)
	}
	// With the race detector, each process would otherwise sleep for a second at its end.
	return []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "TMPDIR=" + temp, "GORACE=atexit_sleep_ms=0"}, temp
}

// suiteRun is a process of weir run, in a session of its own, whose command is a script.
type suiteRun struct {
	*exec.Cmd
	t      *testing.T
	temp   string
	input  io.Writer
	output *bufio.Reader // ends when no process of the run is left
	errs   bytes.Buffer
}

func newSuiteRun(t *testing.T, script string, flags ...string) *suiteRun {
	r := &suiteRun{Cmd: command(t), t: t}
	r.Args = append(append([]string{"weir", "run"}, flags...), "--", "sh", "-c", script)
	r.Env, r.temp = suiteEnviron(t)
	r.Stderr, r.SysProcAttr, r.WaitDelay = &r.errs, &syscall.SysProcAttr{Setsid: true}, patience
	return r
}

// start starts the run. Without a terminal, its input is a pipe.
func (r *suiteRun) start() *suiteRun {
	if r.Stdin == nil {
		r.Stdin, r.input = pipe(r.t)
	}
	output, theirs := pipe(r.t)
	defer theirs.Close()
	r.Stdout, r.output = theirs, bufio.NewReader(output)
	if err := output.SetReadDeadline(time.Now().Add(patience)); err != nil {
		r.t.Fatal(err)
	}
	if err := r.Start(); err != nil {
		r.t.Fatal(err)
	}
	return r
}

func (r *suiteRun) line() string {
	r.t.Helper()
	line, err := r.output.ReadString('\n')
	if err != nil {
		r.t.Fatalf("the command has printed no line: %v", err)
	}
	return strings.TrimSpace(line)
}

func (r *suiteRun) expect(want string) {
	r.t.Helper()
	if got := r.line(); got != want {
		r.t.Fatalf("the command printed %q, want %q", got, want)
	}
}

func (r *suiteRun) send(text string) {
	if _, err := io.WriteString(r.input, text); err != nil {
		r.t.Fatal(err)
	}
}

// end checks the exit code and that nothing is left. It returns the remaining output, and standard error.
func (r *suiteRun) end(code int) (out, errs string) {
	r.t.Helper()
	rest, err := io.ReadAll(r.output)
	if err != nil {
		r.t.Fatalf("a process is left: %v", err)
	}
	_ = r.Wait() // ProcessState has the result
	if got := r.ProcessState.ExitCode(); got != code {
		r.t.Errorf("exit %d, want %d\n%s%s", got, code, rest, &r.errs)
	}
	for end := time.Now().Add(patience); code == -1 && time.Now().Before(end); { // the broker stops by itself
		if left, _ := os.ReadDir(r.temp); len(left) == 0 {
			break
		}
		<-time.After(5 * time.Millisecond)
	}
	wantEntries(r.t, r.temp, 0)
	return string(rest), r.errs.String()
}

func TestRunFailingSuite(t *testing.T) {
	r := newSuiteRun(t, `weir produce orders && weir consume orders; exit 7`).start()
	r.send("tea\n")
	r.input.(io.Closer).Close()
	out, errs := r.end(7)
	if out != "tea\n" || !strings.Contains(errs, `offset 0: key null, value tea`) ||
		strings.Contains(errs, "level=") || strings.Contains(errs, noClient) {
		t.Errorf("printed %q and\n%s", out, errs)
	}
}

func TestRunReport(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "report.html")
	const script = `for i in $(seq 30); do echo "<script>$i"; done | weir produce __orders; exit `
	_, errs := newSuiteRun(t, script+"7", "--report", path).start().end(7)
	page, err := os.ReadFile(path)
	if err != nil || !strings.Contains(errs, "the report is in "+path) {
		t.Fatalf("%v:\n%s", err, errs)
	}
	for text, want := range map[string]bool{
		"30 records": true, "Topics, with their newest records": true, "&lt;script&gt;30<": true, "&lt;script&gt;11<": true,
		"&lt;script&gt;10<": false, "<script": false, "Incomplete": false, "/control/": false,
	} {
		if strings.Contains(string(page), text) != want {
			t.Errorf("the report contains %q: %t\n%s", text, !want, page)
		}
	}
	newSuiteRun(t, script+"0", "--report", path).start().end(0)
	if _, err := os.Stat(path); err == nil {
		t.Error("the report of the earlier run remains after a success")
	}
}

func TestRunEnvironment(t *testing.T) {
	r := newSuiteRun(t, `echo "$WEIR_ADDRESSES"; echo $KAFKA_BOOTSTRAP_SERVERS $SPRING_KAFKA_BOOTSTRAP_SERVERS $SCHEMA_REGISTRY_URL
		echo $KAFKA_LISTENERS $DB_SERVICE_HOST; cat <&3
		weir topics >/dev/null && unset KAFKA_LISTENERS && : | weir broker --ephemeral 2>&1 | grep -e WARN -e 'not need'; true`)
	r.Env = append(r.Env, "KAFKA_BOOTSTRAP_SERVERS=old", "SCHEMA_REGISTRY_URL=old", "WEIR_ADDRESSES=old",
		"KAFKA_LISTENERS=invalid", "WEIR_COMMAND_CONFIG=missing", "DB_SERVICE_HOST=db")
	third, w := pipe(t)
	fmt.Fprintln(w, "inherited")
	w.Close()
	r.ExtraFiles = []*os.File{third}
	var a map[string]string
	if err := json.Unmarshal([]byte(r.start().line()), &a); err != nil {
		t.Fatal(err)
	}
	r.expect(a["bootstrap_servers"] + " " + a["bootstrap_servers"] + " " + a["schema_registry_url"])
	r.expect("invalid db")
	r.expect("inherited")
	if out, errs := r.end(0); out != "" || errs != "" {
		t.Errorf("the inner broker logged %q, and standard error is %q", out, errs)
	}
}

func TestRunDoesNotStart(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	_, port, _ := net.SplitHostPort(taken.Addr().String())
	for _, test := range []struct {
		args string
		code int
		want string
	}{
		{"--set num.partition=3 -- echo", 1, "weir: unknown config num.partition"},
		{"--port " + port + " -- echo", 1, "stop the process that uses the port"},
		{"-- no-such-program", 127, `weir: cannot run "no-such-program": it is not in the PATH`},
		{"-- /dev/null", 126, `weir: cannot run "/dev/null": permission denied`},
	} {
		r := newSuiteRun(t, "")
		r.Args = strings.Fields("weir run " + test.args)
		if out, errs := r.start().end(test.code); out != "" || !strings.Contains(errs, test.want) || strings.Count(errs, "\n") != 1 {
			t.Errorf("%s: printed %q and %q", test.args, out, errs)
		}
	}
}

func TestRunAdvisesNoOtherPort(t *testing.T) {
	busy := addAdvice(syscall.EADDRINUSE)
	if got := (&testBrokerFlags{defaultPorts: true}).explain(busy).Error(); !strings.HasSuffix(got, "uses the port") {
		t.Error(got)
	}
}

func TestRunWithoutClient(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte("num.partition=3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, errs := newSuiteRun(t, "true", file).start().end(0)
	if !strings.Contains(errs, noClient) || !strings.Contains(errs, "unknown config num.partition") {
		t.Errorf("printed %q", errs)
	}
	for _, use := range []struct{ method, address, path, body string }{
		{"GET", "schema_registry_url", "/subjects", ""},
		{"POST", "control_url", "/records/write", `{"topic": "orders", "records": [{"value": "tea"}]}`},
		{"POST", "reset_url", "", ""}, // it may have removed the clients
	} {
		r := newSuiteRun(t, `echo "$WEIR_ADDRESSES"; read line`).start()
		var a map[string]string
		if err := json.Unmarshal([]byte(r.line()), &a); err != nil {
			t.Fatal(err)
		}
		request, _ := http.NewRequest(use.method, a[use.address]+use.path, strings.NewReader(use.body))
		response, err := http.DefaultClient.Do(request)
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatal(response, err)
		}
		response.Body.Close()
		r.send("\n")
		if _, errs := r.end(0); errs != "" {
			t.Errorf("%s: printed %q", use.address, errs)
		}
	}
}

// The command gets a signal, and can still use the broker.
func TestRunSignals(t *testing.T) {
	// The script polls, because dash defers the trap of a signal that arrives just before a blocking read.
	const script = `trap 'weir topics >/dev/null && exit 9' %d; echo ready; while kill -0 $PPID; do :; done`
	for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1} {
		r := newSuiteRun(t, fmt.Sprintf(script, s)).start()
		r.expect("ready")
		if err := syscall.Kill(-r.Process.Pid, s); err != nil {
			t.Fatal(err)
		}
		r.end(9)
	}
	newSuiteRun(t, "kill -USR1 $$").start().end(128 + int(syscall.SIGUSR1))
}

func (r *suiteRun) signal(pid int, s syscall.Signal) {
	if err := syscall.Kill(pid, s); err != nil {
		r.t.Fatal(err)
	}
}

// findBroker sets $broker to the pid of the guard's sibling.
const findBroker = `read _ _ _ run _ </proc/$PPID/stat
	broker=$(grep -ls "^PPid:.$run$" /proc/[0-9]*/status | cut -d/ -f3 | grep -vx $PPID)
`

// SIGINT ends a stopped command, then the wait for a stopped broker, and then weir run itself.
func TestRunInterrupted(t *testing.T) {
	t.Parallel()
	r := newSuiteRun(t, findBroker+`kill -STOP $broker
		(until grep -q stopped /proc/$$/status; do :; done; echo ready) & kill -STOP $$`).start()
	r.expect("ready")
	r.signal(r.Process.Pid, syscall.SIGINT)
	_, errs := r.end(-1)
	if s := r.ProcessState.Sys().(syscall.WaitStatus); s.Signal() != syscall.SIGINT || strings.Contains(errs, "has failed") {
		t.Errorf("%v, and printed %q", r.ProcessState, errs)
	}

	r = newSuiteRun(t, "echo ready; exec sleep 600").start()
	r.expect("ready")
	r.signal(r.Process.Pid, syscall.SIGTERM)
	if _, errs := r.end(143); errs != "" {
		t.Errorf("printed %q", errs)
	}
}

func TestRunLosesBroker(t *testing.T) {
	r := newSuiteRun(t, findBroker+"kill $broker; read line")
	errs, theirs := pipe(t)
	r.Stderr = theirs
	r.start()
	theirs.Close()
	_ = errs.SetReadDeadline(time.Now().Add(patience)) // cannot fail for a pipe
	lines := bufio.NewReader(errs)
	during, _ := lines.ReadString('\n')
	r.send("\n")
	r.end(1)
	if after, _ := lines.ReadString('\n'); !strings.Contains(during, "the broker has ended") || !strings.Contains(after, "was stopped") {
		t.Errorf("printed %q and %q", during, after)
	}
}

func TestRunWithFewFilesAndClosedOutput(t *testing.T) {
	r := newSuiteRun(t, "")
	r.Path, r.Args = "/bin/sh", []string{"sh", "-c", `ulimit -n 64; exec weir run -- sh -c 'sh -c "kill -PIPE \$\$"; echo $?; exit 3'`}
	closed, theirs := pipe(t)
	closed.Close()
	r.Stderr = theirs
	r.start().expect("141")
	r.end(3)
}

func TestRunRejectedClient(t *testing.T) {
	for _, secure := range []string{"sasl", "tls"} {
		r := newSuiteRun(t, `echo $KAFKA_BOOTSTRAP_SERVERS; read line; exit 3`, "--secure", secure).start()
		c, err := net.Dial("tcp", r.line())
		if err != nil {
			t.Fatal(err)
		}
		_ = c.SetDeadline(time.Now().Add(patience))
		_, _ = io.WriteString(c, "\x00\x00\x00\x0e\x00\x03\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00") // Metadata
		_, _ = io.ReadAll(c)                                                                                 // until the broker closes the connection
		c.Close()
		r.send("\n")
		if _, errs := r.end(3); strings.Contains(errs, noClient) || !strings.Contains(errs, "First rejected connection: ") ||
			!strings.Contains(errs, "no Kafka client has authenticated") {
			t.Errorf("%s: printed %q", secure, errs)
		}
	}
}

func TestRunInTerminal(t *testing.T) {
	// Sandboxes without devpts fail at either end of the terminal, so both skip.
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Skip("this system has no terminals:", err)
	}
	defer user.Close()
	number, err := unix.IoctlGetInt(int(user.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(user.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	terminal, err := os.OpenFile("/dev/pts/"+strconv.Itoa(number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skip("this system has no terminals:", err)
	}
	defer terminal.Close()

	r := newSuiteRun(t, `trap 'echo interrupt' INT; trap 'echo hangup' HUP; trap 'weir topics >/dev/null && exit 9' TERM
		read line; echo "$line"; (trap '' HUP; echo ready; exec sleep 600) & while :; do wait; done`)
	r.Stdin, r.input, r.SysProcAttr.Setctty = terminal, user, true
	r.start().send("typed\n")
	r.expect("typed")
	r.expect("ready")
	// Two signals in quick succession would merge, so weir run gets its own after the command has handled Ctrl-C.
	pid := r.Process.Pid
	r.signal(pid, syscall.SIGSTOP)
	r.send("\x03")
	r.expect("interrupt")
	r.signal(-pid, syscall.SIGHUP)
	r.expect("hangup")
	r.signal(pid, syscall.SIGCONT)
	r.signal(pid, syscall.SIGTERM)
	if out, _ := r.end(9); out != "" {
		t.Errorf("after one Ctrl-C and one signal to the job, the command also printed %q", out)
	}
}

// daemons starts a grandchild, and an orphan in another session. All ignore SIGTERM.
const daemons = `trap '' TERM; (sleep 600; true) & (setsid sh -c 'echo ready; exec sleep 600' &)
`

func TestRunLeavesNothing(t *testing.T) {
	for _, sign := range []int{1, -1} { // the process, and its group
		r := newSuiteRun(t, daemons+"weir broker --ephemeral </dev/null 2>/dev/null").start()
		r.line()
		r.line() // the daemon and the inner broker run
		if err := syscall.Kill(sign*r.Process.Pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		r.end(-1)
	}

	r := newSuiteRun(t, `(setsid sh -c 'trap "echo ended; exit" TERM; sleep 600 & echo ready; wait; read line <&3' &) 3<&0; read line`).start()
	r.expect("ready")
	r.send("\n")
	if out, _ := r.end(0); out != "ended\n" {
		t.Errorf("the daemon printed %q, want it to handle SIGTERM", out)
	}
}

func TestRunCanceled(t *testing.T) {
	environ, temp := suiteEnviron(t)
	output, theirs := pipe(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		_, _ = output.Read(make([]byte, len("ready\n"))) // an error also cancels
		cancel()
	}()
	r, err := testrun.Run(ctx, testrun.Options{Command: []string{"sh", "-c", daemons + "wait"}, Environ: environ, Stdout: theirs})
	if err != nil || r.ExitCode != 137 || r.Interrupted || r.Unused || r.Summary != "" {
		t.Errorf("%+v, %v", r, err)
	}
	theirs.Close()
	if err := output.SetReadDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(output); err != nil {
		t.Errorf("a process is left: %v", err)
	}
	wantEntries(t, temp, 0)
}
