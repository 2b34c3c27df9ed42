package console

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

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
	statuses          string // all so far
}

func (s *setup) openLive(path string) *livePage {
	s.Helper()
	m := regexp.MustCompile(`data-follow="([^"]+)" data-position="([^"]+)"`).FindStringSubmatch(s.source(path, 200))
	if m == nil {
		s.Fatalf("%s is not live", path)
	}
	return &livePage{s, html.UnescapeString(m[1]), m[2], ""}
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
		p.statuses += news.Status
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
	p.expect("reset or truncation of the log, though this list may have shown them: partition 1, offsets 1 to 8.", "kept")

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

func TestLiveSearchSkipsOnlyForNewerMatches(t *testing.T) {
	s := start(t)
	s.create("a", 1)
	p := s.openLive("/topics/a?order=live&key=a")
	write := func(key, value string, n int) {
		var all []*kgo.Record
		for range n {
			all = append(all, &kgo.Record{Topic: "a", Key: []byte(key), Value: []byte(value)})
		}
		s.produce(all...)
	}
	write("a", "first", followingRows+1)
	write("b", "other", 30_000)
	write("a", "last", 1)
	if _, gaps := p.resume(followingRows + 2); gaps != "" {
		t.Errorf("the gaps are %q", gaps)
	}
	s.contains(p.statuses, "The search is behind by up to "+count(30_002)+" records.")

	write("a", "many", 2*followingRows+7)
	_, gaps := p.resume(2 * followingRows)
	s.contains(gaps, "Up to 7 records skipped, because more arrived than this page can show")
}

func TestLiveUpdatesMarksOfTransactions(t *testing.T) {
	s := start(t)
	s.create("a", 1)
	k, release := s.enter()
	defer release()
	r := httptest.NewRequest(http.MethodGet, "/?order=live", nil)
	r.SetPathValue("topic", "a")
	f := must(k.records.newFollower(t.Context(), r, ""))
	f.time = patience
	var producers []*kgo.Client
	for i := range 3 {
		c := s.newClient(kgo.TransactionalID(fmt.Sprint(i)), kgo.TransactionTimeout(10*time.Minute))
		if err := errors.Join(c.BeginTransaction(), c.ProduceSync(t.Context(), &kgo.Record{Topic: "a"}).FirstErr()); err != nil {
			t.Fatal(err)
		}
		producers = append(producers, c)
	}
	s.produce(&kgo.Record{Topic: "a", Value: []byte("plain")})
	if news := f.nextNews(t.Context()); strings.Count(news.Rows, ">uncommitted<") != 3 || !strings.Contains(news.Rows, "plain") {
		t.Fatalf("the page gets %+v", news)
	}
	if news := f.nextNews(t.Context()); news.Marks != nil {
		t.Errorf("the marks of open transactions become %q", news.Marks)
	}
	for i, c := range producers {
		if err := c.EndTransaction(t.Context(), i != 2); err != nil {
			t.Fatal(err)
		}
	}
	s.awaitCommitted("a", 7)
	must(s.admin.DeleteRecords(t.Context(), kadm.Offsets{"a": {0: {Topic: "a", At: 1}}}))
	reconnected := must(k.records.newFollower(t.Context(), r, f.sent+" 0-0 0-1 0-2"))
	reconnected.time = patience
	for _, f := range []*follower{f, reconnected} {
		want := map[string]string{"0-0": unknownOutcome, "0-1": "", "0-2": "aborted"}
		if news := f.nextNews(t.Context()); !maps.Equal(news.Marks, want) || news.Rows != "" {
			t.Errorf("the page gets %+v", news)
		}
	}
}

// After an unclean election, new records have offsets that the page has passed.
func TestLiveFollowsLeaders(t *testing.T) {
	if testing.Short() {
		t.Skip("restarting brokers is too slow for -short")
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
		t.Skip("creating 5,000 partitions is too slow for -short")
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
