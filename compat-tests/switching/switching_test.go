package switching

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) { compat.Main(m) }

const (
	kafkaVersion = "4.4.0"
	limit        = 8 * time.Minute
	enough       = 1000 // records that each client writes before the switch, and after it
)

// program is a running client. It writes until its input ends.
type program struct {
	t     *testing.T
	input io.Closer
	ended chan error
	// repeats is whether the program writes a record again if it does not know the result.
	repeats bool

	mu    sync.Mutex
	acked map[string]string // the topic and offset of each acknowledged value
	read  map[string]string // the value of each record that was read, by topic and offset
	lines int               // with acknowledged records
	other []string          // lines that are neither
}

// startProgram runs a client whose lines are "acked TOPIC OFFSET VALUE" and "read TOPIC OFFSET
// VALUE".
func startProgram(ctx context.Context, t *testing.T, name string, args ...string) *program {
	t.Helper()
	p := &program{t: t, ended: make(chan error, 1), acked: map[string]string{}, read: map[string]string{}}
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.SysProcAttr = compat.DieWithParent()
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	p.input = in
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			p.note(lines.Text())
		}
		p.ended <- cmd.Wait()
	}()
	return p
}

func (p *program) note(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f := strings.Fields(line)
	if len(f) != 4 || f[0] != "acked" && f[0] != "read" {
		p.other = append(p.other, line)
		return
	}
	at := f[1] + " " + f[2]
	if f[0] == "acked" {
		p.acked[f[3]] = at
		p.lines++
		return
	}
	if before, ok := p.read[at]; ok && before != f[3] {
		p.t.Errorf("%s has %s and later %s", at, before, f[3])
	}
	p.read[at] = f[3]
}

// await waits until the program has written more records.
func (p *program) await(ctx context.Context, more int) {
	p.t.Helper()
	count := func() int {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.lines
	}
	for want := count() + more; count() < want; {
		select {
		case err := <-p.ended:
			p.t.Fatalf("the client has ended: %v", err)
		case <-ctx.Done():
			p.t.Fatal("the client writes no more records")
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// finish ends the program, and compares what it has seen with the records of a topic.
func (p *program) finish(addr string, topics ...string) {
	p.t.Helper()
	p.input.Close()
	if err := <-p.ended; err != nil {
		p.t.Errorf("the client: %v", err)
	}
	found := map[string]string{}
	places := map[string]string{}
	for _, topic := range topics {
		for at, value := range records(p.t, addr, topic) {
			if first, twice := places[value]; twice && !p.repeats {
				p.t.Errorf("%s is at %s and at %s", value, first, at)
			}
			places[value] = at
			found[at] = value
		}
	}
	for value, at := range p.acked {
		if found[at] != value {
			p.t.Errorf("%s was acknowledged at %s, and is at %q", value, at, places[value])
		}
		if p.read[at] != value {
			p.t.Errorf("the group has not read %s at %s", value, at)
		}
	}
	p.t.Logf("%d acknowledged, %d found, %d read; %v", len(p.acked), len(found), len(p.read), p.other)
}

// records returns the committed records of a topic with one partition, by topic and offset.
func records(t *testing.T, addr, topic string) map[string]string {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ends, err := kadm.NewClient(c).ListEndOffsets(t.Context(), topic)
	if err != nil {
		t.Fatal(err)
	}
	end, _ := ends.Lookup(topic, 0)
	all := map[string]string{}
	for next := int64(0); next < end.Offset; {
		ctx := compat.WaitContext(t)
		fetches := c.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("%s was read up to offset %d, want %d", topic, next, end.Offset)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			next = r.Offset + 1
			if !r.Attrs.IsControl() {
				all[fmt.Sprint(topic, " ", r.Offset)] = string(r.Value)
			}
		})
	}
	return all
}

// prepare creates topics, with groups that begin at their start.
func prepare(t *testing.T, addr string, groups map[string][]string) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	admin := kadm.NewClient(c)
	for group, topics := range groups {
		offsets := kadm.Offsets{}
		for _, topic := range topics {
			if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, topic); err != nil {
				t.Fatal(err)
			}
			offsets.AddOffset(topic, 0, 0, -1)
		}
		// Kafka may not know the new topics for a moment.
		for err = admin.CommitAllOffsets(t.Context(), group, offsets); errors.Is(err, kerr.UnknownTopicOrPartition); {
			time.Sleep(100 * time.Millisecond) // Kafka does not report when it knows them
			err = admin.CommitAllOffsets(t.Context(), group, offsets)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// shop is a proxy in front of Apache Kafka, and Weir, which follows Kafka.
type shop struct {
	addr   string // of the proxy
	weir   string
	config string // the configuration file of the proxy
	proxy  *exec.Cmd
}

// anyPorts lets the proxy choose its ports.
const anyPorts = "listen: '127.0.0.1:0'"

// startShop starts a shop with topics, by the group that reads them. listen has the keys of the
// proxy's cluster that set its ports.
func startShop(t *testing.T, topics map[string][]string, listen string) *shop {
	t.Helper()
	if os.Getenv("WEIR_COMPAT_KAFKA") != "" {
		t.Skip("Apache Kafka cannot follow another cluster")
	}
	kafka := compat.SharedKafka(t, kafkaVersion)
	prepare(t, kafka.Addr, topics)
	weir := compat.Start(t, "branch.follow="+kafka.Addr)
	directory, err := os.MkdirTemp("", "switching") // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(directory) })
	s := &shop{weir: weir.Addr, config: filepath.Join(directory, "proxy.yaml")}
	text := fmt.Sprintf("clusters:\n- {name: shop, %s, upstream: ['%s'], standby: {upstream: ['%s']}}\nstate: %s\n",
		listen, kafka.Addr, weir.Addr, filepath.Join(directory, "state"))
	if err := os.WriteFile(s.config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	s.start(t)
	return s
}

func (s *shop) start(t *testing.T) {
	t.Helper()
	proxy, addresses := compat.BeginProxy(t, s.config)
	s.proxy = proxy
	s.addr = addresses["shop"]
}

// isMoved reports whether the proxy remembers that clients were moved to Weir.
func (s *shop) isMoved() bool {
	text, err := os.ReadFile(filepath.Join(filepath.Dir(s.config), "state", "switched.yaml"))
	return err == nil && strings.Contains(string(text), s.weir)
}

// move moves the clients to Weir.
func (s *shop) move(ctx context.Context, t *testing.T) {
	t.Helper()
	binary, err := compat.Binary()
	if err != nil {
		t.Error(err)
		return
	}
	began := time.Now()
	out, err := exec.CommandContext(ctx, binary, "proxy", "switch", "shop", "--config", s.config).CombinedOutput()
	if err != nil {
		t.Errorf("weir proxy switch: %v\n%s", err, out)
	}
	t.Logf("after %v:\n%s", time.Since(began), out)
}

// Java clients go on when they are moved from Apache Kafka to Weir: idempotent and transactional
// producers, and members of groups with both protocols.
func TestJava(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	topics := map[string][]string{"classic": {"orders", "bills"}, "consumer": {"visits", "payments"}}
	s := startShop(t, topics, anyPorts)
	clients := map[string]*program{}
	for protocol, names := range topics {
		clients[protocol] = startProgram(ctx, t, filepath.Join("..", "java", "programs.sh"), "Switches", s.addr, protocol, names[0], names[1])
	}
	for _, c := range clients {
		c.await(ctx, enough)
	}
	s.move(ctx, t)
	for _, c := range clients {
		c.await(ctx, enough)
	}
	for protocol, c := range clients {
		c.finish(s.weir, topics[protocol]...)
	}
}

// No acknowledged record is lost if the proxy is killed during a switch, a bit later each time, and
// clients go on when it has started again.
func TestKilledProxy(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	binary, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	topics := []string{"orders", "bills"}
	s := startShop(t, map[string][]string{"classic": topics}, "mode: single, listen: '"+compat.FreeAddress(t)+"'")
	client := startProgram(ctx, t, filepath.Join("..", "java", "programs.sh"), "Switches", s.addr, "classic", topics[0], topics[1])
	client.repeats = true
	client.await(ctx, enough)
	for after := 100 * time.Millisecond; !s.isMoved(); after += 100 * time.Millisecond {
		command := exec.CommandContext(ctx, binary, "proxy", "switch", "shop", "--config", s.config)
		if err := command.Start(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(after) // so that each proxy is killed at another step
		if err := s.proxy.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		_ = s.proxy.Wait()
		err := command.Wait()
		s.start(t)
		t.Logf("killed after %v: clients were moved: %t, and the command says: %v", after, s.isMoved(), err)
		client.await(ctx, enough/10)
	}
	client.await(ctx, enough)
	client.finish(s.weir, topics...)
}

// So do an idempotent producer and a member of a group that use librdkafka. Without -E, kcat itself
// ends whenever all its connections are lost.
func TestKcat(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	s := startShop(t, map[string][]string{"kcat": {"clicks"}}, anyPorts)
	reader := startProgram(ctx, t, "kcat", "-E", "-b", s.addr, "-q", "-u", "-X", "auto.offset.reset=error",
		"-f", "read %t %o %s\n", "-G", "kcat", "clicks")
	writer := exec.CommandContext(ctx, "kcat", "-E", "-b", s.addr, "-P", "-t", "clicks", "-X", "enable.idempotence=true")
	writer.SysProcAttr = compat.DieWithParent()
	writer.Stderr = os.Stderr
	input, err := writer.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := writer.Start(); err != nil {
		t.Fatal(err)
	}
	sent := 0
	write := func(records int) {
		for range records {
			fmt.Fprintf(input, "click-%d\n", sent)
			sent++
			time.Sleep(time.Millisecond) // so that kcat has records to send during the whole switch
		}
	}
	write(enough)
	moved := make(chan struct{})
	go func() {
		defer close(moved)
		s.move(ctx, t)
	}()
	for ctx.Err() == nil {
		write(100)
		select {
		case <-moved:
		default:
			continue
		}
		break
	}
	write(enough)
	input.Close()
	if err := writer.Wait(); err != nil {
		t.Errorf("the producer: %v", err)
	}
	found := records(t, s.weir, "clicks")
	if len(found) != sent {
		t.Errorf("the topic has %d records, want %d", len(found), sent)
	}
	for i := range sent {
		if at := fmt.Sprint("clicks ", i); found[at] != fmt.Sprint("click-", i) {
			t.Fatalf("%s has %q", at, found[at])
		}
	}
	// The reader notes the lines of kcat in another goroutine.
	for read := 0; read < sent; time.Sleep(10 * time.Millisecond) {
		if ctx.Err() != nil {
			t.Fatalf("the consumer has read %d records, want %d", read, sent)
		}
		reader.mu.Lock()
		read = len(reader.read)
		reader.mu.Unlock()
	}
}
