package main

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
)

const buildWork = "compile brokertest"

var buildFigures = []figure{
	{work: buildWork, name: "CPU s with weir_lean", divisor: "CPU s", ratio: 0.5, weirOnly: true},
}

// firstBuild measures what the first test with a broker has to compile, with and without the build
// tag. It does so once, because a build takes a minute.
func (s *suite) firstBuild() error {
	if !slices.Contains(s.names, "weir") {
		return nil
	}
	all, err := compileWithoutCache(s.dir, "")
	if err != nil {
		return err
	}
	lean, err := compileWithoutCache(s.dir, "weir_lean")
	if err != nil {
		return err
	}
	s.addResult(buildWork, "weir", result{"CPU s": all, "CPU s with weir_lean": lean})
	return nil
}

// compileWithoutCache returns the processor time in seconds, with that of the standard library.
func compileWithoutCache(dir, tags string) (float64, error) {
	cache, err := os.MkdirTemp(dir, "go-cache-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(cache)
	cmd := exec.Command("go", "build", "-tags="+tags, "./broker/brokertest")
	cmd.Env = append(os.Environ(), "GOCACHE="+cache, "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("go build: %w\n%s", err, out)
	}
	return (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(), nil
}
