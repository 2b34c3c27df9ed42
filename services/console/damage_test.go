package console

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/testkit/testdamage"
)

// A file fails if one partition cannot be read to its end, although the others can.
func TestSaveDamagedPartition(t *testing.T) {
	dir := t.TempDir()
	s := start(t, brokertest.Set("log.dirs", dir))
	s.create("orders", 2)
	for _, value := range []string{"before", "damaged", "after"} {
		s.produce(&kgo.Record{Topic: "orders", Value: []byte(value)})
	}
	s.produce(&kgo.Record{Topic: "orders", Partition: 1, Value: []byte("other")})
	testdamage.Value(t, dir, "damaged")
	for _, order := range []string{"newest", "oldest"} {
		s.contains(s.get("/topics/orders/file?order="+order, http.StatusBadGateway), "Partition 0, offset 1", "skip")
		file := s.source("/topics/orders/file?unreadable=skip&order="+order, 200)
		if s.contains(file, "before", "after", "other"); strings.Count(file, "\n") != 3 {
			t.Errorf("got %s, want the three intact records", file)
		}
	}
	s.contains(s.countRest("/topics/orders/count?text=e").Text, "Found at least 3 records", "Partition 0, offset 1")

	s.pages.searchTime = 0 // the response begins before the damage is found
	browser := http.Client{Timeout: patience}
	resp, err := browser.Get(s.url + "/topics/orders/file?order=oldest")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	file, err := io.ReadAll(resp.Body)
	if s.contains(string(file), "before", "\nThis file is incomplete.", "offset 1"); err == nil {
		t.Error("the download has succeeded")
	}

	old := must(net.Dial("tcp", strings.TrimPrefix(s.url, "http://")))
	defer old.Close()
	must(io.WriteString(old, "GET /topics/orders/file HTTP/1.0\r\n\r\n"))
	if _, err := io.ReadAll(old); err == nil {
		t.Error("over HTTP/1.0, the download has succeeded")
	}
}

// A batch that is too large for memory is verified while it is streamed.
func TestDamagedLargeRecord(t *testing.T) {
	dir := t.TempDir()
	s := start(t, brokertest.Set("log.dirs", dir), brokertest.Set("message.max.bytes", "200000000"))
	s.pages.searchTime = patience // the machine may be busy
	s.create("large", 1)
	s.writeLarge(kgo.NoCompression(), append(make([]byte, maxResponse), "damaged"...), nil)
	s.same("/topics/large/0/0/key", []byte("key-0"))
	s.same("/topics/large/0/1/value", nil)
	testdamage.Value(t, dir, "damaged")
	for _, path := range []string{"0", "1/value"} {
		s.contains(s.get("/topics/large/0/"+path, http.StatusBadGateway), "fails its CRC check")
	}
	browser := http.Client{Timeout: patience}
	for _, part := range []string{"key", "value"} {
		resp, err := browser.Get(s.url + "/topics/large/0/0/" + part)
		if err == nil {
			_, err = io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
		}
		if err == nil {
			t.Errorf("the download of the %s has succeeded", part)
		}
	}
}
