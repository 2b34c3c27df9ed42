package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"time"

	weirtest "weir/testing/go"
)

// This phase measures how long an application's tests take once their broker runs. testtime_cases.go
// has the tests, the workers in testtime/ run their clients, and testtime_page.go checks the targets.
//
// Invariants:
//  1. A test is alone on its broker. It ends when its clients are closed, or else its worker is killed.
//  2. Workers are warm, and all brokers have warmed up before any test is measured.
//  3. A test that fails has a result too.
//
// The tests mostly wait for timers, so the brokers are measured concurrently.

const (
	testTimePhase = "testtime"
	testTimeRuns  = 3
	// quickWeir is the name in the results for Weir with the client configs of the test packages.
	quickWeir = "weir, quick clients"
	goWorker  = "bin/testtime/worker"
)

// testClient is a client library, and the command of its worker.
type testClient struct {
	name    string
	command []string
}

var (
	pythonWorker = []string{"env", "PYTHONPATH=bin/testtime/python:testing/python/src", "python3", "bench/testtime/worker.py"}
	// The optimizing compiler would take CPU time from the tests on the other brokers.
	javaWorker = []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", "bin/testtime/java:bin/testtime/java/*", "Worker"}

	testClients = []testClient{
		{"confluent-kafka", pythonWorker}, {"confluent-kafka-848", pythonWorker},
		{"kafka-python", pythonWorker}, {"aiokafka", pythonWorker},
		{"kafkajs", []string{"node", "bench/testtime/worker.mjs"}},
		{"java", javaWorker}, {"java-848", javaWorker},
		{"franz-go", []string{goWorker}}, {"sarama", []string{goWorker}}, {"kafka-go", []string{goWorker}},
	}
)

// testBroker is a broker with its own worker for each client. One goroutine at a time may use it.
type testBroker struct {
	*broker
	weir    *weirtest.Broker // nil for the peers
	workers map[string]*worker
	tests   int // so far
}

func (s *suite) testTime() error {
	if earlierBinary != "" {
		return fmt.Errorf("%w: it does not measure an older binary", errSkipped)
	}
	if out, err := exec.Command("bench/testtime/install").CombinedOutput(); err != nil {
		return fmt.Errorf("cannot install the workers: %w\n%s", err, out)
	}
	names := slices.Clone(s.names)
	if slices.Contains(names, "kafka") {
		names = append(names, "kfake")
	}
	var brokers []*testBroker
	for _, name := range names {
		placed, err := newBroker(name, s.dir)
		if err != nil {
			return err
		}
		b := &testBroker{broker: placed, workers: map[string]*worker{}}
		defer s.discard(b)
		if err := b.startWarm(); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		brokers = append(brokers, b)
	}
	var running sync.WaitGroup
	var adding sync.Mutex
	errs := make([]error, len(brokers))
	for i, b := range brokers {
		running.Go(func() {
			errs[i] = b.measure(min(s.runs, testTimeRuns), func(work, broker string, r result) {
				adding.Lock()
				defer adding.Unlock()
				s.addResult(work, broker, r)
			})
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

// startWarm starts the broker and its workers.
func (b *testBroker) startWarm() (err error) {
	switch b.name {
	case "weir":
		b.weir, err = weirtest.Launch(weirtest.Options{Binary: "bin/weir",
			Settings: map[string]string{"listeners": "PLAINTEXT://" + b.addr()}})
	case "kfake":
		b.args = []string{goWorker, "kfake", strconv.Itoa(b.port)}
		fallthrough
	default:
		err = b.start()
	}
	if err == nil {
		err = awaitReady(b.broker, "", 0)
	}
	for _, client := range testClients {
		if err == nil {
			err = b.replaceWorker(client)
		}
	}
	return err
}

// replaceWorker kills the client's worker, if it has one, and starts and warms up another.
func (b *testBroker) replaceWorker(client testClient) (err error) {
	b.workers[client.name].kill()
	if b.workers[client.name], err = startWorker(client, b.addr()); err != nil {
		return err
	}
	for _, c := range casesOf(client) {
		if c.warmsUp {
			if _, err := b.runTest(client, c, "quick"); err != nil {
				return fmt.Errorf("cannot warm up %s: %w", client.name, err)
			}
		}
	}
	return nil
}

func (b *testBroker) measure(runs int, add func(work, broker string, r result)) error {
	configs := map[string]string{b.name: "default"}
	if b.weir != nil {
		configs[quickWeir] = "quick"
	}
	for range runs {
		for _, client := range testClients {
			for _, c := range casesOf(client) {
				for column, configs := range configs {
					r, err := b.runTest(client, c, configs)
					if r != nil && err != nil {
						fmt.Fprintf(os.Stderr, "bench: %s fails on %s: %v\n", c.work(client), column, err)
						err = b.replaceWorker(client)
					}
					if err != nil {
						return fmt.Errorf("%s: %w", b.name, err)
					}
					add(c.work(client), column, r)
				}
			}
		}
	}
	return nil
}

// runTest runs a case with a new topic. An error without a result means that the test did not begin.
func (b *testBroker) runTest(client testClient, c testCase, configs string) (result, error) {
	b.tests++
	t := &appTest{broker: b, worker: b.workers[client.name], topic: fmt.Sprint("test-", b.tests), configs: configs,
		seen: map[string]bool{}, times: result{}}
	if c.partitions > 0 {
		if err := createTopic(b, t.topic, c.partitions); err != nil {
			return nil, err
		}
		if err := awaitReady(b.broker, t.topic, c.partitions); err != nil {
			return nil, err
		}
	}
	var cancel func()
	t.ctx, cancel = context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	t.last = time.Now()
	if c.run(t); t.err != nil {
		t.times[testFailed] = 1
	}
	return t.times, t.err
}

func (b *testBroker) remove() (err error) {
	for _, w := range b.workers {
		w.kill()
	}
	if b.weir != nil {
		err = b.weir.Close()
	}
	return errors.Join(err, b.broker.remove())
}
