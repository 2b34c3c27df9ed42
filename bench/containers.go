package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"
)

// images are the container images that the phase containers measures. It builds them itself, so
// that no registry is needed.
var images = map[string]string{
	"kafka": "weir-bench-kafka", "weir": "weir-bench-weir", earlierWeir: "weir-bench-before",
}

// containers measures what a test with a container waits for: the time from docker run until
// the broker answers a client.
func (s *suite) containers() error {
	if out, err := exec.Command("docker", "version").CombinedOutput(); err != nil {
		return fmt.Errorf("this phase needs a Docker daemon: %w\n%s", err, out)
	}
	var brokers []*broker
	for _, name := range s.names {
		brokers = append(brokers, &broker{name: name})
		if err := buildImage(name, s.dir); err != nil {
			return err
		}
		defer func() { _ = exec.Command("docker", "rmi", images[name]).Run() }()
	}
	// Docker prepares the files of an image for its first container, which takeTurns does not
	// count.
	return s.takeTurns(brokers, "start a container", func(b *broker, _ int) (result, error) {
		ms, err := startContainer(b.name)
		return result{"ms": ms}, err
	})
}

// buildImage builds the image of a broker.
func buildImage(name, parent string) error {
	dir, err := os.MkdirTemp(parent, "image-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	commands := [][]string{{"bench/kafka-image", images[name], kafkaVersion, dir}}
	programs := map[string]string{"weir": filepath.Join("bin", "weir"), earlierWeir: earlierBinary}
	if program, isWeir := programs[name]; isWeir {
		commands = [][]string{
			{filepath.Join("deploy", "layout"), dir, program},
			{"docker", "build", "-q", "-t", images[name], dir},
		}
	}
	for _, c := range commands {
		if out, err := exec.Command(c[0], c[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%v: %w\n%s", c, err, out)
		}
	}
	return nil
}

// startContainer starts a container, and removes it when its broker has answered.
func startContainer(name string) (ms float64, err error) {
	port, err := freePort()
	if err != nil {
		return 0, err
	}
	container := fmt.Sprintf("%s-%d", images[name], port)
	defer func() {
		err = errors.Join(err, exec.Command("docker", "rm", "-f", "-v", container).Run())
	}()
	begin := time.Now()
	out, err := exec.Command("docker", "run", "-d", "--name", container,
		"-p", net.JoinHostPort("127.0.0.1", strconv.Itoa(port))+":9092", images[name]).CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("docker run: %w\n%s", err, out)
	}
	// No process of this program ends with the container, so awaitReady waits in any case.
	b := &broker{name: name, port: port, exited: make(chan struct{})}
	if err := awaitReady(b, "", 0); err != nil {
		return 0, err
	}
	return milliseconds(time.Since(begin)), nil
}
