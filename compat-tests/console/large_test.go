package console

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The pages for a record of 100 MB must not take 100 MB of memory: neither in the console of the
// broker, nor in one of its own.
func TestLargeRecord(t *testing.T) {
	const most = 60 // MB that the resident memory may grow
	own, page, clients := startBroker(t, "message.max.bytes=104000000")
	other, ready := begin(t, "console", "--bootstrap-server", clients, "--listen", "127.0.0.1:0")
	value := bytes.Repeat([]byte("0123456789"), 10_000_000)
	writeLarge(t, clients, value)
	for _, x := range []struct {
		name, home string
		pid        int
	}{{"console", regexp.MustCompile(`http://\S+[0-9]`).FindString(ready), other.Process.Pid}, {"broker", page, own.Process.Pid}} {
		t.Run(x.name, func(t *testing.T) {
			b := open(t, x.home)
			peak(t, x.pid)
			before := peak(t, x.pid)
			b.visit("/topics/large")
			b.sees("A record of 100 MB. Open it to see how it begins.")
			b.sees("small")
			b.visit("/topics/large?text=small")
			b.sees("Found at least 1 record")
			b.sees("A search skips records larger than 16 MB.")
			b.everyLook("large search")
			b.visit("/topics/large/0/1")
			b.sees("These are the first 200 kB of 100 MB.")
			b.sees("video/mp4")
			b.everyLook("large record")
			download(t, x.home+"/topics/large/0/1/value", value)
			if grown := peak(t, x.pid) - before; grown > most {
				t.Errorf("the memory has grown by %d MB, want at most %d", grown, most)
			} else {
				t.Logf("the memory has grown by %d MB from %d", grown, before)
			}
		})
	}
}

// writeLarge writes a large record between two others, to a topic that allows it.
func writeLarge(t *testing.T, clients string, value []byte) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(clients), kgo.DefaultProduceTopic("large"), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(104_000_000), kgo.BrokerMaxWriteBytes(200_000_000), kgo.MaxBufferedBytes(0))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	limit := "104000000"
	if _, err := kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, map[string]*string{"max.message.bytes": &limit}, "large"); err != nil {
		t.Fatal(err)
	}
	for _, r := range []*kgo.Record{kgo.StringRecord("small"), {Key: []byte("film"), Value: value, Headers: []kgo.RecordHeader{{Key: "type", Value: []byte("video/mp4")}}}, kgo.StringRecord("after it")} {
		if err := c.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

// peak returns the most memory that a process has had since the last call, in MB.
func peak(t *testing.T, pid int) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Skipf("this system does not tell the memory of a process: %v", err)
	}
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	kilobytes, err := strconv.Atoi(strings.Fields(rest)[0])
	if err == nil {
		err = os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	return kilobytes >> 10
}

func download(t *testing.T, url string, want []byte) {
	t.Helper()
	r, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	got, err := io.ReadAll(r.Body)
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("%d bytes, want %d: %v", len(got), len(want), err)
	}
}
