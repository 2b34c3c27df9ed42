package compose

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/compat-tests/internal/packages"
	"weir/internal/testkit/testseed"
)

const transferTopic = "transfers"

// A librdkafka producer keeps running while the controllers, which have no volumes, are recreated.
func TestTransactionsThroughRecoveries(t *testing.T) {
	h := newHistory(t, dedicated)
	h.unmount(h.controllers...)
	servers := h.forwardBrokers()
	h.up()
	h.fill()
	h.createTopic(transferTopic, 2, len(h.brokers))
	producer := h.startTransfers(servers)
	steps := []func(){
		func() { h.renew(h.controllers...) },
		func() { h.down(); h.up() },
		func() { h.compose("kill"); h.down(); h.up() },
		func() { h.renew(h.controllers...) },
	}
	for _, step := range steps {
		producer.awaitCommits()
		step()
		h.check()
	}
	producer.awaitCommits()
	acknowledged := producer.stop()
	h.wantReports(reports{recoveries: len(steps)})

	visible := h.readTransfers(acknowledged[len(acknowledged)-1])
	for _, value := range acknowledged {
		if visible[value] == 0 {
			t.Errorf("%s was acknowledged, but is not visible", value)
		}
	}
	for value, count := range visible {
		if count != 2 || strings.HasPrefix(value, "abort") {
			t.Errorf("consumers get %d records of %s", count, value)
		}
	}
	t.Logf("%d acknowledged commits", len(acknowledged))
}

// forwardBrokers makes the brokers advertise ports that lead to their current containers, and returns those addresses.
func (h *history) forwardBrokers() string {
	var servers []string
	for published, port := range h.ports {
		name := port[0]
		listeners := h.Services[name].Environment["KAFKA_ADVERTISED_LISTENERS"]
		if listeners == nil || !strings.Contains(*listeners, published) {
			continue
		}
		l, err := net.Listen("tcp", "127.0.0.1:0")
		h.must(err)
		h.t.Cleanup(func() { h.must(l.Close()) })
		address := strings.Replace(l.Addr().String(), "127.0.0.1", "localhost", 1)
		h.setVariable("KAFKA_ADVERTISED_LISTENERS", strings.Replace(*listeners, published, address, 1), name)
		servers = append(servers, address)
		defer func() { h.ports[address] = port }()
		go func() {
			for client, err := l.Accept(); err == nil; client, err = l.Accept() {
				go h.forward(client, published)
			}
		}()
	}
	return strings.Join(servers, ",")
}

// forward ignores errors, because the client sees them as a closed connection.
func (h *history) forward(client net.Conn, published string) {
	defer client.Close()
	broker, err := h.dial(h.t.Context(), "tcp", published)
	if err != nil {
		return
	}
	go func() {
		defer broker.Close()
		_, _ = io.Copy(broker, client)
	}()
	_, _ = io.Copy(client, broker)
}

// transfers is a run of testdata/transfers.py.
type transfers struct {
	*history
	stop func() []string // returns all acknowledged values

	mu           sync.Mutex
	acknowledged []string
}

func (h *history) startTransfers(servers string) *transfers {
	cmd := exec.CommandContext(h.t.Context(), "python3", "-S", "testdata/transfers.py", servers, transferTopic, fmt.Sprint(testseed.Get(h.t)))
	cmd.Env, cmd.Stderr = append(os.Environ(), "PYTHONPATH="+packages.Pip(h.t, packages.ConfluentKafka)), h.t.Output()
	input, err := cmd.StdinPipe()
	h.must(err)
	output, err := cmd.StdoutPipe()
	h.must(err)
	h.must(cmd.Start())
	x := &transfers{history: h}
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			x.mu.Lock()
			x.acknowledged = append(x.acknowledged, lines.Text())
			x.mu.Unlock()
		}
	})
	wait := sync.OnceValue(func() error { reading.Wait(); return cmd.Wait() })
	h.t.Cleanup(func() { _ = wait() }) // after a failure, the context has killed the process
	x.stop = func() []string {
		h.must(input.Close())
		h.must(wait())
		return x.acknowledged
	}
	return x
}

func (x *transfers) count() int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.acknowledged)
}

func (x *transfers) awaitCommits() {
	x.t.Helper()
	want := x.count() + 20
	x.await(func() error {
		if got := x.count(); got < want {
			return fmt.Errorf("the producer has committed %d transactions, want %d", got, want)
		}
		return nil
	})
}

// readTransfers counts the committed records by their value, up to the last one.
func (h *history) readTransfers(last string) map[string]int {
	ctx, cancel := context.WithTimeout(h.t.Context(), stepTimeout)
	defer cancel()
	c := h.client(kgo.ConsumeTopics(transferTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond))
	defer c.Close()
	visible := map[string]int{}
	for visible[last] < 2 && ctx.Err() == nil {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { visible[string(r.Value)]++ })
	}
	return visible
}
