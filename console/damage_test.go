package console

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/testdamage"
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
	s.contains(s.get("/topics/orders/file?order=newest", http.StatusBadGateway), "partition 0, offset 1")

	browser := http.Client{Timeout: patience}
	resp, err := browser.Get(s.url + "/topics/orders/file?order=oldest")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if file, err := io.ReadAll(resp.Body); err == nil || !strings.Contains(string(file), "before") {
		t.Errorf("got %s and the error %v, want the first record and an error", file, err)
	}
}
