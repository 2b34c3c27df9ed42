package commands

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"weir/internal/text/textfile"
)

// Secret says where a new password comes from. Without fields, the user types it, or it is the
// standard input.
type Secret struct {
	File string
	Text string // from the command line, where others can see it
}

// read returns the password.
func (p Secret) read(ctx context.Context, s Streams, user string) (string, error) {
	switch {
	case p.Text != "":
		fmt.Fprintln(s.Err, "Warning: a password after --password is visible in the process list and the shell "+
			"history. Omit the flag to be prompted for it.")
		return p.Text, nil
	case p.File != "":
		data, err := os.ReadFile(p.File)
		if err != nil {
			return "", err
		}
		return onlyLine(data, p.File)
	case !Terminal(s.In):
		data, err := io.ReadAll(io.LimitReader(s.In, 1<<20))
		if err != nil {
			return "", err
		}
		return onlyLine(data, "standard input")
	}
	first, err := askSecret(ctx, s, fmt.Sprintf("Password for %s: ", user))
	if err != nil {
		return "", err
	}
	if first == "" {
		return "", errors.New("the password is empty")
	}
	if again, err := askSecret(ctx, s, "Retype the password: "); err != nil || again != first {
		return "", errors.Join(err, errors.New("the passwords do not match"))
	}
	return first, nil
}

// onlyLine returns a text without the end of its only line.
func onlyLine(data []byte, source string) (string, error) {
	text, err := textfile.Secret(data)
	if err != nil {
		return "", fmt.Errorf("cannot read the password in %s: %w", source, err)
	}
	line := strings.TrimSuffix(strings.TrimSuffix(text, "\n"), "\r")
	switch {
	case line == "":
		return "", fmt.Errorf("the password in %s is empty", source)
	case strings.Contains(line, "\n"):
		return "", fmt.Errorf("%s has several lines: it must contain only the password", source)
	}
	return line, nil
}

// askSecret asks for a text on the terminal, which does not show what the user types.
func askSecret(ctx context.Context, s Streams, question string) (string, error) {
	terminal := int(s.In.(*os.File).Fd())
	before, err := term.GetState(terminal)
	if err != nil {
		return "", err
	}
	fmt.Fprint(s.Err, question)
	type answer struct {
		text []byte
		err  error
	}
	typed := make(chan answer, 1)
	go func() {
		text, err := term.ReadPassword(terminal)
		typed <- answer{text, err}
	}()
	defer fmt.Fprintln(s.Err)
	select {
	case a := <-typed:
		return string(a.text), a.err
	case <-ctx.Done(): // the shell would not show what the user types next
		_ = term.Restore(terminal, before)
		return "", ctx.Err()
	}
}
