package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	weirtest "weir/testing/go"
)

// trial is a scene at one size. Its methods must run inside try, which they leave after an error.
type trial struct {
	interfaceOptions
	dir      string
	n        int // the size
	server   *testServer
	ctx      context.Context
	cleanups []func()
}

var errTimeLimit = errors.New("the time limit was exceeded")

// trialFailure is the panic that try turns into an error.
type trialFailure struct{ error }

func check(err error) {
	if err != nil {
		panic(trialFailure{err})
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

// expect checks the completeness of a result.
func expect(what string, got, want int) {
	if got != want {
		check(fmt.Errorf("the result has %d %s instead of %d", got, what, want))
	}
}

func expectText(text []byte, part string, want int) {
	expect(fmt.Sprintf("times %q", part), bytes.Count(text, []byte(part)), want)
}

// try runs work with a time limit, and then the cleanups that work has added. Calls may be nested.
func (t *trial) try(limit time.Duration, work func()) (err error) {
	outerContext, outerCleanups := t.ctx, t.cleanups
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	t.ctx, t.cleanups = ctx, nil
	defer func() {
		switch failure := recover().(type) {
		case nil:
		case trialFailure:
			if err = failure.error; ctx.Err() != nil {
				err = fmt.Errorf("%w (%v)", errTimeLimit, limit)
			}
		default:
			panic(failure)
		}
		for _, cleanup := range slices.Backward(t.cleanups) {
			cleanup()
		}
		t.ctx, t.cleanups = outerContext, outerCleanups
	}()
	work()
	return nil
}

func (t *trial) cleanUp(f func()) { t.cleanups = append(t.cleanups, f) }

func (t *trial) cleanUpOrWarn(f func() error) {
	t.cleanUp(func() {
		if err := f(); err != nil {
			fmt.Fprintln(os.Stderr, "bench:", err)
		}
	})
}

func (t *trial) tempDir() string {
	dir := must(os.MkdirTemp(t.dir, "trial-"))
	t.cleanUpOrWarn(func() error { return os.RemoveAll(dir) })
	return dir
}

// write creates a file in the scene's directory, and returns its path.
func (t *trial) write(name string, content []byte) string {
	path := filepath.Join(t.dir, name)
	check(os.MkdirAll(filepath.Dir(path), 0o755))
	check(os.WriteFile(path, content, 0o600))
	return path
}

// testServer is an ephemeral broker with its services.
type testServer struct {
	*broker
	urls weirtest.Broker
}

// placeServer returns a server that has not been started. The caller sets its args.
func (t *trial) placeServer(name string) *broker {
	b := must(placeBroker(name, t.dir))
	t.cleanUpOrWarn(b.remove)
	return b
}

// startWeir starts an ephemeral broker, whose data survives a restart.
func (t *trial) startWeir(flags ...string) *testServer {
	s := &testServer{broker: t.placeServer("weir")}
	s.args = append([]string{t.binary, "broker", "--ephemeral", "--set", "listeners=PLAINTEXT://" + s.addr(),
		"--set", "log.dirs=" + s.dataDir()}, flags...)
	t.launch(s)
	return s
}

// launch waits for the line with the broker's addresses, because polling would cost it CPU time.
func (t *trial) launch(s *testServer) {
	check(s.start())
	select {
	case line := <-s.firstLine:
		check(json.Unmarshal(line, &s.urls))
	case <-s.exited:
		check(s.checkRunning())
	case <-t.ctx.Done():
		check(t.ctx.Err())
	}
}

func startServer(t *trial) { t.server = t.startWeir() }

// restart returns the CPU time of a new process of the scene's broker, until it has done some work.
func (t *trial) restart(work func()) float64 {
	check(t.server.stop(true))
	t.launch(t.server)
	work()
	return must(t.server.cpu())
}

// settle waits for the background work of a server, and returns its CPU time since its start.
func settle(b *broker) float64 {
	const pause, idleShare, maxPauses = 20 * time.Millisecond, 0.02, 100
	now := must(b.cpu())
	for range maxPauses {
		time.Sleep(pause) // no event marks the end of that work
		before := now
		if now = must(b.cpu()); now-before < idleShare*pause.Seconds() {
			break
		}
	}
	return now
}

// costOf returns the CPU time that a server needs for work, including what it does in the background.
func costOf(b *broker, work func()) float64 {
	before := settle(b)
	work()
	return settle(b) - before
}

// run returns the output of a command, and the CPU time of the command and the scene's broker. input is a
// file of the scene, or empty. The output goes to a file, because the cost of a pipe depends on its reader.
func (t *trial) run(input string, args ...string) (output []byte, used float64) {
	cmd := exec.CommandContext(t.ctx, args[0], args[1:]...)
	var log strings.Builder
	file := must(os.Create(filepath.Join(t.tempDir(), "output")))
	defer file.Close()
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr, cmd.WaitDelay = file, &log, diesWithParent, time.Second
	if input != "" {
		in := must(os.Open(filepath.Join(t.dir, input)))
		defer in.Close()
		cmd.Stdin = in
	}
	used = costOf(t.server.broker, func() {
		if err := cmd.Run(); err != nil {
			check(fmt.Errorf("%s: %w\n%s", cmd, err, &log))
		}
	})
	return must(os.ReadFile(file.Name())), used + (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
}

// tool returns the arguments of a command for the scene's broker.
type tool func(t *trial, args ...string) []string

func weirTool(t *trial, args ...string) []string {
	return slices.Concat([]string{t.binary}, args, []string{"--bootstrap-server", t.server.addr()})
}

func kcatTool(t *trial, args ...string) []string {
	return append([]string{"kcat", "-q", "-b", t.server.addr()}, args...)
}

// prints is a probe of a command whose output has part once for each item of the scene.
func prints(name, part string, program tool, args ...string) probe {
	return probe{name: name, run: func(t *trial) float64 {
		output, used := t.run("", program(t, args...)...)
		expectText(output, part, t.n)
		return used
	}}
}

// request returns the body of a successful response.
func (t *trial) request(method, url, mediaType string, body object) []byte {
	var data []byte
	if body != nil {
		data = must(json.Marshal(body))
	}
	r := must(http.NewRequestWithContext(t.ctx, method, url, bytes.NewReader(data)))
	r.Header.Set("Content-Type", mediaType)
	if method == http.MethodGet {
		r.Header.Set("Accept", mediaType)
	}
	response := must(http.DefaultClient.Do(r))
	defer response.Body.Close()
	text := must(io.ReadAll(response.Body))
	if response.StatusCode >= 300 {
		check(fmt.Errorf("%s %s: %s: %.500s", method, url, response.Status, text))
	}
	return text
}

type object = map[string]any

func (t *trial) get(url string) []byte { return t.request(http.MethodGet, url, "*/*", nil) }

func (t *trial) post(url string, body object) []byte {
	return t.request(http.MethodPost, url, "application/json", body)
}
