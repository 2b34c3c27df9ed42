package commands

import (
	"context"
	"errors"
	"io"
	"os"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// openTerminal returns a terminal, and the end at which its user types and reads.
func openTerminal(t *testing.T) (user, terminal *os.File) {
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Skip("this system has no terminals:", err)
	}
	t.Cleanup(func() { user.Close() })
	number, err := unix.IoctlGetInt(int(user.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(user.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	terminal, err = os.OpenFile("/dev/pts/"+strconv.Itoa(number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skip("this system has no terminals:", err)
	}
	t.Cleanup(func() { terminal.Close() })
	return user, terminal
}

// The terminal shows no password that is typed, and shows text again after Ctrl-C.
func TestTypedPassword(t *testing.T) {
	sh := shell{T: t}
	user, terminal := openTerminal(t)
	echoes := func() bool {
		state, err := unix.IoctlGetTermios(int(terminal.Fd()), unix.TCGETS)
		if err != nil {
			t.Fatal(err)
		}
		return state.Lflag&unix.ECHO != 0
	}
	questions, asked := io.Pipe()
	type result struct {
		password string
		err      error
	}
	ask := func(ctx context.Context) chan result {
		done := make(chan result, 1)
		go func() {
			password, err := Secret{}.read(ctx, Streams{In: terminal, Err: asked}, "alice")
			done <- result{password, err}
		}()
		return done
	}
	expect := func(question string) {
		t.Helper()
		text := make([]byte, len(question))
		if _, err := io.ReadFull(questions, text); err != nil || string(text) != question {
			t.Fatalf("got %q, %v, want %q", text, err, question)
		}
	}
	answer := func(question, text string) {
		t.Helper()
		expect(question)
		sh.await("the terminal hides what the user types", func() bool { return !echoes() })
		if _, err := user.WriteString(text + "\n"); err != nil {
			t.Fatal(err)
		}
		expect("\n")
	}
	for again, want := range map[string]result{"secret": {"secret", nil}, "secrte": {"", errors.New("the passwords do not match")}} {
		done := ask(t.Context())
		answer("Password for alice: ", "secret")
		answer("Retype the password: ", again)
		if got := <-done; got.password != want.password || (got.err == nil) != (want.err == nil) {
			t.Errorf("secret and %s: got %v, want %v", again, got, want)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := ask(ctx)
	expect("Password for alice: ")
	sh.await("the terminal hides what the user types", func() bool { return !echoes() })
	cancel()
	expect("\n")
	if got := <-done; !errors.Is(got.err, context.Canceled) || !echoes() {
		t.Errorf("after Ctrl-C: %v, the terminal shows text: %t", got.err, echoes())
	}
	if _, err := user.WriteString("\n"); err != nil { // ends the read
		t.Fatal(err)
	}
}
