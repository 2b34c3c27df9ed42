package console

import (
	"encoding/json"
	"fmt"
	"html"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// countRest returns the result of a count.
func (s *setup) countRest(path string) (last countedNews) {
	s.Helper()
	events := s.source(path, 200)
	_, data, _ := strings.CutLast(events, "data: ")
	if err := json.Unmarshal([]byte(data), &last); err != nil || !last.Ended {
		s.Fatalf("the count has not ended: %v: %s", err, events)
	}
	return last
}

// Every page of a search leads to the same total, and only the last calls its own number exact.
func TestCountFromEveryPage(t *testing.T) {
	s := start(t)
	s.create("a", 3)
	var all []*kgo.Record
	for i := range 480 {
		all = append(all, &kgo.Record{Topic: "a", Partition: int32(i % 3), Value: fmt.Appendf(nil, `{"n":%d}`, i%4), Timestamp: timeAt(i)})
	}
	s.produce(all...)
	link := func(page, pattern string) string {
		m := regexp.MustCompile(pattern).FindStringSubmatch(page)
		if m == nil {
			t.Fatalf("the page lacks %s:\n%s", pattern, page)
		}
		return html.UnescapeString(m[1])
	}
	for _, order := range []string{"newest", "oldest"} {
		page := s.source("/topics/a?where=n=1&order="+order, 200)
		for _, found := range []int{50, 100} {
			s.contains(page, fmt.Sprintf("Found at least %d records. At most", found))
			if got := s.countRest(link(page, `data-events="([^"]+)"`)).Text; got != "Found 120 records." {
				t.Errorf("%s first, after %d records: %s", order, found, got)
			}
			page = s.source(link(page, `href="([^"]+)" rel="next"`), 200)
		}
		s.contains(page, "Found 120 records.", "earlier pages</a> have 100 of them")
		s.lacks(page, "Count the rest")
	}
	// A position that is too long for an address is left out.
	s.contains(s.countRest("/topics/a/count?where=n=1&found=50").Text, "Found 120 records.")
	s.get("/topics/a/count?partition=3", 404)
}
