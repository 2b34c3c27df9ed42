package clients

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	compat "weir/compat-tests"
)

// process is a running driver or kcat.
type process struct {
	cmd     *exec.Cmd
	input   io.WriteCloser
	logFile string
	exited  chan struct{} // closed after all output has been read
	err     error         // why it has exited, if not with status 0; valid after exited
}

// start starts a process, and calls read until the end of its output.
func start(t testing.TB, cmd *exec.Cmd, read func(*bufio.Reader) error) *process {
	t.Helper()
	p := &process{cmd: cmd, logFile: filepath.Join(t.TempDir(), "stderr"), exited: make(chan struct{})}
	log, err := os.Create(p.logFile)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd.Stderr, cmd.SysProcAttr = log, compat.DieWithParent()
	output, err := cmd.StdoutPipe()
	if err == nil {
		p.input, err = cmd.StdinPipe()
	}
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatalf("cannot start the client: %v", err)
	}
	go func() {
		defer close(p.exited)
		var err error
		for lines := bufio.NewReader(output); err == nil; {
			err = read(lines)
		}
		if !errors.Is(err, io.EOF) {
			p.err = err
			p.kill()
		}
		p.err = errors.Join(p.err, cmd.Wait())
	}()
	t.Cleanup(func() {
		p.kill()
		if <-p.exited; t.Failed() && p.log() != "" {
			t.Log(filepath.Base(cmd.Path), p.log())
		}
	})
	return p
}

func (p *process) kill() { _ = p.cmd.Process.Kill() } // fails only if the process has exited

// log returns the end of the standard error, as the suffix of a message.
func (p *process) log() string {
	text, _ := os.ReadFile(p.logFile)                                                           // the test may have ended
	text = bytes.TrimPrefix(text, []byte("% Reading configuration from file "+os.DevNull+"\n")) // from every kcat
	if len(text) == 0 {
		return ""
	}
	return "\nthe end of its standard error:\n" + string(text[max(0, len(text)-3000):])
}

// stopped waits until the process has exited, and returns that as an error.
func (p *process) stopped() error {
	<-p.exited
	if p.err == nil {
		return ErrStopped
	}
	return fmt.Errorf("%w: %w", ErrStopped, p.err)
}

// wait waits for a process that was asked to exit. If ctx ends first, it kills the process.
func (p *process) wait(ctx context.Context) error {
	defer context.AfterFunc(ctx, p.kill)()
	if <-p.exited; p.err != nil {
		return fmt.Errorf("%w%s", errors.Join(p.err, ctx.Err()), p.log())
	}
	return nil
}

// close waits for a process that was asked to close its client. At the end of a test, brokers and
// proxies may be gone, so the process is killed instead.
func (p *process) close(t testing.TB) error {
	ctx, cancel := context.WithTimeout(t.Context(), compat.WaitLimit)
	defer cancel()
	return p.wait(ctx)
}

// consumeFor lets c report the log and the exit of the process.
func (p *process) consumeFor(c *Consumer) {
	c.log = p.log
	go func() { c.exited(p.stopped()) }()
}
