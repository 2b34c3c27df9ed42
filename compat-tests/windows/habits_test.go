package windows

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A properties file names a directory as people write it on Windows. If Java would lose the
// backslashes, the broker does not start, and names the line that works.
func TestPathInProperties(t *testing.T) {
	w := newWine(t)
	w.buildProgram(t)
	file := w.onDrive(t, "server.properties", "listeners=PLAINTEXT://127.0.0.1:0\r\nlog.dirs=C:\\kafka\\data\r\n")
	out, err := w.command("C:\\weir\\weir.exe", "broker", "C:\\weir\\server.properties").CombinedOutput()
	const works = "log.dirs=C:/kafka/data"
	if err == nil || !strings.Contains(string(out), works) {
		t.Fatalf("log.dirs=C:\\kafka\\data: %v\n%s", err, out)
	}
	if err := os.WriteFile(file, []byte("listeners=PLAINTEXT://127.0.0.1:0\r\n"+works+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	w.interrupt(t, `C:\weir\weir.exe broker C:\weir\server.properties`)
	w.interrupt(t, `C:\weir\weir.exe broker C:\weir\server.properties`, "close")
	if _, err := os.Stat(filepath.Join(w.drive(), "kafka", "data")); err != nil {
		t.Error(err)
	}
}

// interrupt runs a broker in a terminal until it is ready, and stops it with Ctrl-C, or with the
// word close as if its window was closed. The broker must end by itself, without an error.
func (w *wine) interrupt(t *testing.T, line string, how ...string) {
	t.Helper()
	program := filepath.Join(w.dir, "interrupt.exe")
	if err := runCommand(exec.Command("x86_64-w64-mingw32-gcc", "-o", program, "testdata/interrupt.c")); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("script", "-qec", loader+" "+program+" '"+line+"' "+strings.Join(how, " "), os.DevNull)
	cmd.Env = append(os.Environ(), w.environment()...)
	input, err := cmd.StdinPipe() // open until the end, as that of a terminal
	if err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "stopping") {
		t.Errorf("a broker after Ctrl-C %v: %v\n%s", how, err, out)
	}
}

// The service manager starts and stops a broker, whose paths begin at the folder of the program.
// Kafka's scripts find it.
func TestService(t *testing.T) {
	w := newWine(t)
	w.buildProgram(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	l.Close()
	w.onDrive(t, "service.properties", "listeners=PLAINTEXT://"+address+"\nlog.dirs=data\nhttp.listeners=\n")
	must := func(args ...string) string {
		t.Helper()
		out, err := w.command(args[0], args[1:]...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	w.keepServices(t)
	must("sc.exe", "create", "weir", "binpath=", `C:\weir\weir.exe broker service.properties`)
	must("sc.exe", "start", "weir")
	client, err := kgo.NewClient(kgo.SeedBrokers(address))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	awaitAnswer(t, client, true)
	if _, err := os.Stat(filepath.Join(w.drive(), "weir", "data", "meta.properties")); err != nil {
		t.Error(err)
	}
	must(`C:\weir\weir.exe`, "install-commands", `C:\weir`)
	must("cmd", "/c", `C:\weir\kafka-topics.bat`, "--bootstrap-server", address, "--create", "--topic", "orders")
	if got := must("cmd", "/c", `C:\weir\kafka-topics.bat`, "--bootstrap-server", address, "--list"); strings.TrimSpace(got) != "orders" {
		t.Errorf("kafka-topics.bat --list printed %q", got)
	}
	must("sc.exe", "stop", "weir")
	awaitAnswer(t, client, false)
	must("sc.exe", "start", "weir")
	awaitAnswer(t, client, true)
	must("cmd", "/c", `C:\weir\kafka-server-stop.bat`)
	awaitAnswer(t, client, false)
	must("sc.exe", "delete", "weir")
}

// keepServices runs a shell until the test ends, because Wine ends all services with the last other
// program.
func (w *wine) keepServices(t *testing.T) {
	t.Helper()
	shell := w.command("cmd")
	input, err := shell.StdinPipe()
	if err == nil {
		err = shell.Start()
	}
	// The first program starts Wine's services, which inherit its output. If that were a pipe, the
	// program's caller would wait for the end of the services.
	if err == nil {
		err = w.command("cmd", "/c", "exit").Run()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		fmt.Fprint(input, "exit\r\n") // Wine's shell does not end with its input
		input.Close()
		_ = shell.Wait()
	})
}

// awaitAnswer waits until a broker answers, or no longer answers.
func awaitAnswer(t *testing.T, client *kgo.Client, answers bool) {
	t.Helper()
	var err error
	for range 600 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		err = client.Ping(ctx)
		cancel()
		if (err == nil) == answers {
			return
		}
		time.Sleep(100 * time.Millisecond) // until the next try
	}
	t.Fatalf("the broker answers: want %v, got %v", answers, fmt.Sprint(err))
}

// drive returns the directory that is drive C.
func (w *wine) drive() string { return filepath.Join(w.dir, "prefix", "drive_c") }

// onDrive writes a file to C:\weir, where it also puts the program.
func (w *wine) onDrive(t *testing.T, name, text string) string {
	t.Helper()
	dir := filepath.Join(w.drive(), "weir")
	err := os.MkdirAll(dir, 0o755)
	if _, missing := os.Stat(filepath.Join(dir, "weir.exe")); err == nil && missing != nil {
		err = os.Link(filepath.Join(w.dir, "weir.exe"), filepath.Join(dir, "weir.exe"))
	}
	path := filepath.Join(dir, name)
	if err == nil {
		err = os.WriteFile(path, []byte(text), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}
