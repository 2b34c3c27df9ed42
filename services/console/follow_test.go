package console

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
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
		missed = missed || strings.Contains(strings.Join(news.Gaps, ""), " skipped, ")
	}
	if !missed {
		t.Error("the page does not say that it leaves records out")
	}
	s.get("/topics/b/follow", 404)
	s.get("/topics/a/follow?where=x", 400)
}

// livePage does what the script of a live page does.
type livePage struct {
	*setup
	address, position string
}

func (s *setup) openLive(path string) *livePage {
	s.Helper()
	m := regexp.MustCompile(`data-follow="([^"]+)" data-position="([^"]+)"`).FindStringSubmatch(s.source(path, 200))
	if m == nil {
		s.Fatalf("%s is not live", path)
	}
	return &livePage{s, html.UnescapeString(m[1]), m[2]}
}

// resume connects until it has so many more rows, and returns their texts and the gaps.
func (p *livePage) resume(want int) (rows, gaps string) {
	p.Helper()
	r := must(http.NewRequestWithContext(testwait.Context(p), http.MethodPost, p.url+p.address, strings.NewReader(p.position)))
	resp := must(http.DefaultClient.Do(r))
	defer resp.Body.Close()
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, 1<<20)
	for strings.Count(rows, "<tr") < want {
		news := nextEvent(p.T, lines)
		rows, gaps, p.position = rows+news.Rows, gaps+strings.Join(news.Gaps, " "), cmp.Or(news.Position, p.position)
	}
	if n := strings.Count(rows, "<tr"); n != want {
		p.Errorf("%d rows, want %d", n, want)
	}
	return rows, gaps
}

func (p *livePage) write(partition int32, values ...string) {
	p.Helper()
	c := p.newClient(kgo.RecordPartitioner(kgo.ManualPartitioner())) // it knows no earlier metadata
	for _, value := range values {
		if err := c.ProduceSync(p.Context(), &kgo.Record{Topic: "a", Partition: partition, Value: []byte(value)}).FirstErr(); err != nil {
			p.Fatal(err)
		}
	}
}

// expect resumes, and checks the gap, or that there is none, and the values.
func (p *livePage) expect(gap string, values ...string) {
	p.Helper()
	rows, gaps := p.resume(len(values))
	if p.contains(rows, values...); !strings.Contains(gaps, gap) || gap == "" && gaps != "" {
		p.Errorf("the gaps are %q, want %q", gaps, gap)
	}
}

func TestLiveContinuesAtItsPosition(t *testing.T) {
	s := start(t)
	s.create("a", 1)
	s.produce(&kgo.Record{Topic: "a", Value: []byte("old")})
	p := s.openLive("/topics/a?order=live")
	p.write(0, "one", "two")
	p.expect("", "one", "two")

	must(s.admin.UpdatePartitions(t.Context(), 2, "a"))
	p.write(1, "added")
	p.expect("", "added")

	p.write(0, "deleted", "kept")
	must(s.admin.DeleteRecords(t.Context(), kadm.Offsets{"a": {0: {Topic: "a", At: 4}}}))
	p.expect("Up to 1 record deleted before this list could show them: partition 0, offsets 3 to 3.", "kept")

	at := must(parseLivePosition(p.position))
	at.places[0].next, at.places[1].next = 4, 9
	p.position = at.String()
	p.expect("truncation of the log, though this list may have shown them: partition 1, offsets 1 to 8.", "kept")

	must(s.admin.DeleteTopic(t.Context(), "a"))
	s.create("a", 1)
	p.write(0, "again")
	p.expect("deleted and created again", "again")

	for _, wrong := range []string{"x", at.topicID, at.topicID + ".1"} {
		if _, err := parseLivePosition(wrong); err == nil {
			t.Errorf("the position %q is accepted", wrong)
		}
	}
}

// After an unclean election, new records have offsets that the page has passed.
func TestLiveFollowsLeaders(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts brokers")
	}
	all := brokertest.StartCluster(t, 3)
	s, control := show(t, Config{}, all.Addrs()...), brokertest.Control(t, all)
	must(s.admin.CreateTopic(t.Context(), 1, 3, nil, "a"))
	testwait.For(t, all.Wait)
	control.MoveLeader("a", 0, 2)
	p := s.openLive("/topics/a?order=live")
	p.write(0, "first")
	control.MoveLeader("a", 0, 3)
	p.write(0, "second")
	p.expect("", "first", "second")

	at := must(parseLivePosition(p.position))
	at.places[0].next++ // as if the leader had had a record that its successor lacks
	p.position = at.String()
	control.MoveLeader("a", 0, 1)
	p.write(0, "third", "fourth")
	p.expect("truncation", "third", "fourth")
}

func TestLiveWithThousandsOfPartitions(t *testing.T) {
	if testing.Short() {
		t.Skip("5,000 partitions")
	}
	const partitions = 5000
	s := start(t)
	s.create("a", partitions)
	p := s.openLive("/topics/a?order=live")
	var all []*kgo.Record
	for i := range int32(2 * followingRows) {
		all = append(all, &kgo.Record{Topic: "a", Partition: partitions - 1 - i})
	}
	s.produce(all...)
	if _, gaps := p.resume(len(all)); gaps != "" || len(p.position) < 16<<10 {
		t.Errorf("the position has %d bytes, and the gaps are %q", len(p.position), gaps)
	}
}
