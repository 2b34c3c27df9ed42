package tools

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	compat "weir/compat-tests"
)

// numbered returns the lines numbered from (inclusive) to to (exclusive).
func numbered(from, to int) string {
	var b strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintf(&b, "key-%d:value %d\n", i, i)
	}
	return b.String()
}

// kcat writes and reads keys, values and headers, with each compression type, in a partition that
// it chooses.
func TestKcat(t *testing.T) {
	b := compat.Shared(t)
	for _, codec := range compat.Codecs {
		t.Run(codec, func(t *testing.T) {
			topic := compat.CreateTopic(t, b, 3)
			contains(t, kcat(t, b, nil, "-L", "-t", topic), "topic \""+topic+"\" with 3 partitions", "partition 2, leader ", "isrs: ")
			in := numbered(0, 2000)
			kcat(t, b, strings.NewReader(in), "-P", "-t", topic, "-p", "1", "-z", codec, "-K:", "-H", "a=1", "-H", "b=two")
			if out := kcat(t, b, nil, "-C", "-t", topic, "-p", "1", "-o", "beginning", "-e", "-q", "-K:"); out != in {
				t.Errorf("sent %d bytes, but read %d", len(in), len(out))
			}
			one := kcat(t, b, nil, "-C", "-t", topic, "-p", "1", "-o", "1234", "-c", "1", "-q", "-f", "%t %p %o %k %s %h")
			if want := topic + " 1 1234 key-1234 value 1234 a=1,b=two"; one != want {
				t.Errorf("record 1234 is %q, want %q", one, want)
			}
			if last := kcat(t, b, nil, "-C", "-t", topic, "-p", "1", "-o", "-3", "-e", "-q", "-K:"); last != numbered(1997, 2000) {
				t.Errorf("got %q, want the last three records", last)
			}
		})
	}
}

// kcat authenticates to the proxy, in front of a broker without SASL.
func TestKcatSASL(t *testing.T) {
	b := compat.Start(t)
	file := filepath.Join(t.TempDir(), "proxy.yaml")
	text := "clusters:\n- listen: 127.0.0.1:0\n  upstream: [\"" + b.Addr + "\"]\n  sasl: {users: [{name: alice, password: wonderland}]}\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	through := &compat.Broker{Addr: compat.StartProxy(t, "--config", file)[""]}
	// SCRAM is not tested: librdkafka 2.0 sends a wrong nonce, which Kafka also rejects.
	as := []string{"-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanisms=PLAIN", "-X", "sasl.username=alice", "-X", "sasl.password=wonderland", "-t", "t"}
	kcat(t, through, strings.NewReader(numbered(0, 10)), append(as, "-P", "-K:")...)
	if out := kcat(t, through, nil, append(as, "-C", "-e", "-q", "-K:")...); out != numbered(0, 10) {
		t.Errorf("got %q, want the ten records that were sent", out)
	}
}

// kcat reads from a timestamp, reads null values, and finds offsets by time.
func TestKcatByTime(t *testing.T) {
	b := compat.Shared(t)
	topic := compat.CreateTopic(t, b, 1)
	kcat(t, b, strings.NewReader(numbered(0, 100)), "-P", "-t", topic, "-p", "0", "-K:")
	time.Sleep(20 * time.Millisecond)
	middle := time.Now().UnixMilli()
	time.Sleep(20 * time.Millisecond)
	kcat(t, b, strings.NewReader(numbered(100, 150)+"gone:\n"), "-P", "-t", topic, "-p", "0", "-K:", "-Z")
	out := kcat(t, b, nil, "-C", "-t", topic, "-o", fmt.Sprintf("s@%d", middle), "-e", "-q", "-f", "%o %k %S\n")
	if lines := strings.Split(strings.TrimSpace(out), "\n"); len(lines) != 51 || lines[0] != "100 key-100 9" || lines[50] != "150 gone -1" {
		t.Errorf("read %d records from the timestamp, %q to %q; want 51, from offset 100 to 150", len(lines), lines[0], lines[len(lines)-1])
	}
	contains(t, kcat(t, b, nil, "-Q", "-t", fmt.Sprintf("%s:0:%d", topic, middle)), "offset 100")
}

// kcat works with each kind of acks, with the protocol versions of an old client, and with a topic
// that the broker creates automatically.
func TestKcatWays(t *testing.T) {
	b := compat.Shared(t)
	for _, options := range [][]string{
		{"-X", "acks=0"},
		{"-X", "acks=1"},
		{"-X", "acks=all", "-X", "enable.idempotence=true"},
		{"-X", "acks=all", "-X", "batch.num.messages=1"},
		{"-X", "api.version.request=false", "-X", "broker.version.fallback=0.11.0"},
	} {
		t.Run(strings.Join(options, " "), func(t *testing.T) {
			topic := compat.TopicName(t)
			kcat(t, b, strings.NewReader("first\n"), "-P", "-t", topic, "-p", "0") // creates it
			if end := compat.EndOffset(t, b, topic, 0); end != 1 {
				t.Fatalf("the partition has %d records after the first was sent", end)
			}
			kcat(t, b, strings.NewReader(numbered(0, 500)), append([]string{"-P", "-t", topic, "-p", "0"}, options...)...)
			// With acks=0, kcat may exit before the broker has appended the records.
			for tries := 0; compat.EndOffset(t, b, topic, 0) != 501 && tries < 100; tries++ {
				time.Sleep(20 * time.Millisecond)
			}
			if out := kcat(t, b, nil, "-C", "-t", topic, "-p", "0", "-o", "1", "-e", "-q"); out != numbered(0, 500) {
				t.Errorf("sent 500 lines, but read %d", strings.Count(out, "\n"))
			}
		})
	}
}

// An idempotent kcat sends lines continuously while the broker is killed several times. kcat exits
// with code 0 when all lines are acknowledged, and each line is there once and in order.
func TestKcatKills(t *testing.T) {
	kills := 3
	if text := os.Getenv("WEIR_COMPAT_KILLS"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil {
			t.Fatalf("WEIR_COMPAT_KILLS: %v", err)
		}
		kills = n
	}
	b := compat.Start(t)
	topic := compat.CreateTopic(t, b, 1)
	cmd := exec.Command("kcat", "-b", b.Addr, "-P", "-E", "-t", topic, "-p", "0", "-X", "enable.idempotence=true",
		"-X", "message.send.max.retries=2147483647", "-X", "retry.backoff.ms=20", "-X", "reconnect.backoff.ms=10",
		"-X", "reconnect.backoff.max.ms=100", "-X", "linger.ms=2", "-X", "queue.buffering.max.messages=5000")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var stop atomic.Bool
	sent := make(chan int)
	go func() {
		n := 0
		for ; !stop.Load(); n++ {
			if _, err := fmt.Fprintf(stdin, "line %d\n", n); err != nil {
				break // kcat has exited, and Wait returns the reason
			}
			if n%100 == 99 {
				time.Sleep(5 * time.Millisecond)
			}
		}
		stdin.Close()
		sent <- n
	}()
	for range kills {
		grow(t, b, topic, 500)
		b.Kill(t)
		b.Restart(t)
	}
	grow(t, b, topic, 500)
	stop.Store(true)
	lines := <-sent
	if err := cmd.Wait(); err != nil {
		t.Fatalf("kcat: %v\n%s", err, stderr.String())
	}
	var want strings.Builder
	for n := range lines {
		fmt.Fprintf(&want, "line %d\n", n)
	}
	out := kcat(t, b, nil, "-C", "-t", topic, "-p", "0", "-o", "beginning", "-e", "-q")
	if out != want.String() {
		t.Errorf("%d lines were sent during %d kills, but %d were read%s", lines, kills, strings.Count(out, "\n"), firstDifference(out, want.String()))
	}
	t.Logf("%d lines were sent during %d kills", lines, kills)
}

// grow waits until a partition has more new records.
func grow(t *testing.T, b *compat.Broker, topic string, more int64) {
	t.Helper()
	for start, limit := compat.EndOffset(t, b, topic, 0), time.Now().Add(2*time.Minute); ; {
		if compat.EndOffset(t, b, topic, 0) >= start+more {
			return
		}
		if time.Now().After(limit) {
			t.Fatal("the producer has not sent enough records within two minutes")
		}
		time.Sleep(5 * time.Millisecond)
	}
}

func firstDifference(got, want string) string {
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range min(len(g), len(w)) {
		if g[i] != w[i] {
			return fmt.Sprintf(", line %d is %q, want %q", i, g[i], w[i])
		}
	}
	return ""
}

// kcat reads and writes all partitions through a proxy that offers several brokers of two clusters
// at one address, also as a member of a group.
func TestKcatThroughOneAddress(t *testing.T) {
	home := compat.StartCluster(t, compat.ClusterConfig{Brokers: 2})[0]
	other := compat.Start(t)
	topics := []string{compat.CreateTopic(t, home, 4), compat.CreateTopic(t, other, 4)}
	file := filepath.Join(t.TempDir(), "proxy.yaml")
	text := fmt.Sprintf("clusters:\n- listen: 127.0.0.1:0\n  mode: single\n  upstream: [%q]\n  routes:\n"+
		"  - {topics: [%s], upstream: [%q]}\n", home.Addr, topics[1], other.Addr)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	through := &compat.Broker{Addr: compat.StartProxy(t, "--config", file)[""]}
	for _, topic := range topics {
		for partition := range 4 {
			kcat(t, through, strings.NewReader("x\n"), "-P", "-t", topic, "-p", strconv.Itoa(partition), "-X", "enable.idempotence=true")
		}
		if out := kcat(t, through, nil, "-C", "-t", topic, "-e", "-q"); out != strings.Repeat("x\n", 4) {
			t.Errorf("topic %s has %q", topic, out)
		}
	}
	args := append([]string{"-G", "g", "-X", "auto.offset.reset=earliest", "-c", "8", "-q"}, topics...)
	if out := kcat(t, through, nil, args...); out != strings.Repeat("x\n", 8) {
		t.Errorf("the group read %q", out)
	}
}
