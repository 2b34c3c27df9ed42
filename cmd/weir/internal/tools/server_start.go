package tools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"weir/cmd/weir/internal/tools/flags"
)

const serverUsage = "USAGE: kafka-server-start [-daemon] server.properties [--override property=value]*"

// StartedAsKafka is in the environment of a broker that one of Kafka's commands has started.
const StartedAsKafka = "WEIR_STARTED_AS_KAFKA=true"

// runServerStart runs a broker in place of this process, or with -daemon in the background.
func runServerStart(_ context.Context, args []string, s Streams) int {
	daemon := len(args) > 0 && args[0] == "-daemon"
	if daemon {
		args = args[1:]
	}
	if len(args) == 0 {
		fmt.Fprintln(s.Out, serverUsage)
		return 1
	}
	o := flags.NewOptions(false)
	override := o.Value("override", "property=value", "A config that replaces the one in the file. Can be repeated.")
	file := ""
	if !strings.HasPrefix(args[0], "--") {
		file, args = args[0], args[1:]
	}
	if err := o.Parse(args); err != nil {
		return s.misuse(o.Misuse("%s", err))
	}
	if o.Named("help").Given() || o.Named("version").Given() || file == "" {
		if code, done := s.begin(o, o.Named("help"), o.Named("version"), serverUsage); done {
			return code
		}
		return s.misuse(o.Misuse("%s", serverUsage))
	}
	if rest := o.Rest(); len(rest) > 0 {
		return s.misuse(o.Misuse("Found non argument parameters: %s", rest[0]))
	}
	program, err := os.Executable()
	if err != nil {
		return s.ended(err)
	}
	// The path of the program can be that of a link to it, such as kafka-server-start. As the
	// name of the new process, it would run this command again. kafka-server-stop also looks for
	// the name weir.
	argv := []string{"weir", "broker", "--config=" + file}
	for _, pair := range override.Values() {
		argv = append(argv, "--override="+pair)
	}
	environ := append(os.Environ(), StartedAsKafka)
	if daemon {
		return s.ended(background(program, argv, environ, s.Out))
	}
	if err := syscall.Exec(program, argv, environ); !errors.Is(err, errors.ErrUnsupported) {
		return s.ended(err)
	}
	// Windows cannot replace a process. It sends Ctrl-C to both, so the broker ends by itself.
	c := exec.Command(program)
	c.Args, c.Env = argv, environ
	c.Stdin = s.In
	c.Stdout = s.Out
	c.Stderr = s.Err
	return s.ended(c.Run())
}

// background starts a process that keeps running when this process and its terminal end. It writes
// to kafkaServer.out in the directory that LOG_DIR names, or in ./logs.
func background(program string, argv, environ []string, out io.Writer) error {
	dir := os.Getenv("LOG_DIR")
	if dir == "" {
		dir = "logs"
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	name := filepath.Join(dir, "kafkaServer.out")
	log, err := os.Create(name)
	if err != nil {
		return err
	}
	defer log.Close()
	c := exec.Command(program)
	c.Args, c.Env = argv, environ
	c.Stdout = log
	c.Stderr = log
	c.SysProcAttr = detached
	if err := c.Start(); err != nil {
		return err
	}
	fmt.Fprintf(out, "The broker starts as process %d. Its output is in %s.\n", c.Process.Pid, name)
	return c.Process.Release()
}
