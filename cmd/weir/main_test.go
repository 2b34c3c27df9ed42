package main

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/tools"
	"weir/internal/testkit/testenv"
	"weir/internal/text/cmdline"
)

// TestMain runs the command line in WEIR_TEST_ARGS instead of the tests, if it is set. Tests start
// the test binary this way to get a process of their own. Under the name of weir or of one of
// Kafka's commands, the test binary is that program.
func TestMain(m *testing.M) {
	if _, kafkas := tools.Find(os.Args[0]); kafkas || os.Args[0] == "weir" {
		main()
	}
	if args, ok := os.LookupEnv("WEIR_TEST_ARGS"); ok {
		environ := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "WEIR_TEST_ARGS=") })
		os.Exit(run(strings.Split(args, "\n"), process{out: os.Stdout, err: os.Stderr, environ: environ}))
	}
	testenv.Clear()
	// Under nohup and in a script's background job, children would ignore these signals too. They inherit no handler.
	for _, s := range []os.Signal{syscall.SIGHUP, os.Interrupt} {
		if signal.Ignored(s) {
			signal.Notify(make(chan os.Signal, 1), s)
		}
	}
	completionLimit = patience
	os.Exit(m.Run())
}

// command returns a command line that runs in a process of its own. The process is killed at the
// end of the test, or after five minutes.
func command(t *testing.T, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	c := exec.CommandContext(ctx, os.Args[0])
	c.Env = append(os.Environ(), "WEIR_TEST_ARGS="+strings.Join(args, "\n"))
	t.Cleanup(func() {
		cancel()
		// A broker that still runs could write to its directory while the test removes it.
		if c.Process != nil {
			_ = c.Wait()
		}
	})
	return c
}

// output runs a command line in this process.
func output(environ []string, args ...string) (code int, out, errs string) {
	var o, e bytes.Buffer
	code = run(args, process{out: &o, err: &e, environ: environ})
	return code, o.String(), e.String()
}

func TestVersion(t *testing.T) {
	want := regexp.MustCompile(`^weir \d\S+, as Apache Kafka 4\.4, go\S+ \w+/\w+\n$`)
	for _, arg := range []string{"version", "--version", "-v"} {
		if code, out, errs := output(nil, arg); code != 0 || errs != "" || !want.MatchString(out) {
			t.Errorf("%s: exit %d, %q, %q", arg, code, out, errs)
		}
	}
}

// The version contains the commit that Go or make recorded.
func TestVersionText(t *testing.T) {
	const revision = "0961f29abcdef0123456789012345678901234567"
	info := func(modified string) *debug.BuildInfo {
		return &debug.BuildInfo{Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: revision},
			{Key: "vcs.modified", Value: modified}}}
	}
	for _, test := range []struct {
		version, commit string
		info            *debug.BuildInfo
		want            string
	}{
		{info: info("false"), want: release + "+0961f29abcde"},
		{info: info("true"), want: release + "+0961f29abcde-dirty"},
		{commit: "1234567", want: release + "+1234567"},
		{info: &debug.BuildInfo{}, want: release},
		{want: release},
		{version: "1.2.3", info: info("true"), want: "1.2.3"},
	} {
		version, commit = test.version, test.commit
		if got := versionText(test.info); got != test.want {
			t.Errorf("%+v: %s", test, got)
		}
	}
	version = ""
	commit = ""
}

// The settings file can be an argument, as for Kafka's start script.
func TestFileArgument(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte("num.partitions=3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	code, out, errs := output(nil, "config", "print", file, "--override", "num.io.threads=8", "--origin")
	if code != 0 || errs != "" || !strings.Contains(out, "num.partitions=3\t"+file+"\n") ||
		!strings.Contains(out, "num.io.threads=8\t--set\n") {
		t.Errorf("exit %d, %q\n%s", code, errs, out)
	}
	if err := os.WriteFile(file, []byte("num.partitions=0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	want := "weir: num.partitions=0: must be an integer of at least 1 (set by " + file + ")\n"
	if code, _, errs := output(nil, "broker", file); code != 1 || errs != want {
		t.Errorf("exit %d, %q", code, errs)
	}
	want = "weir: unknown command \"" + file + "\" for \"weir\": to run a broker with this file, use weir broker " +
		cmdline.Quote(file) + "\n"
	if code, _, errs := output(nil, file); code != 1 || errs != want {
		t.Errorf("exit %d, %q", code, errs)
	}
}

func TestConfigPrint(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	err := os.WriteFile(file, []byte("num.partitions=3\nbroker.rack=a\\tb\nsasl.jaas.config=hush\nnope=1\n"+
		"zookeeper.sync.time.ms=1\nlog.dirs=/f\n"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	environ := []string{"KAFKA_LOG_DIRS=/e", "KAFKA_NUM_IO_THREADS=5"}
	code, out, errs := output(environ, "config", "print", "--origin", "--config", file, "--set", "num.io.threads=6")
	if code != 0 {
		t.Fatal(code, errs)
	}
	for _, want := range []string{
		"num.partitions=3\t" + file, "log.dirs=/e\tKAFKA_LOG_DIRS", "num.io.threads=6\t--set",
		"log.retention.hours=168\tdefault",
		"#log.retention.ms=\tdefault", "#sasl.jaas.config=[hidden]\t" + file, `broker.rack=a\tb` + "\t" + file,
	} {
		if !strings.Contains("\n"+out, "\n"+want+"\n") {
			t.Errorf("no line %q", want)
		}
	}
	if strings.Contains(out+errs, "hush") {
		t.Error("a secret is printed")
	}
	if n := strings.Count(errs, "\n"); n != 3 || !strings.Contains(errs, "unknown config nope") ||
		!strings.Contains(errs, "zookeeper.sync.time.ms") ||
		!strings.Contains(errs, "warning: configs that Weir does not need and ignores: num.io.threads\n") {
		t.Errorf("warnings: %q", errs)
	}
}

func TestConfigPrintChecksRelease(t *testing.T) {
	if code, out, errs := output(nil, "config", "print", "--emulate", "2.8"); code != 0 || !strings.Contains(out, "emulate.version=2.8\n") {
		t.Errorf("2.8: exit %d, %q", code, errs)
	}
	if code, out, errs := output(nil, "config", "print", "--emulate", "9.9"); code != 1 || out != "" ||
		!strings.Contains(errs, `emulate.version: "9.9" is not a Kafka release`) {
		t.Errorf("9.9: exit %d, %q", code, errs)
	}
}

// The output of config print without --origin is a properties file with the same settings.
func TestConfigPrintReadsBack(t *testing.T) {
	_, first, _ := output(nil, "config", "print", "--set", "num.partitions=7", "--set", `broker.rack=a\b c`)
	file := filepath.Join(t.TempDir(), "p")
	if err := os.WriteFile(file, []byte(first), 0o600); err != nil {
		t.Fatal(err)
	}
	code, second, errs := output(nil, "config", "print", "--config", file)
	if code != 0 || errs != "" {
		t.Fatal(code, errs)
	}
	old := strings.Split(strings.Replace(first, "broker.id=-1", "broker.id=1", 1), "\n")
	for i, line := range strings.Split(second, "\n") {
		if line != old[i] {
			t.Errorf("%q became %q", old[i], line)
		}
	}
}

func TestErrorsAreOneLine(t *testing.T) {
	tests := []struct {
		name string
		args []string
		want string
	}{
		{"bad value", []string{"broker", "--set", "num.partitions=0"},
			"weir: num.partitions=0: must be an integer of at least 1 (set by --set)\n"},
		{"plain weir is a broker", []string{"--set", "num.partitions=0"},
			"weir: num.partitions=0: must be an integer of at least 1 (set by --set)\n"},
		{"TLS", []string{"broker", "--set", "listeners=SSL://:9093"},
			"weir: listener SSL (SSL): an SSL listener needs a certificate: set ssl.keystore.location\n"},
		{"no such file", []string{"broker", "--config", "/no/such/file"},
			"weir: open /no/such/file: no such file or directory\n"},
		{"no value", []string{"config", "print", "--set", "x"}, "weir: --set x: must be key=value\n"},
		{"unknown command", []string{"brokr"}, "weir: unknown command \"brokr\" for \"weir\": did you mean broker?\n"},
		{"unknown flag", []string{"broker", "--colour", "1"}, "weir: unknown flag: --colour: see weir broker --help\n"},
		{"unknown sub-command", []string{"cluster", "show"}, "weir: unknown command \"show\" for \"weir cluster\": see weir cluster --help\n"},
		{"no such file, without --config", []string{"broker", "/none"},
			"weir: open /none: no such file or directory\n"},
		{"two configuration files", []string{"broker", "a", "--config", "b"},
			"weir: two configuration files were given, a and --config b: specify only one\n"},
	}
	for _, test := range tests {
		code, out, errs := output(nil, test.args...)
		if code != 1 || out != "" || errs != test.want {
			t.Errorf("%s: exit %d, %q, %q, want %q", test.name, code, out, errs, test.want)
		}
	}
}

// Every command has help that fits a terminal of 100 columns. Kafka's commands print that of
// Kafka's tools, which the tests of package tools compare.
func TestHelp(t *testing.T) {
	var check func(c *cobra.Command)
	check = func(c *cobra.Command) {
		if _, kafkas := tools.Find(c.Name()); kafkas {
			return
		}
		args := append(strings.Fields(c.CommandPath())[1:], "--help")
		code, out, errs := output(nil, args...)
		if code != 0 || errs != "" || !strings.Contains(out, "Usage:") || c.Short == "" {
			t.Errorf("%v: exit %d %q %q", args, code, out, errs)
		}
		if strings.Contains(out, "[=true") {
			t.Errorf("%v: a boolean flag shows a value:\n%s", args, out)
		}
		for line := range strings.Lines(out) {
			if len(line) > 101 {
				t.Errorf("%v: more than 100 columns: %s", args, line)
			}
		}
		for _, sub := range c.Commands() {
			check(sub)
		}
	}
	check(rootCommand(process{}))
	if code, out, _ := output(nil, "config"); code != 0 || !strings.Contains(out, "print ") {
		t.Errorf("config alone: exit %d %q", code, out)
	}
}

// start starts a broker in a process of its own and waits for its ready line.
func start(t *testing.T, dir string, settings ...string) (c *exec.Cmd, ready string, rest io.Reader) {
	t.Helper()
	args := []string{"broker", "--set", "listeners=PLAINTEXT://127.0.0.1:0", "--set", "log.dirs=" + dir}
	for _, setting := range settings {
		args = append(args, "--set", setting)
	}
	c = command(t, args...)
	c.Stderr = os.Stderr
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewReader(out)
	ready, err = lines.ReadString('\n')
	if err != nil {
		t.Fatalf("no ready line: %v, %v", err, c.Wait())
	}
	return c, ready, lines
}

// read returns the status and the body of a page.
func read(t *testing.T, url string) (int, string) {
	t.Helper()
	resp, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(body)
}

func TestReadyAndSignals(t *testing.T) {
	dir := t.TempDir()
	var cluster string
	for _, signal := range []os.Signal{syscall.SIGTERM, os.Interrupt} {
		c, ready, rest := start(t, dir)
		m := regexp.MustCompile(`^ready: broker 1 on PLAINTEXT://127\.0\.0\.1:[1-9]\d*, cluster (\S{22}), data ` +
			`(.+), (http://127\.0\.0\.1:[1-9]\d*), \d+ ms\n$`).FindStringSubmatch(ready)
		if m == nil || m[2] != dir || cluster != "" && m[1] != cluster {
			t.Fatalf("ready line: %q", ready)
		}
		pages := map[string]string{
			"/":               "No topics yet",
			"/healthz":        "ok\n",
			"/readyz":         "ok\n",
			"/readyz/in-sync": "ok\n",
			"/metrics":        "\ngo_goroutines ",
		}
		for page, want := range pages {
			if code, body := read(t, m[3]+page); code != http.StatusOK || !strings.Contains(body, want) {
				t.Errorf("%s: %d %q", page, code, body)
			}
		}
		if code, _ := read(t, m[3]+"/debug/pprof/"); code != http.StatusNotFound {
			t.Errorf("profiles: %d", code)
		}
		cluster = m[1]
		if err := c.Process.Signal(signal); err != nil {
			t.Fatal(err)
		}
		more, _ := io.ReadAll(rest)
		if err := c.Wait(); err != nil || len(more) > 0 {
			t.Errorf("%v: %v, and on standard output %q", signal, err, more)
		}
	}
}

// A second broker with the same data directory fails with a single line. The first one keeps
// running.
func TestLockedDirectory(t *testing.T) {
	dir := t.TempDir()
	first, _, _ := start(t, dir)
	second := command(t, "broker", "--set", "listeners=PLAINTEXT://127.0.0.1:0", "--set", "log.dirs="+dir)
	var errs bytes.Buffer
	second.Stderr = &errs
	err := second.Run()
	lines := strings.Split(strings.TrimSpace(errs.String()), "\n")
	if second.ProcessState.ExitCode() != 1 || !strings.HasPrefix(lines[len(lines)-1], "weir: ") ||
		!strings.Contains(lines[len(lines)-1], dir) {
		t.Errorf("%v: %q", err, errs.String())
	}
	if err := first.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := first.Wait(); err != nil {
		t.Error(err)
	}
}

// oneLine runs a broker that must fail to start with exit code 1 and a single line that contains
// all of want.
func oneLine(t *testing.T, what string, args []string, want ...string) {
	t.Helper()
	c := command(t, append([]string{"broker"}, args...)...)
	var out, errs bytes.Buffer
	c.Stdout = &out
	c.Stderr = &errs
	c.Run()
	text := errs.String()
	if c.ProcessState.ExitCode() != 1 || out.Len() > 0 || strings.Count(text, "\n") != 1 ||
		!strings.HasPrefix(text, "weir: ") {
		t.Errorf("%s: exit %d, %q, %q", what, c.ProcessState.ExitCode(), out.String(), text)
	}
	for _, w := range want {
		if !strings.Contains(text, w) {
			t.Errorf("%s: %q does not say %q", what, text, w)
		}
	}
}

// A broker that cannot start prints a single line with the cause.
func TestWhatKeepsItFromStarting(t *testing.T) {
	dir := t.TempDir()
	c, _, _ := start(t, dir)
	if err := c.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := c.Wait(); err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	listen := "listeners=PLAINTEXT://127.0.0.1:0"
	oneLine(t, "taken port", []string{"--set", "listeners=PLAINTEXT://" + listener.Addr().String(), "--set",
		"log.dirs=" + t.TempDir()}, listener.Addr().String(), "address already in use")
	oneLine(t, "another broker's data", []string{"--set", listen, "--set", "log.dirs=" + dir, "--set", "node.id=2"},
		dir, "belongs to broker 1")
	oneLine(t, "another cluster's data", []string{"--set", listen, "--set", "log.dirs=" + dir, "--set",
		"cluster.id=MkU3OEVBNTcwNTJENDM2Qg"}, dir, "belongs to cluster")
	oneLine(t, "a file", []string{"--set", listen, "--set", "log.dirs=" + file}, file, "not a directory")
	oneLine(t, "below a file", []string{"--set", listen, "--set", "log.dirs=" + filepath.Join(file, "data")}, file,
		"not a directory")
	oneLine(t, "another node, and no roles", []string{"--set", listen, "--set", "log.dirs=" + t.TempDir(), "--set",
		"controller.quorum.bootstrap.servers=" + listener.Addr().String()},
		"controller.quorum.bootstrap.servers="+listener.Addr().String(), "used together with process.roles")
	oneLine(t, "several", []string{"--set", listen, "--set",
		"log.dirs=" + filepath.Join(file, "a") + "," + filepath.Join(file, "b")}, file, "none of the other 1")
	if os.Getuid() != 0 {
		locked := t.TempDir()
		if err := os.Chmod(locked, 0o500); err != nil {
			t.Fatal(err)
		}
		oneLine(t, "no permission", []string{"--set", listen, "--set", "log.dirs=" + filepath.Join(locked, "data")},
			locked, "permission denied")
	}
}

// writeFile creates a file of a test, and returns its path.
func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
