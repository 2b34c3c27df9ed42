package testrun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"

	"weir/broker/control"
	"weir/internal/text/variables"
)

// Options describe a run.
type Options struct {
	BrokerArgs []string // for weir broker --ephemeral
	Command    []string // the program and its arguments
	Environ    []string // before the broker's addresses are added
	Report     string   // the file for the broker's report if the command fails, or ""

	// The command's streams. nil stands for the null device.
	Stdin          io.Reader
	Stdout, Stderr io.Writer

	// Around may use the broker before, while and after it calls runCommand. Its error is that of Run. It may be nil.
	Around func(control Control, runCommand func()) error
}

// Result describes how a run has ended.
type Result struct {
	// ExitCode is the command's, as in a shell: 128+n for a signal, and 126 or 127 if it did not start.
	ExitCode int
	// Interrupted tells that this process got a signal to stop. The command may still have succeeded.
	Interrupted bool
	// Unused tells that no client has used the broker or its services. It is false if that is unknown.
	Unused bool
	// Summary is the broker's summary if the command has failed, and ctx was not canceled.
	Summary string
	// Remarks are for the user: why the command did not start, mistaken configs, where the report is, and what to do about Unused.
	Remarks []string
}

// Run runs a command with a new broker, and returns when the broker and all processes of the command have
// ended. Meanwhile, it passes signals on to the command. Canceling ctx kills the command's processes, and is
// no error. An error means that Weir has failed.
func Run(ctx context.Context, o Options) (r Result, err error) {
	signals := make(chan os.Signal, len(stopSignals))
	defer notify(signals, stopSignals...)()
	defer notify(interrupts, os.Interrupt)()

	if o.Report != "" {
		if err := prepareReport(o.Report); err != nil {
			return r, err
		}
	}
	b, err := startBroker(o)
	if err != nil {
		return r, err
	}
	var inUse sync.Mutex
	defer b.abortAfterSignal(&inUse)()
	var before *control.Summary
	ready := make(chan struct{})
	go func() {
		defer close(ready)
		<-b.announced
		before, _ = b.addresses.Control.summary(ctx) // without it, Unused is unknown
	}()
	select {
	case <-ready:
		if b.addresses.Bootstrap == "" {
			return r, cmp.Or(b.stop(), errors.New("the broker has no listener for clients: check its listeners and process.roles"))
		}
	case s := <-signals:
		_ = b.stop() // the run has ended for another reason
		return Result{ExitCode: codeOfSignal(s), Interrupted: true}, nil
	case <-ctx.Done():
		_ = b.stop() // as above
		return Result{ExitCode: codeOfSignal(syscall.SIGKILL)}, nil
	}

	o.Environ = b.addresses.export(o.Environ, o.BrokerArgs)
	var hasRun bool
	run := func() {
		inUse.Lock()
		defer inUse.Unlock()
		defer b.announceEnd(o.Stderr)()
		r, hasRun, err = runCommand(ctx, o, signals)
	}
	if o.Around == nil {
		run()
	} else if failure := o.Around(b.addresses.Control, run); failure != nil {
		err = failure
	}
	r.Interrupted = r.Interrupted || len(signals) > 0
	if hasRun && ctx.Err() == nil {
		r.describeUse(ctx, b.addresses, before)
		if o.Report != "" && r.ExitCode != 0 {
			r.Remarks = append(r.Remarks, b.addresses.Control.saveReport(ctx, o.Report))
		}
	}
	err = cmp.Or(err, b.stop())
	r.Remarks = slices.Concat(b.log.warnings, r.Remarks)
	r.Interrupted = r.Interrupted || len(signals) > 0
	if b.isAborted.Load() {
		if err = nil; len(signals) > 0 { // the command has not got it
			r.ExitCode = codeOfSignal(<-signals)
		}
	}
	return r, err
}

// describeUse adds what the broker knows about the command. before is nil if it is unknown.
func (r *Result) describeUse(ctx context.Context, a addresses, before *control.Summary) {
	after, err := a.Control.summary(ctx)
	if err != nil {
		if r.ExitCode != 0 {
			r.Remarks = append(r.Remarks, "cannot get the broker's summary: "+err.Error())
		}
		return
	}
	if r.ExitCode != 0 {
		r.Summary = after.Text
	}
	if before == nil || after.Uses != before.Uses { // the fixtures are uses too
		return
	}
	if after.Rejection != "" {
		r.Remarks = append(r.Remarks, "no Kafka client has authenticated to the test broker: "+after.Rejection+
			". Use the security configs in "+variables.Addresses)
	} else if r.Unused = true; !r.Interrupted { // otherwise the tests may not have begun
		r.Remarks = append(r.Remarks, a.adviceIfUnused())
	}
}

// self returns a command that runs this program, whatever its file is called.
func self(environ []string, args ...string) (*exec.Cmd, error) {
	path, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("cannot find the file of this program: %w", err)
	}
	// A nil Env would stand for the environment of this process.
	return &exec.Cmd{Path: path, Args: append([]string{"weir"}, args...), Env: append([]string{}, environ...)}, nil
}
