//go:build unix

package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// ephemeralProcess is a broker with --ephemeral, as a test in any language starts it.
type ephemeralProcess struct {
	*exec.Cmd
	addresses map[string]string
	log       *bytes.Buffer // complete when the process has ended
}

// startEphemeral starts a broker that puts its temporary directory into the directory temp.
func startEphemeral(t *testing.T, temp string, input io.Reader, args ...string) *ephemeralProcess {
	t.Helper()
	p := &ephemeralProcess{Cmd: command(t, append(args, "--ephemeral")...), log: &bytes.Buffer{}}
	p.Env = append(p.Env, "TMPDIR="+temp)
	p.Stdin = input
	p.Stderr = p.log
	out, err := p.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	if err := json.NewDecoder(out).Decode(&p.addresses); err != nil {
		t.Fatalf("no line of JSON: %v, %v\n%s", err, p.Wait(), p.log)
	}
	return p
}

// pipe returns a pipe for standard input. It stays open until the test closes the writer or ends.
func pipe(t *testing.T) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		r.Close()
		w.Close()
	})
	return r, w
}

// end waits until the process has ended, for the reason in its log.
func (p *ephemeralProcess) end(t *testing.T, reason string) {
	t.Helper()
	if err := p.Wait(); err != nil || strings.Count(p.log.String(), "msg=stopping ") != 1 || !strings.Contains(p.log.String(), reason) {
		t.Errorf("%v, want the end because of %s:\n%s", err, reason, p.log)
	}
}

func (p *ephemeralProcess) get(t *testing.T, address, path, want string) {
	t.Helper()
	if status, body := read(t, p.addresses[address]+path); status != http.StatusOK || !strings.Contains(body, want) {
		t.Errorf("%s%s: status %d, %s", address, path, status, body)
	}
}

func wantEntries(t *testing.T, dir string, want int) {
	t.Helper()
	if all, err := os.ReadDir(dir); err != nil || len(all) != want {
		t.Errorf("%s has the entries %v, %v, want %d", dir, all, err, want)
	}
}

const inputClosed = "standard input was closed"

// A test gets all addresses from one line. The broker ignores Ctrl-C, ends with its standard input,
// and leaves nothing.
func TestEphemeral(t *testing.T) {
	t.Parallel()
	temp := t.TempDir()
	input, writer := pipe(t)
	p := startEphemeral(t, temp, input, "broker")
	if len(p.addresses) != 6 || !strings.HasPrefix(p.addresses["bootstrap_servers"], "127.0.0.1:") {
		t.Errorf("addresses %v", p.addresses)
	}
	wantEntries(t, temp, 1)
	record := `{"records": [{"value": {"item": "tea"}}]}`
	resp, err := http.Post(p.addresses["rest_url"]+"/topics/orders", "application/vnd.kafka.json.v2+json", strings.NewReader(record))
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Errorf("a record for a new topic: %v, %v", resp, err)
	}
	p.get(t, "rest_url", "/topics", `["orders"]`)
	p.get(t, "schema_registry_url", "/subjects", "[]")
	if err := p.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if resp, err := http.Post(p.addresses["reset_url"], "", nil); err != nil || resp.StatusCode != http.StatusOK {
		t.Errorf("reset: %v, %v", resp, err)
	}
	p.get(t, "rest_url", "/topics", "[]")
	p.get(t, "console_url", "/readyz", "ok")
	writer.Close()
	p.end(t, inputClosed)
	wantEntries(t, temp, 0)
}

// After the death of a test, nobody reads the output of the broker. A helper that closes standard
// input may send a signal at the same time.
func TestEphemeralAfterDeathOfTest(t *testing.T) {
	t.Parallel()
	temp := t.TempDir()
	input, writer := pipe(t)
	c := command(t, "broker", "--ephemeral")
	c.Env = append(c.Env, "TMPDIR="+temp)
	c.Stdin = input
	out, reader := pipe(t)
	c.Stdout, c.Stderr = reader, reader
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	reader.Close()
	for text := ""; !strings.Contains(text, "reset_url"); {
		part := make([]byte, 1000)
		n, err := out.Read(part)
		if err != nil {
			t.Fatal(err, text)
		}
		text += string(part[:n])
	}
	out.Close()
	writer.Close()
	if err := c.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := c.Wait(); err != nil {
		t.Error(err)
	}
	wantEntries(t, temp, 0)
}

// The next broker removes what a killed broker has left. It does not touch running brokers.
func TestEphemeralAfterKill(t *testing.T) {
	t.Parallel()
	temp := t.TempDir()
	input, writer := pipe(t)
	running := startEphemeral(t, temp, input, "broker")
	killed := startEphemeral(t, temp, input, "broker")
	if err := killed.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = killed.Wait()
	wantEntries(t, temp, 2)

	input, end := pipe(t)
	next := startEphemeral(t, temp, input, "broker")
	end.Close()
	next.end(t, inputClosed)
	wantEntries(t, temp, 1)
	running.get(t, "rest_url", "/topics", "[]")
	writer.Close()
	running.end(t, inputClosed)
	wantEntries(t, temp, 0)
}

// Without a pipe or socket at standard input, the broker says so, and Ctrl-C stops it. It never
// removes a directory that the user has named, and its settings do not win over the user's.
func TestEphemeralWithSettings(t *testing.T) {
	t.Parallel()
	for _, setting := range []string{"log.dirs", "log.dir"} {
		temp := t.TempDir()
		data := filepath.Join(t.TempDir(), "data")
		p := startEphemeral(t, temp, nil, "broker", "--set", setting+"="+data, "--set", "listeners=PLAINTEXT://localhost:0",
			"--set", "schema.registry.listeners=", "--set", "reset.enable=false")
		if !strings.HasPrefix(p.addresses["bootstrap_servers"], "localhost:") || p.addresses["schema_registry_url"] != "" ||
			p.addresses["reset_url"] != "" || p.addresses["rest_url"] == "" {
			t.Errorf("addresses %v", p.addresses)
		}
		wantEntries(t, temp, 0)
		if err := p.Process.Signal(os.Interrupt); err != nil {
			t.Fatal(err)
		}
		p.end(t, "reason=interrupt")
		if !strings.Contains(p.log.String(), "standard input is neither a pipe nor a socket") {
			t.Errorf("the log does not say how to stop the broker:\n%s", p.log)
		}
		if all, err := os.ReadDir(data); err != nil || len(all) == 0 {
			t.Errorf("%s: the user's directory has the entries %v, %v", setting, all, err)
		}
	}
}

// The brokers of a cluster are reset together. The first has the ports that the user has named.
func TestEphemeralCluster(t *testing.T) {
	t.Parallel()
	temp := t.TempDir()
	input, writer := pipe(t)
	p := startEphemeral(t, temp, input, "broker", "--nodes", "3", "--set", "listeners=PLAINTEXT://localhost:0")
	brokers := strings.Split(p.addresses["bootstrap_servers"], ",")
	if len(brokers) != 3 || !strings.HasPrefix(brokers[2], "localhost:") {
		t.Errorf("the brokers are %q", brokers)
	}
	record := `{"records": [{"value": 1}]}`
	for range 2 {
		resp, err := http.Post(p.addresses["rest_url"]+"/topics/orders", "application/vnd.kafka.json.v2+json", strings.NewReader(record))
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("a record for a new topic: %v, %v", resp, err)
		}
		if body, err := io.ReadAll(resp.Body); err != nil || !strings.Contains(string(body), `"offset":0`) {
			t.Errorf("the record is not the first of its topic: %s, %v", body, err)
		}
		if resp, err = http.Post(p.addresses["reset_url"], "", nil); err != nil || resp.StatusCode != http.StatusOK {
			t.Errorf("reset: %v, %v", resp, err)
		}
	}
	writer.Close()
	p.end(t, inputClosed)
	wantEntries(t, temp, 0)
	for _, wrong := range [][2]string{{"--nodes=0", "at least 1"}, {"--set=node.id=7", "node.id cannot be set"},
		{"--set=log.dirs=a,b", "a single directory"}} {
		c := command(t, "broker", "--ephemeral", "--nodes", "2", wrong[0])
		c.Env = append(c.Env, "TMPDIR="+temp)
		c.Dir = t.TempDir()
		if out, err := c.CombinedOutput(); err == nil || !strings.Contains(string(out), wrong[1]) {
			t.Errorf("%s: %v\n%s", wrong[0], err, out)
		}
		wantEntries(t, temp, 0)
	}
}

// A branch can be ephemeral too. Node.js passes a socket as standard input.
func TestEphemeralBranch(t *testing.T) {
	t.Parallel()
	temp := t.TempDir()
	fixtures := t.TempDir()
	if err := os.WriteFile(filepath.Join(fixtures, "topics.jsonl"), []byte(`{"topic": "orders"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	syscall.ForkLock.RLock() // no other process may inherit the sockets
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(pair[0])
		syscall.CloseOnExec(pair[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		t.Fatal(err)
	}
	input, other := os.NewFile(uintptr(pair[0]), "input"), os.NewFile(uintptr(pair[1]), "other")
	defer input.Close()
	source := startEphemeral(t, temp, input, "broker", "--fixtures", fixtures, "--emulate", "3.9")
	branch := startEphemeral(t, temp, input, "branch", source.addresses["bootstrap_servers"])
	branch.get(t, "rest_url", "/topics", `["orders"]`)
	other.Close()
	source.end(t, inputClosed)
	branch.end(t, inputClosed)
	wantEntries(t, temp, 0)
}

// A broker with wrong settings removes its directory too.
func TestEphemeralDoesNotStart(t *testing.T) {
	t.Parallel()
	temp := t.TempDir()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for _, setting := range []string{"num.partitions=0", "listeners=PLAINTEXT://" + taken.Addr().String(), "fixtures=/none"} {
		c := command(t, "broker", "--ephemeral", "--set", setting)
		c.Env = append(c.Env, "TMPDIR="+temp)
		if out, err := c.Output(); err == nil || len(out) > 0 {
			t.Errorf("%s: %v, %s", setting, err, out)
		}
		wantEntries(t, temp, 0)
	}
}

func TestEphemeralRejectsMisspelledConfig(t *testing.T) {
	t.Parallel()
	const misspelled = "auto.create.topic.enable=false"
	for set, meant := range map[string]string{
		misspelled: "auto.create.topics.enable",
		"schema.registry.compatibilty.level=NONE": "schema.registry.schema.compatibility.level",
	} {
		out, err := command(t, "broker", "--ephemeral", "--set", set).CombinedOutput()
		if err == nil || !strings.HasSuffix(string(out), "did you mean "+meant+"?\n") {
			t.Errorf("%v, %s", err, out)
		}
	}
	input, _ := pipe(t)
	startEphemeral(t, t.TempDir(), input, "broker", "--override", misspelled, "--set", "group.share.enable=true") // of Kafka 4.1
}

// Only on a test broker does test.timing=kafka change other defaults.
func TestKafkasTiming(t *testing.T) {
	t.Parallel()
	const variable, delay = "WEIR_TEST_TIMING=kafka", "group.initial.rebalance.delay.ms"
	for name, tc := range map[string]struct {
		environ, sets []string
		isEphemeral   bool
		delay         int
		isKafka       bool
	}{
		"default":          {isEphemeral: true},
		"variable":         {environ: []string{variable}, isEphemeral: true, delay: 3000, isKafka: true},
		"empty variable":   {environ: []string{"WEIR_TEST_TIMING="}, isEphemeral: true},
		"explicit timing":  {environ: []string{variable}, sets: []string{"test.timing=quick"}, isEphemeral: true},
		"explicit delay":   {sets: []string{delay + "=7", "test.timing=kafka"}, isEphemeral: true, delay: 7, isKafka: true},
		"any other broker": {environ: []string{variable}, delay: 3000},
	} {
		flags := settingFlags{sets: append(tc.sets, "log.dirs="+t.TempDir()), ephemeral: ephemeralBroker{on: tc.isEphemeral}}
		s, _, err := flags.resolve(tc.environ)
		if err != nil {
			t.Fatal(err)
		}
		if s.Int(delay) != tc.delay || s.Bool("internal.kafka.timing") != tc.isKafka {
			t.Errorf("%s: the delay is %d, and Kafka's errors are %v", name, s.Int(delay), s.Bool("internal.kafka.timing"))
		}
	}
}

// The services of a broker forget what a test has done, but schema ids stay readable. A directory
// that was not created for tests is not reset.
func TestResetOfServices(t *testing.T) {
	t.Parallel()
	post := func(address, body string, status int, want string) {
		t.Helper()
		kind := "application/vnd.kafka.json.v2+json"
		if strings.Contains(address, "/subjects/") {
			kind = "application/json"
		}
		resp, err := http.Post(address, kind, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if got, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != status || !strings.Contains(string(got), want) {
			t.Fatalf("%s: status %d, %v: %s", address, resp.StatusCode, err, got)
		}
	}
	data := t.TempDir()
	input, writer := pipe(t)
	p := startEphemeral(t, t.TempDir(), input, "broker", "--set", "log.dirs="+data)
	rest, reset := p.addresses["rest_url"], p.addresses["reset_url"]
	post(p.addresses["schema_registry_url"]+"/subjects/s/versions", `{"schema": "\"long\""}`, http.StatusOK, `"id":1`)
	for _, topic := range []string{"first", "second"} {
		post(reset+"?members=all", "", http.StatusOK, "")
		post(rest+"/consumers/g", `{"name": "c"}`, http.StatusOK, "")
		post(rest+"/topics/"+topic, `{"records": [{"value": 1}]}`, http.StatusOK, `"offset":0`)
		p.get(t, "rest_url", "/topics", `["`+topic+`"]`)
		p.get(t, "schema_registry_url", "/schemas/ids/1", "long")
		p.get(t, "schema_registry_url", "/subjects", "[]")
	}
	post(reset+"?members=some", "", http.StatusBadRequest, "members=all")
	if err := os.Remove(filepath.Join(data, "created-for-tests")); err != nil {
		t.Fatal(err)
	}
	post(reset, "", http.StatusForbidden, "was not created for tests")
	p.get(t, "rest_url", "/topics", `["second"]`)
	writer.Close()
	p.end(t, inputClosed)
}
