package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	testTimeout = 15 * time.Second
	// A result has the milliseconds of each step, and these two values.
	testTotal, testFailed = "ms", "failed"
)

// testSteps are the names of all steps.
var testSteps = []string{"init", "send", "close producer", "join", "rebalance", "receive", "commit", "close"}

// testCase is a typical test of an application.
type testCase struct {
	name, text string
	partitions int // of its topic, or 0 if a client creates it
	warmsUp    bool
	run        func(*appTest)
}

var testCases = []testCase{
	{"A", "A producer sends a record to an existing topic. A consumer in a new group then receives and commits it.",
		1, true, func(t *appTest) { t.roundTrip("") }},
	{"B", "The consumer subscribes first, and the producer sends 500 ms later. The topic is created automatically.",
		0, false, (*appTest).subscribeFirst},
	{"C", "A second consumer starts 300 ms after the first has both partitions, and gets one. Both close 100 ms later.",
		2, false, (*appTest).rebalance},
	{"D", "As A, with a transaction and `read_committed`. kafka-go has no transactions.",
		1, true, func(t *appTest) { t.roundTrip("-txn") }},
	{"E", "A consumer with automatic commits receives a record, and the test waits until the group has committed it.",
		1, false, (*appTest).catchUp},
}

func casesOf(client testClient) []testCase {
	return slices.DeleteFunc(slices.Clone(testCases), func(c testCase) bool {
		return client.name == "kafka-go" && c.name == "D"
	})
}

func (c testCase) work(client testClient) string { return client.name + " " + c.name }

// appTest is a run of a case. After an error, its methods do not wait.
type appTest struct {
	ctx            context.Context
	broker         *testBroker
	worker         *worker
	topic, configs string
	seen           map[string]bool // the events so far
	last           time.Time       // the end of the previous step
	times          result
	err            error
}

func (t *appTest) roundTrip(suffix string) {
	t.produce("produce" + suffix)
	t.start("consumer", "consume"+suffix)
	t.await("join", "consumer", "assigned")
	t.consume()
}

func (t *appTest) subscribeFirst() {
	t.start("consumer", "consume")
	t.sleep(500 * time.Millisecond)
	t.produce("produce")
	t.await("join", "consumer", "assigned")
	t.consume()
}

func (t *appTest) rebalance() {
	t.start("first", "subscribe")
	t.await("join", "first", "assigned")
	t.sleep(300 * time.Millisecond)
	t.start("second", "subscribe")
	t.await("rebalance", "second", "assigned")
	t.sleep(100 * time.Millisecond)
	t.stop("first", "second")
}

func (t *appTest) catchUp() {
	client, err := producer(t.broker, t.topic)
	if t.err = err; err != nil {
		return
	}
	defer client.Close()
	t.start("consumer", "subscribe")
	t.await("join", "consumer", "assigned")
	t.do("send", func() error { return client.ProduceSync(t.ctx, kgo.StringRecord("x")).FirstErr() })
	t.await("receive", "consumer", "received")
	t.do("commit", func() error {
		if weir := t.broker.weir; weir != nil {
			deadline, _ := t.ctx.Deadline()
			return weir.Call("groups/wait", time.Until(deadline), map[string]string{"group": t.topic, "until": "caught_up"}, nil)
		}
		for ; ; time.Sleep(10 * time.Millisecond) { // the peers cannot signal a commit; t.ctx ends the loop
			offsets, err := kadm.NewClient(client).FetchOffsets(t.ctx, t.topic)
			if committed, _ := offsets.Lookup(t.topic, 0); err != nil || committed.At == 1 {
				return err
			}
		}
	})
	t.stop("consumer")
}

func (t *appTest) produce(command string) {
	t.start("producer", command)
	t.await("init", "producer", "ready")
	t.await("send", "producer", "sent")
	t.await("close producer", "producer", "closed")
}

func (t *appTest) consume() {
	t.await("receive", "consumer", "received")
	t.await("commit", "consumer", "committed")
	t.await("close", "consumer", "closed")
}

// id returns the id of a client, which differs from test to test.
func (t *appTest) id(client string) string { return t.topic + "/" + client }

func (t *appTest) start(client, command string) {
	if t.err == nil {
		_, t.err = fmt.Fprintln(t.worker.input, t.id(client), command, t.topic, t.configs)
	}
}

func (t *appTest) stop(clients ...string) {
	for _, client := range clients {
		t.start(client, "stop")
	}
	for _, client := range clients {
		t.await("close", client, "closed")
	}
}

// sleep waits without counting the time.
func (t *appTest) sleep(d time.Duration) {
	time.Sleep(d) // a pause that the case prescribes
	t.last = time.Now()
}

// do runs a function, and adds the time since the previous step to a step.
func (t *appTest) do(step string, run func() error) {
	if t.err != nil {
		return
	}
	if err := run(); err != nil {
		t.err = fmt.Errorf("%s: %w", step, err)
	}
	if ms := time.Since(t.last).Milliseconds(); ms > 0 {
		t.times[step] += float64(ms)
		t.times[testTotal] += float64(ms)
		t.last = t.last.Add(time.Duration(ms) * time.Millisecond)
	}
}

// await ends a step at an event of a client. An error of any client fails the test.
func (t *appTest) await(step, client, event string) {
	t.do(step, func() error {
		for !t.seen[t.id(client)+" "+event] {
			select {
			case line, ok := <-t.worker.events:
				if !ok {
					return fmt.Errorf("the worker has exited: %s", &t.worker.log)
				}
				if _, text, failed := strings.Cut(line, " error "); failed {
					return errors.New(text)
				}
				t.seen[line] = true
			case <-t.ctx.Done():
				return t.ctx.Err()
			}
		}
		return nil
	})
}

// worker is a process that runs clients. testtime/doc.go describes its commands and events.
type worker struct {
	cmd    *exec.Cmd
	input  io.Writer
	events chan string     // closed after the exit
	log    strings.Builder // valid after the exit
}

func startWorker(client testClient, bootstrap string) (*worker, error) {
	args := slices.Concat(client.command, []string{client.name, bootstrap})
	w := &worker{cmd: exec.Command(args[0], args[1:]...), events: make(chan string)}
	w.cmd.Stderr, w.cmd.SysProcAttr = &w.log, diesWithParent
	output, err := w.cmd.StdoutPipe()
	if err == nil {
		w.input, err = w.cmd.StdinPipe()
	}
	if err == nil {
		err = w.cmd.Start()
	}
	if err != nil {
		return nil, err
	}
	go func() {
		defer close(w.events)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			w.events <- lines.Text()
		}
		_ = w.cmd.Wait() // the log has the reason
	}()
	return w, nil
}

// kill ends the process, unless w is nil, and waits for its exit.
func (w *worker) kill() {
	if w != nil {
		_ = w.cmd.Process.Kill() // fails only after the exit
		for range w.events {
		}
	}
}
