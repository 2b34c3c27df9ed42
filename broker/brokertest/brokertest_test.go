package brokertest

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"

	"weir/internal/report/status"
)

// alive returns how many brokers serve, as a client of the broker at addr reads it.
func alive(t testing.TB, addr string) int {
	t.Helper()
	s, err := status.Read(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for _, m := range s.Members {
		if m.Broker == "alive" {
			n++
		}
	}
	return n
}

func TestStart(t *testing.T) {
	for _, name := range []string{"a", "with, a comma"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if n := alive(t, Start(t).Addr()); n != 1 {
				t.Errorf("%d brokers are alive, want 1", n)
			}
		})
	}
}

func TestStartClusterAndRestart(t *testing.T) {
	c := StartCluster(t, 3)
	if n := alive(t, c.Addrs()[0]); n != 3 {
		t.Errorf("%d brokers are alive, want 3", n)
	}
	if err := c.Stop(2); err != nil {
		t.Fatal(err)
	}
	if n := len(c.Addrs()); n != 2 {
		t.Errorf("after a stop there are %d addresses, want 2", n)
	}
	if err := c.Restart(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	if err := c.Wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	if n := alive(t, c.Broker(2).Addr()); n != 3 {
		t.Errorf("after a restart %d brokers are alive, want 3", n)
	}
}

func TestSettings(t *testing.T) {
	const delay = "group.initial.rebalance.delay.ms"
	if got := resolve(t, slog.Default(), gather(nil).set).Int(delay); got != 0 {
		t.Errorf("%s is %d without options, want 0", delay, got)
	}
	if got := resolve(t, slog.Default(), gather([]Option{Set(delay, "1"), Set(delay, "2")}).set).Int(delay); got != 2 {
		t.Errorf("%s is %d, want the last value that was set, 2", delay, got)
	}
}

// recorder is a testing.TB that records what happens to the test.
type recorder struct {
	testing.TB
	cleanups []func()
	failed   bool
	output   strings.Builder
}

func (r *recorder) Helper()                  {}
func (r *recorder) Failed() bool             { return r.failed }
func (r *recorder) Cleanup(f func())         { r.cleanups = append(r.cleanups, f) }
func (r *recorder) Context() context.Context { return context.Background() }

func (r *recorder) Logf(format string, args ...any) { fmt.Fprintf(&r.output, format+"\n", args...) }

func (r *recorder) Errorf(format string, args ...any) {
	r.failed = true
	r.Logf(format, args...)
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.Errorf(format, args...)
	panic(r)
}

// record runs test as the testing package would, and returns its output.
func record(test func(t *recorder)) string {
	r := &recorder{}
	func() {
		defer func() {
			if p := recover(); p != nil && p != any(r) {
				panic(p)
			}
		}()
		test(r)
	}()
	for len(r.cleanups) > 0 { // a cleanup can add another
		last := r.cleanups[len(r.cleanups)-1]
		r.cleanups = r.cleanups[:len(r.cleanups)-1]
		last()
	}
	return r.output.String()
}

func TestErrorsAreOneSentence(t *testing.T) {
	for _, c := range []struct {
		want string
		test func(t *recorder)
	}{
		{"did you mean auto.create.topics.enable?", func(t *recorder) { Start(t, Set("auto.create.topic.enable", "false")) }},
		{"auto.create.topics.enable=maybe: must be true or false", func(t *recorder) { StartCluster(t, 3, Set("auto.create.topics.enable", "maybe")) }},
		{"brokertest: log.dirs cannot be set for a cluster", func(t *recorder) { StartCluster(t, 3, Set("log.dirs", "x")) }},
		{"brokertest: StartCluster needs at least 1 broker, not 0", func(t *recorder) { StartCluster(t, 0) }},
	} {
		got := record(c.test)
		first, rest, _ := strings.Cut(got, "\n")
		if !strings.HasPrefix(first, "brokertest: ") || !strings.Contains(first, c.want) || strings.TrimSpace(rest) != "" {
			t.Errorf("got %q, want one line that says %q", got, c.want)
		}
	}
}

// sendGarbage makes the broker at addr log a line: it closes the connection because of what it
// reads.
func sendGarbage(t testing.TB, addr string) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatalf("%v", err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\n\r\n"); err != nil {
		t.Fatalf("%v", err)
	}
	io.Copy(io.Discard, conn)
}

func TestLogsOfAFailedTest(t *testing.T) {
	var dir string
	run := func(fail bool) string {
		return record(func(t *recorder) {
			dir = directory(t)
			b := Start(t, Set("log.dirs", dir))
			sendGarbage(t, b.Addr())
			t.failed = t.failed || fail
		})
	}
	if got := run(false); got != "" {
		t.Errorf("a test that passes logs %q, want nothing", got)
	}
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("the data is still there after the test: %v", err)
	}
	if got := run(true); !strings.Contains(got, "msg=started") || strings.Count(got, "\n") < 4 {
		t.Errorf("a test that fails logs %q, want the log of the broker", got)
	}
}

func TestTailIsBounded(t *testing.T) {
	var l tail
	line := []byte(strings.Repeat("x", 999) + "\n")
	for range 2000 {
		l.Write(line)
	}
	if got := l.String(); len(got) > maxTail+100 || !strings.HasPrefix(got, "(952 older lines are left out)\n") {
		t.Errorf("2,000 lines leave %d bytes that begin with %.40q", len(got), got)
	}
}

func BenchmarkStart(b *testing.B) {
	for b.Loop() {
		if err := Start(b).Close(); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkStartCluster(b *testing.B) {
	for b.Loop() {
		if err := StartCluster(b, 3).Close(); err != nil {
			b.Fatal(err)
		}
	}
}
