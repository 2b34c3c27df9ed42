package console

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// nextEvent returns the next event of a page that shows new records.
func nextEvent(t *testing.T, lines *bufio.Scanner) (news followedNews) {
	t.Helper()
	for lines.Scan() {
		if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
			if err := json.Unmarshal([]byte(data), &news); err != nil {
				t.Fatal(err)
			}
			return news
		}
	}
	t.Fatalf("the events have ended: %v", lines.Err())
	return news
}

// A page gets the records that match and are written after it was opened, and hears of those that
// it misses.
func TestFollow(t *testing.T) {
	s := start(t)
	s.create("a", 1)
	s.produce(&kgo.Record{Topic: "a", Value: []byte("old tea")})
	s.contains(s.source("/topics/a?order=live&text=tea", 200), `data-follow="/topics/a/follow?order=live&amp;text=tea"`)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	follow := func(query string) *bufio.Scanner {
		t.Helper()
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url+"/topics/a/follow?order=live"+query, nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := http.DefaultClient.Do(r)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatal(err, resp)
		}
		t.Cleanup(func() { resp.Body.Close() })
		lines := bufio.NewScanner(resp.Body)
		lines.Buffer(nil, 1<<20)
		lines.Scan() // the comment that it follows the topic now
		return lines
	}
	tea, all := follow("&text=tea"), follow("")
	s.produce(&kgo.Record{Topic: "a", Value: []byte("milk")}, &kgo.Record{Topic: "a", Value: []byte("<b>new tea")})
	if news := nextEvent(t, tea); !strings.Contains(news.Rows, "&lt;b&gt;new tea") || strings.Contains(news.Rows, "milk") ||
		strings.Contains(news.Rows, "old") {
		t.Errorf("the page gets %+v", news)
	}
	if news := nextEvent(t, all); !strings.Contains(news.Rows, "milk") {
		t.Errorf("the page gets %+v", news)
	}
	var many []*kgo.Record
	for i := range 1000 {
		many = append(many, &kgo.Record{Topic: "a", Value: fmt.Appendf(nil, "number %d.", i)})
	}
	s.produce(many...)
	rows, missed := "", false
	for !strings.Contains(rows, "number 999.") {
		news := nextEvent(t, all)
		rows += news.Rows
		missed = missed || strings.Contains(news.Status, " skipped.")
	}
	if !missed {
		t.Error("the page does not say that it leaves records out")
	}
	s.get("/topics/b/follow", 404)
	s.get("/topics/a/follow?where=x", 400)
}
