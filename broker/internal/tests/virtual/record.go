package virtual

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

// record is the testing.TB of a story. It collects failures, so that a known one can be expected.
// Its files are written without a buffer, so that they are complete after a panic too.
type record struct {
	testing.TB
	dir           string
	schedule, log *os.File // the log has the lines of the schedule too
	began         time.Time
	elapsed       time.Duration

	mu       sync.Mutex
	failures []string
}

func newRecord(t *testing.T) *record {
	t.Helper()
	parent := cmp.Or(os.Getenv("WEIR_VIRTUAL_DIR"), os.TempDir())
	if err := os.MkdirAll(parent, 0o755); err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp(parent, regexp.MustCompile(`\W`).ReplaceAllString(t.Name(), "-")+"-")
	if err != nil {
		t.Fatal(err)
	}
	t.Log("after a failure, the schedule, the merged logs and the nodes' files are in", dir)
	schedule, err1 := os.Create(filepath.Join(dir, "schedule.txt"))
	log, err2 := os.Create(filepath.Join(dir, "log.txt"))
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		err := errors.Join(schedule.Close(), log.Close())
		if !t.Failed() {
			err = errors.Join(err, os.RemoveAll(dir))
		}
		if err != nil {
			t.Error(err)
		}
	})
	return &record{dir: dir, schedule: schedule, log: log}
}

// report passes the failures on to a test.
func (r *record) report(t *testing.T) {
	t.Helper()
	if len(r.failures) > 0 {
		t.Error(strings.Join(r.failures, "\n"))
	}
	if len(r.failures) > 0 || testing.Verbose() {
		t.Logf("schedule:\n%s", r.read(r.schedule))
	}
}

func (r *record) read(f *os.File) string {
	text, err := os.ReadFile(f.Name())
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func (r *record) save(name string, text []byte) {
	if err := os.WriteFile(filepath.Join(r.dir, name), text, 0o644); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
}

// clock returns the virtual time since the beginning.
func (r *record) clock() string {
	d := time.Since(r.began)
	return fmt.Sprintf("%02d:%s", int(d.Hours()), time.Time{}.Add(d).Format("04:05.000"))
}

// Logf adds a line to the schedule.
func (r *record) Logf(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	fmt.Fprintln(r.schedule, r.clock(), line)
	fmt.Fprintln(r.log, r.clock(), "==", line)
}

// Errorf fails the story.
func (r *record) Errorf(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.Logf("FAILURE: %s", text)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failures = append(r.failures, text); len(r.failures) == 1 {
		r.save("goroutines.txt", stacks())
	}
}

// Fatalf fails and ends the story.
func (r *record) Fatalf(format string, args ...any) {
	r.Errorf(format, args...)
	runtime.Goexit()
}

// Error is like Errorf.
func (r *record) Error(args ...any) { r.Errorf("%s", fmt.Sprint(args...)) }

// Fatal is like Fatalf.
func (r *record) Fatal(args ...any) { r.Fatalf("%s", fmt.Sprint(args...)) }

// Failed reports whether the story has failed.
func (r *record) Failed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.failures) > 0
}

// Must ends the story after an error.
func (r *record) Must(err error) {
	if err != nil {
		r.Fatal(err)
	}
}

// Logged returns how often a text occurs in the merged log.
func (r *record) Logged(text string) int { return strings.Count(r.read(r.log), text) }

// logger returns a logger that writes to the merged log, except while isMuted returns true.
func (r *record) logger(name string, isMuted func() bool) *slog.Logger {
	level := slog.LevelInfo
	if os.Getenv("WEIR_VIRTUAL_DEBUG") == "1" {
		level = slog.LevelDebug
	}
	return slog.New(slog.NewTextHandler(logWriter{r, name, isMuted}, &slog.HandlerOptions{
		Level: level,
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		},
	}))
}

type logWriter struct {
	*record
	name    string
	isMuted func() bool
}

func (w logWriter) Write(line []byte) (_ int, err error) {
	if !w.isMuted() {
		_, err = fmt.Fprintf(w.log, "%s %s %s", w.clock(), w.name, line)
	}
	return len(line), err
}
