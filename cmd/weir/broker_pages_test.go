package main

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"
)

// Prometheus accepts compressed pages. Other clients get text. A setting leaves out the metrics of
// each partition.
func TestMetricsPage(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "topics.jsonl"), []byte(`{"topic": "orders", "partitions": 3}`), 0o600); err != nil {
		t.Fatal(err)
	}
	_, ready, _ := start(t, t.TempDir(), "fixtures="+folder, "http.listeners=127.0.0.1:0", "metrics.partitions.enable=false")
	address := regexp.MustCompile(`http://[^,\s]+`).FindString(ready)
	for _, encoding := range []string{"", "gzip"} {
		q, err := http.NewRequest(http.MethodGet, address+"/metrics", nil)
		if err != nil {
			t.Fatal(err)
		}
		// Without the header, the client would ask for gzip and decompress the page itself.
		q.Header.Set("Accept-Encoding", encoding)
		resp, err := http.DefaultClient.Do(q)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if got := resp.Header.Get("Content-Encoding"); got != encoding {
			t.Errorf("Accept-Encoding %q: the page has the encoding %q", encoding, got)
		}
		body := io.Reader(resp.Body)
		if encoding == "gzip" {
			if body, err = gzip.NewReader(body); err != nil {
				t.Fatal(err)
			}
		}
		page, err := io.ReadAll(body)
		if err != nil {
			t.Fatal(err)
		}
		if text := string(page); !strings.Contains(text, "\ngo_goroutines ") || !strings.Contains(text, "\nweir_partitions 3\n") || strings.Contains(text, `partition="`) {
			t.Errorf("Accept-Encoding %q: the page has other text:\n%s", encoding, text)
		}
	}
}
