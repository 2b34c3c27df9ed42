package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/eventlog"

	"weir/internal/sys/syserr"
)

const serviceName = "weir"

// runService runs the command line as a service, and returns false if the service manager of
// Windows has not started this process. Relative paths begin at the folder of the program, because
// the service manager starts all services in the system's folder.
func runService() bool {
	if is, err := svc.IsWindowsService(); err != nil || !is && hasOutput() {
		return false
	}
	// Without a registered source, the Event Viewer says before each line that its description cannot
	// be found (Microsoft's "Event Sources"). This fails if the source exists or the service's
	// account may not register it, and the log works all the same.
	_ = eventlog.InstallAsEventCreate(serviceName, eventlog.Error|eventlog.Warning|eventlog.Info)
	events, err := eventlog.Open(serviceName)
	if err != nil {
		return false
	}
	defer events.Close()
	err = svc.Run(serviceName, service{eventWriter{events}})
	if syserr.IsNoService(err) {
		return false
	}
	if err != nil {
		_ = events.Error(1, err.Error()) // there is no other place for it
	}
	return true
}

// hasOutput reports whether this process has a standard output. The services of Wine have none, and
// IsWindowsService does not recognize them.
func hasOutput() bool {
	kind, err := windows.GetFileType(windows.Handle(os.Stdout.Fd()))
	return err == nil && kind != windows.FILE_TYPE_UNKNOWN
}

// service runs the command line until it ends or the service manager stops it.
type service struct{ log eventWriter }

func (s service) Execute(_ []string, requests <-chan svc.ChangeRequest, status chan<- svc.Status) (bool, uint32) {
	// If this fails, the broker names the file that it does not find.
	if program, err := os.Executable(); err == nil {
		_ = os.Chdir(filepath.Dir(program))
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	managed = ctx
	ended := make(chan int, 1)
	go func() { ended <- run(os.Args[1:], process{out: s.log, err: s.log, environ: os.Environ()}) }()
	status <- svc.Status{State: svc.Running, Accepts: svc.AcceptStop | svc.AcceptShutdown}
	for {
		select {
		case code := <-ended:
			if ctx.Err() != nil && code == 128+int(syscall.SIGINT) {
				code = 0 // it was asked to stop
			}
			return code != 0, uint32(code)
		case r := <-requests:
			switch r.Cmd {
			case svc.Interrogate:
				status <- r.CurrentStatus
			case svc.Stop, svc.Shutdown:
				status <- svc.Status{State: svc.StopPending, WaitHint: 120_000}
				stop()
			}
		}
	}
}

// eventWriter writes lines of the log to the event log of Windows, because a service has no
// standard error.
type eventWriter struct{ events *eventlog.Log }

func (w eventWriter) Write(line []byte) (int, error) {
	text := string(line)
	write := w.events.Info
	switch {
	case strings.Contains(text, "level=ERROR"), strings.HasPrefix(text, "weir: "):
		write = w.events.Error
	case strings.Contains(text, "level=WARN"):
		write = w.events.Warning
	}
	return len(line), write(1, text)
}
