package old

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/packages"
)

// patience is how long a program may take, also on a busy machine.
const patience = 5 * time.Minute

// program is a client that runs in a process of its own. Both fields are the start of a command
// line.
type program struct {
	writer, reader []string
}

func (p program) write(addr, topic string, sets []set) error {
	_, err := runProgram(formatInput(sets), p.writer, addr, topic)
	return err
}

func (p program) read(addr, topic, group string, count int) ([]record, error) {
	out, err := runProgram("", p.reader, addr, topic, group, strconv.Itoa(count))
	if err != nil {
		return nil, err
	}
	return parseOutput(out)
}

// runProgram runs a program that must succeed, and returns its output.
func runProgram(input string, command []string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	args = append(command[1:len(command):len(command)], args...)
	cmd := exec.CommandContext(ctx, command[0], args...)
	cmd.SysProcAttr = compat.DieWithParent()
	cmd.Stdin = strings.NewReader(input)
	var complaints strings.Builder
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		text := complaints.String()
		return "", fmt.Errorf("%s: %w after %d bytes of output\n%s", strings.Join(command, " "), err,
			len(out), text[max(0, len(text)-2000):])
	}
	return string(out), nil
}

// java returns the Java client of a release.
func java(release string) program {
	script, consumer := filepath.Join("java", "run.sh"), "Consume"
	if strings.HasPrefix(release, "0.8.") {
		consumer = "ConsumeSimple"
	}
	return program{[]string{script, release, "Produce"}, []string{script, release, consumer}}
}

func installForPython(t *testing.T) { t.Setenv("PYTHONPATH", packages.Pip(t, pythonPackages...)) }
func installForNode(t *testing.T)   { t.Setenv("NODE_PATH", packages.NPM(t, nodePackages...)) }

// node returns a program for Node.js.
func node(file string) program {
	command := []string{"node", filepath.Join("node", file)}
	return program{append(command[:2:2], "write"), append(command[:2:2], "read")}
}

// python returns a program for Python.
func python(file string, args ...string) program {
	command := append([]string{"python3", filepath.Join("python", file)}, args...)
	n := len(command)
	return program{append(command[:n:n], "write"), append(command[:n:n], "read")}
}
