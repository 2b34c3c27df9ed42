package manual

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	stepTimeout    = 2 * time.Minute
	defaultConsole = "http://127.0.0.1:8092"
	endOfStep      = "[end of step]" // follows the output, which may lack a final newline
)

// shellScript runs the commands on its input. The shell leads a process group, and kills it when a
// command fails or descriptor 3 is closed. So nothing outlives the test, even if the test is killed.
const shellScript = `trap 'kill -9 0' EXIT
( (read -ru 3 || kill -9 0) &> /dev/null & )
while IFS= read -rd '' commands; do eval "$commands" < /dev/null 2>&1 3<&-; echo "$0"; done`

// Shell is a bash that ends at the first failed command.
type Shell struct {
	Dir string // the working directory, which is empty at first

	t       *testing.T
	in      io.Writer
	lines   <-chan string
	console string // the HTTP address of the first broker
}

// StartShell starts a shell that finds binary as weir, and has these additional variables.
func StartShell(t *testing.T, binary string, env ...string) *Shell {
	t.Helper()
	bin := t.TempDir()
	if err := os.Symlink(binary, filepath.Join(bin, "weir")); err != nil {
		t.Fatal(err)
	}
	lifeline, holder, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer lifeline.Close()
	cmd := exec.Command("bash", "-eo", "pipefail", "-c", shellScript, endOfStep)
	cmd.SysProcAttr, cmd.ExtraFiles = &syscall.SysProcAttr{Setpgid: true}, []*os.File{lifeline}
	cmd.Dir, cmd.Stderr = t.TempDir(), t.Output()
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "WEIR_HTTP_LISTENERS=127.0.0.1:0",
		"no_proxy=127.0.0.1,localhost")
	cmd.Env = append(cmd.Env, env...)
	cmd.WaitDelay = time.Second
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	lines := make(chan string, 1000) // more than a page prints
	go func() {
		defer close(lines)
		for s := bufio.NewScanner(out); s.Scan(); {
			lines <- s.Text()
		}
	}()
	t.Cleanup(func() {
		_ = holder.Close()
		for range lines { // until the brokers have exited, because the test then removes their directories
		}
		_ = cmd.Wait() // Run has reported a failed command
	})
	return &Shell{Dir: cmd.Dir, t: t, in: in, lines: lines}
}

var (
	brokerStart = regexp.MustCompile(`(?m)^weir broker `)
	httpAddress = regexp.MustCompile(`http://[0-9.:]+`)
	consolePage = regexp.MustCompile(regexp.QuoteMeta(defaultConsole) + `[/a-z?=]*`)
)

// Run returns what commands print. Like a reader, it waits for the brokers that they start.
func (s *Shell) Run(commands string) (output string) {
	s.t.Helper()
	commands = strings.ReplaceAll(commands, defaultConsole, s.console)
	if _, err := fmt.Fprint(s.in, commands, "\x00"); err != nil {
		s.t.Fatal(err)
	}
	timeout := time.After(stepTimeout)
	for awaited := 1 + len(brokerStart.FindAllString(commands, -1)); awaited > 0; {
		select {
		case line, ok := <-s.lines:
			if !ok {
				s.t.Fatalf("%s\nfailed after printing\n%s", commands, output)
			}
			isReady := strings.HasPrefix(line, "ready: ")
			line, isEnd := strings.CutSuffix(line, endOfStep)
			if isReady || isEnd {
				awaited--
			}
			if isReady && s.console == "" {
				s.console = httpAddress.FindString(line)
			}
			output += line + "\n"
		case <-timeout:
			s.t.Fatalf("%s\nhas not finished after %v, and printed\n%s", commands, stepTimeout, output)
		}
	}
	return output
}

// StopBrokers shuts down the shell's jobs, which must exit with 0.
func (s *Shell) StopBrokers() {
	s.t.Helper()
	s.Run(`for job in $(jobs -p); do kill $job; wait $job; done`)
	s.console = ""
}

// Follow runs steps, and checks their output. If a step's introduction says so, it first stops the
// brokers, as Ctrl-C would. A step whose output is an error must fail.
func (s *Shell) Follow(steps ...Step) {
	s.t.Helper()
	for _, step := range steps {
		if strings.Contains(step.Intro, "Ctrl-C") {
			s.StopBrokers()
		}
		commands := step.Commands
		if step.fails() {
			commands = "if\n" + commands + "then echo 'this step must fail'; exit 1; fi"
		}
		if got := s.Run(commands); !step.Matches(got) {
			s.t.Fatalf("%sprinted\n%swant\n%s", step.Commands, got, step.Output)
		}
	}
}

// Browse returns the pages of the console whose addresses are in text.
func (s *Shell) Browse(text string) (pages string) {
	s.t.Helper()
	for _, address := range consolePage.FindAllString(text, -1) {
		response, err := http.Get(strings.Replace(address, defaultConsole, s.console, 1))
		if err != nil {
			s.t.Fatal(err)
		}
		page, err := io.ReadAll(response.Body)
		_ = response.Body.Close() // it was read to its end
		if err != nil || response.StatusCode != http.StatusOK {
			s.t.Fatalf("%s responds with %s (error: %v):\n%s", address, response.Status, err, page)
		}
		pages += string(page)
	}
	return pages
}

var foregroundBroker = regexp.MustCompile(`(?m)^weir broker( .*[^&\n])?$`)

// StartAtDefaults starts a shell for a text whose commands use the default addresses, and which runs
// its broker in another terminal. It returns the text's steps, changed to run that broker in the
// background, at the address localhost:port and with a registry on a free port.
func StartAtDefaults(t *testing.T, binary, port, text string, env ...string) (*Shell, []Step) {
	t.Helper()
	address := "localhost:" + port
	steps := Steps(t, strings.ReplaceAll(text, "localhost:9092", address))
	for i, step := range steps {
		steps[i].Commands = InBackground(t, step.Commands, port)
	}
	return StartShell(t, binary, append(env, "WEIR_BOOTSTRAP_SERVERS="+address)...), steps
}

// InBackground changes commands that run a broker in the foreground, as StartAtDefaults describes.
func InBackground(t *testing.T, commands, port string) string {
	return foregroundBroker.ReplaceAllStringFunc(commands, func(command string) string {
		if strings.Contains(command, "--with-registry") {
			command += " --set schema.registry.listeners=http://127.0.0.1:0"
		}
		if !strings.Contains(command, " listeners=") {
			command += " --port " + port
		}
		log := filepath.Join(t.TempDir(), "broker.log")
		t.Cleanup(func() {
			if t.Failed() {
				text, err := os.ReadFile(log)
				t.Logf("%s logged (error: %v):\n%s", command, err, text)
			}
		})
		return fmt.Sprintf("%s 2> '%s' &", command, log)
	})
}
