package clients

import (
	"bufio"
	"context"
	"embed"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/packages"
)

//go:embed drivers/Driver.java drivers/pom.xml drivers/*.py drivers/*.js
var drivers embed.FS

// source returns the path of a copy of a driver's file. The path changes with the contents.
func source(t testing.TB, name string) string {
	text, err := fs.ReadFile(drivers, "drivers/"+name)
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(packages.Cached(t, "driver", []string{name, string(text)}, func(dir string) {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
			t.Fatal(err)
		}
	}), name)
}

// driver installs a library, and returns the command of its driver.
type driver func(t testing.TB) *exec.Cmd

func java(version string) driver {
	return func(t testing.TB) *exec.Cmd {
		pom, program := source(t, "pom.xml"), source(t, "Driver.java")
		dir := packages.Cached(t, "java", []string{version, pom, program}, func(dir string) {
			packages.Run(t, "mvn", "-q", "-B", "-f", pom, "dependency:copy-dependencies",
				"-Dkafka.version="+version, "-DoutputDirectory="+dir)
			packages.Run(t, "javac", "-cp", filepath.Join(dir, "*"), "-d", dir, program)
		})
		return exec.Command("java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
			"-Xlog:disable", "-Xlog:all=warning:stderr", // by default, the JVM warns on standard output
			"-cp", dir+string(filepath.ListSeparator)+filepath.Join(dir, "*"), "Driver")
	}
}

func python(interpreter, library, requirement string) driver {
	return func(t testing.TB) *exec.Cmd {
		cmd := exec.Command(interpreter, "-S", source(t, "driver.py"), library) // -S hides site-packages
		cmd.Env = append(os.Environ(), "PYTHONPATH="+packages.PipFor(t, interpreter, requirement))
		return cmd
	}
}

func kafkaJS(t testing.TB) *exec.Cmd {
	cmd := exec.Command("node", source(t, "driver.js"))
	cmd.Env = append(os.Environ(), "NODE_PATH="+packages.NPM(t, packages.KafkaJS))
	return cmd
}

func (d driver) producer(t testing.TB, to Target) (*Producer, error) {
	s, err := d.start(t, nil, to.Bootstrap, to.protocol(), to.User, to.Password, to.CA)
	send := func(ctx context.Context, topic string, records []Record) error {
		command := []byte("send " + topic)
		for _, r := range records {
			command = fmt.Appendf(command, " %x:%x", r.Key, r.Value)
		}
		return s.call(ctx, string(command)+"\n")
	}
	return &Producer{send: send, close: func() error { return s.end(t) }}, err
}

func (d driver) consumer(t testing.TB, to Target, group, topic string, c *Consumer) error {
	s, err := d.start(t, c, to.Bootstrap, to.protocol(), to.User, to.Password, to.CA, group, topic)
	s.consumeFor(c)
	c.commit = func(ctx context.Context) error { return s.call(ctx, "commit\n") }
	c.close = func() error { return s.end(t) }
	return err
}

// running is a driver's process. It has at most one command without a result.
type running struct {
	*process
	results chan error
}

// start starts the driver, and waits until it has created its client. c is nil for a producer.
func (d driver) start(t testing.TB, c *Consumer, args ...string) (*running, error) {
	cmd, s := d(t), &running{results: make(chan error, 1)}
	cmd.Args = append(cmd.Args, args...)
	s.process = start(t, cmd, func(output *bufio.Reader) error {
		line, err := output.ReadString('\n')
		if err != nil {
			return err
		}
		switch word, rest, _ := strings.Cut(strings.TrimSpace(line), " "); word {
		case "ok":
			s.results <- nil
		case "failed":
			s.results <- errors.New(rest)
		case "error":
			c.failed(errors.New(rest))
		case "record":
			r, err := parseRecord(rest)
			if err != nil {
				return fmt.Errorf("the driver printed %q: %w", line, err)
			}
			c.received(r)
		default:
			return fmt.Errorf("the driver printed %q, which is not part of its protocol", line)
		}
		return nil
	})
	return s, s.call(compat.WaitContext(t), "")
}

func parseRecord(text string) (r Record, err error) {
	var pair string
	_, err = fmt.Sscan(text, &r.Partition, &r.Offset, &pair)
	hexKey, hexValue, _ := strings.Cut(pair, ":")
	key, keyErr := hex.DecodeString(hexKey)
	value, valueErr := hex.DecodeString(hexValue)
	r.Key, r.Value = string(key), string(value)
	return r, errors.Join(err, keyErr, valueErr)
}

// call writes to the driver, and waits for the next result.
func (s *running) call(ctx context.Context, command string) (err error) {
	defer context.AfterFunc(ctx, s.kill)()
	_, _ = s.input.Write([]byte(command)) // fails only if the process has exited
	select {
	case err = <-s.results:
	case <-s.exited:
		err = errors.Join(s.stopped(), ctx.Err())
	}
	if err != nil {
		return fmt.Errorf("%w%s", err, s.log())
	}
	return nil
}

func (s *running) end(t testing.TB) error {
	_ = s.input.Close() // fails only if the process has exited
	return s.close(t)
}
