package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// baseline is the commit with which the speed of a consumer is compared.
const baseline = "42c609d"

const readingWork = "consume 1 KiB beside " + baseline

var readingFigure = figure{work: readingWork, name: "MB/s", divisor: "MB/s of " + baseline,
	quantile: 0.5, ratio: 1.15, higherIsBetter: true, weirOnly: true}

// reading measures one consumer on this build of Weir and on the baseline build.
func (s *suite) reading() error {
	if earlierBinary != "" {
		return fmt.Errorf("%w: the phase throughput compares the consumers", errSkipped)
	}
	program, err := buildCommit(s.dir, baseline)
	if err != nil {
		return err
	}
	bytes := s.bytes(2 * gib)
	var brokers []*broker
	for _, program := range []string{"", program} {
		b, err := s.startFilledBroker(program, bytes)
		if b != nil {
			defer s.discard(b)
		}
		if err != nil {
			return err
		}
		brokers = append(brokers, b)
	}
	// A single run takes two seconds and differs by a tenth from the next.
	for run := range 3*s.runs + 1 {
		speed := map[*broker]float64{}
		for _, b := range orderOfRun(brokers, run) {
			r, err := s.consume(b, "read", bytes, 1024)
			if err != nil {
				return err
			}
			speed[b] = r["MB/s"]
		}
		if run > 0 {
			r := result{"MB/s": speed[brokers[0]], readingFigure.divisor: speed[brokers[1]]}
			s.addResult(readingWork, "weir", r)
		}
	}
	return nil
}

// startFilledBroker starts a binary of Weir, and writes records of 1 KiB to the topic "read".
func (s *suite) startFilledBroker(program string, bytes int64) (*broker, error) {
	b, err := newBroker("weir", s.dir)
	if err != nil {
		return nil, err
	}
	b.program = program
	if err := b.start(); err != nil {
		return b, err
	}
	if err := awaitReady(b, "", 0); err != nil {
		return b, err
	}
	if err := createTopic(b, "read", 6); err != nil {
		return b, err
	}
	_, err = s.produce(b, "read", bytes, 1024)
	return b, err
}

// buildCommit returns the path of the program of a commit, which it compiles if necessary.
func buildCommit(dir, commit string) (string, error) {
	program := filepath.Join(dir, "weir-"+commit)
	if _, err := os.Stat(program); err == nil {
		return program, nil
	}
	tree, err := os.MkdirTemp(dir, "tree-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(tree)
	archive := filepath.Join(tree, "source.tar")
	for _, args := range [][]string{
		{"git", "archive", "--output", archive, commit},
		{"tar", "-x", "-f", archive, "-C", tree},
		{"go", "build", "-C", tree, "-trimpath", "-buildvcs=false", "-o", program, "./cmd/weir"},
	} {
		if err := runWithoutCgo(args...); err != nil {
			return "", err
		}
	}
	return program, nil
}

// runWithoutCgo runs a command, and returns an error with its output if it fails.
func runWithoutCgo(args ...string) error {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}
