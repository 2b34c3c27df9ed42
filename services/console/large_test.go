package console

import (
	"bytes"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testheap"
)

// writeBatch writes all records of a partition in a single batch. The client sends nothing before
// Flush: with a time to linger, a busy machine could make two batches of them.
func (s *setup) writeBatch(codec kgo.CompressionCodec, records ...*kgo.Record) {
	s.Helper()
	partitioned := make(partitionedRecords, len(records))
	c, err := kgo.NewClient(kgo.SeedBrokers(s.client.OptValue(kgo.SeedBrokers).([]string)...),
		kgo.ProducerBatchCompression(codec), kgo.ManualFlushing(), kgo.WithHooks(partitioned),
		kgo.ProducerBatchMaxBytes(200_000_000), kgo.BrokerMaxWriteBytes(300_000_000), kgo.MaxBufferedBytes(0))
	if err != nil {
		s.Fatal(err)
	}
	defer c.Close()
	var first kgo.FirstErrPromise
	for _, r := range records {
		c.Produce(s.Context(), r, first.Promise())
	}
	// The client fills the batch only when it knows the topic. An earlier flush would send a part.
	for range records {
		select {
		case <-partitioned:
		case <-time.After(patience):
			s.Fatal("the client did not put all records into a batch")
		}
	}
	if err := errors.Join(c.Flush(s.Context()), first.Err()); err != nil {
		s.Fatal(err)
	}
}

// partitionedRecords gets a signal for each record that a client has put into a batch.
type partitionedRecords chan struct{}

func (p partitionedRecords) OnProduceRecordPartitioned(*kgo.Record, int32) { p <- struct{}{} }

// writeLarge writes records of any size in a batch, each with a key and a header.
func (s *setup) writeLarge(codec kgo.CompressionCodec, values ...[]byte) {
	s.Helper()
	var all []*kgo.Record
	for i, v := range values {
		all = append(all, &kgo.Record{Topic: "large", Key: fmt.Appendf(nil, "key-%d", i), Value: v,
			Timestamp: timeAt(i),
			Headers:   []kgo.RecordHeader{{Key: "type", Value: []byte("video")}}})
	}
	s.writeBatch(codec, all...)
}

// A record of any size is shown as far as memory allows, hides no others, and can be downloaded.
// The pages must not need memory for all of it.
func TestLargeRecords(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs this test, which writes 100 MB")
	}
	const most = 150 << 20 // bytes that a page may allocate: a batch can unpack to 34 MB
	testheap.Pin(t)
	s := start(t, brokertest.Set("message.max.bytes", "200000000"))
	s.pages.searchTime = patience // the machine may be busy
	s.create("large", 1)
	s.produce(&kgo.Record{Topic: "large", Value: []byte("before")})
	value := bytes.Repeat([]byte("0123456789"), 10_000_000)
	s.writeLarge(kgo.NoCompression(), value)
	s.writeLarge(kgo.GzipCompression(), value[:50_000_000]) // a few kilobytes in the log
	s.writeLarge(kgo.NoCompression(), []byte("first of three"), []byte("small"), value[:maxResponse])
	s.produce(&kgo.Record{Topic: "large", Value: []byte("after")})

	measured := func(path string) (page string) {
		t.Helper()
		if n := testheap.Allocated(func() { page = s.get(path, 200) }).Bytes; n > most && !testenv.RaceEnabled {
			t.Errorf("%s allocated %d MB", path, n>>20)
		}
		return page
	}
	const single, packed, three = "A record of 100 MB. Open it", "A record of more than 34 MB. Open it",
		"3 records in a batch of 16 MB, which the console does not load."
	s.contains(measured("/topics/large?order=oldest"), "before", single, packed, three, "after")
	s.contains(measured("/topics/large"), "after", three, packed, single, "before")
	s.contains(measured("/topics/large?text=after"), "Found at least 1 record",
		"A search skips records larger than 16 MB.", "after")
	mostForFile := uint64(0)
	for i, want := range [][]byte{value, value[:50_000_000]} {
		path := fmt.Sprintf("/topics/large/0/%d", 1+i)
		s.contains(measured(path), "2023-11-14 22:13:20", "key-0", "01234567890",
			"These are the first 200 kB of "+size(len(want)), "type", "video")
		mostForFile = max(mostForFile, s.same(path+"/value", want))
		s.same(path+"/key", []byte("key-0"))
	}
	s.contains(measured("/topics/large/0/4"), "2023-11-14 22:13:21", "key-1", "small", "type", "video")
	mostForFile = max(mostForFile, s.same("/topics/large/0/5/value", value[:maxResponse]))
	if mostForFile > 50<<20 && !testenv.RaceEnabled {
		t.Errorf("a download allocated %d MB", mostForFile>>20)
	}
}

// same checks the bytes of a download, and returns how much memory was allocated meanwhile.
func (s *setup) same(path string, want []byte) (allocated uint64) {
	s.Helper()
	return testheap.Allocated(func() { s.checkDownload(path, want) }).Bytes
}

func (s *setup) checkDownload(path string, want []byte) {
	s.Helper()
	r, err := http.Get(s.url + path)
	if err != nil {
		s.Fatal(err)
	}
	defer r.Body.Close()
	got := 0
	part := make([]byte, 32<<10)
	for err == nil {
		var n int
		n, err = r.Body.Read(part)
		if got+n > len(want) || !bytes.Equal(part[:n], want[got:got+n]) {
			s.Fatalf("%s: the bytes from %d on are wrong", path, got)
		}
		got += n
	}
	if err != io.EOF || got != len(want) || r.ContentLength != int64(got) {
		s.Errorf("%s: %d of %d bytes, %v", path, got, len(want), err)
	}
}

// A search that finds nothing in time says how far it is, and goes on from there until the user
// stops it. It moves even if a single batch takes all the time.
func TestLongSearch(t *testing.T) {
	s := start(t)
	s.pages.searchTime = 1
	s.create("long", 1)
	s.produce(&kgo.Record{Topic: "long", Value: []byte("needle"), Timestamp: timeAt(0)})
	const batches = 5
	for i := range batches {
		s.produce(&kgo.Record{Topic: "long", Value: []byte("hay"), Timestamp: timeAt(i + 1)})
	}
	next := "/topics/long?text=needle"
	for i := range batches {
		page := s.source(next, 200)
		link := regexp.MustCompile(fmt.Sprintf(`Nothing found yet among %s, as far as .* At most %d are left\. `+
			`.*<a class="button" href="([^"]*)" data-further="([^"]*)">Stop`, plural(i+1, "record"), batches-i)).
			FindStringSubmatch(page)
		if link == nil {
			t.Fatalf("page %d does not say how far it looked: %.3000s", i, page)
		}
		next = html.UnescapeString(link[2])
		script := regexp.MustCompile(`<noscript><meta http-equiv="refresh" content="0; url=([^"]*)">`).
			FindStringSubmatch(page)
		if script == nil || html.UnescapeString(script[1]) != next {
			t.Errorf("without JavaScript, page %d goes on at %q, want %q", i, script, next)
		}
		stopped := s.source(html.UnescapeString(link[1]), 200)
		s.contains(stopped, "Nothing found among "+plural(i+1, "record")+". ", "Continue searching")
		s.lacks(stopped, "data-further", "http-equiv", "data-refresh")
	}
	found := s.get(next, 200)
	s.contains(found, "Found 1 record among 6 records.", "needle")
	s.lacks(found, "Stop")
}

// A search decompresses each batch once, in both directions, however many records it has.
func TestSearchReadsBatchesOnce(t *testing.T) {
	s := start(t)
	s.create("packed", 1)
	const batches, size = 10, 2000
	for range batches {
		all := make([]*kgo.Record, size)
		for i := range all {
			all[i] = &kgo.Record{Topic: "packed", Value: []byte("hay")}
		}
		s.writeBatch(kgo.SnappyCompression(), all...)
	}
	k, _ := s.enter()
	detail, err := k.topic(t.Context(), "packed")
	if err != nil {
		t.Fatal(err)
	}
	for _, order := range []string{"newest", "oldest"} {
		work := &scan{recordReader: k.records, topic: detail, newest: order == "newest", limit: pageLength, time: patience,
			match: func(*kgo.Record) bool { return false }}
		if _, err := work.place(t.Context(), &query{Order: order, partition: -1}); err != nil {
			t.Fatal(err)
		}
		if _, _, err := work.run(t.Context()); err != nil || work.looked != batches*size {
			t.Errorf("%s first: looked at %d records, want %d: %v", order, work.looked, batches*size, err)
		}
		detailed, _, err := k.records.fetch(t.Context(), detail, 0, span{from: size, to: size + 1, end: batches * size}, maxUnpacked)
		if err != nil || len(detailed) != size {
			t.Errorf("a response for one record was unpacked to %d, want only its batch of %d: %v", len(detailed), size, err)
		}
	}
}

func TestLargeText(t *testing.T) {
	s := start(t, brokertest.Set("message.max.bytes", "30000000"))
	s.create("text", 1)
	long := strings.Repeat("\u202e<b>", 1<<20/6)
	s.produce(&kgo.Record{Topic: "text", Key: []byte(long), Value: []byte(long),
		Headers: []kgo.RecordHeader{{Key: long, Value: []byte(long)}}})
	for path, most := range map[string]int{"/topics/text": 20_000, "/topics/text/0/0": 2_500_000} {
		page := s.source(path, 200)
		if len(page) > most || strings.Contains(page, "<b>") || strings.Contains(page, "\u202e") ||
			!strings.Contains(page, `\u202e&lt;b&gt;`) {
			t.Errorf("%s has %d bytes: %.2000s", path, len(page), page)
		}
	}
	if got := s.source("/topics/text/0/0/key", 200); got != long {
		t.Errorf("downloaded %d bytes, want %d", len(got), len(long))
	}
}
