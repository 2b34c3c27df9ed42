package console

import (
	"context"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client"
	"weir/internal/testkit/testwait"
)

func init() {
	schemaWait = patience // the machine may be busy
}

// setup is a broker, a client of it and its console.
type setup struct {
	*testing.T
	client *kgo.Client
	admin  *kadm.Client
	url    string
	pages  *Console
}

func start(t *testing.T, opts ...brokertest.Option) *setup {
	t.Helper()
	return startWith(t, nil, opts...)
}

// startWith starts a console with more settings.
func startWith(t *testing.T, settings client.Properties, opts ...brokertest.Option) *setup {
	t.Helper()
	b := brokertest.Start(t, opts...)
	return show(t, Config{Client: settings, Trace: b.Trace}, b.Addr())
}

// show starts a console for the cluster with these addresses.
func show(t *testing.T, config Config, brokers ...string) *setup {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(30<<20))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	all := client.Properties{"bootstrap.servers": strings.Join(brokers, ",")}
	all.Merge(config.Client)
	config.Client = all
	pages, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pages.Close)
	pages.searchTime = patience // the machine may be busy
	s := httptest.NewServer(pages)
	t.Cleanup(s.Close)
	return &setup{t, c, kadm.NewClient(c), s.URL, pages}
}

// enter returns the cluster of an anonymous request.
func (s *setup) enter() (k *cluster, release func()) {
	s.Helper()
	k, release, err := s.pages.enter(httptest.NewRequest(http.MethodGet, "/", nil))
	if err != nil {
		s.Fatal(err)
	}
	return k, release
}

func (s *setup) create(topic string, partitions int32) {
	s.Helper()
	if _, err := s.admin.CreateTopic(s.Context(), partitions, 1, nil, topic); err != nil {
		s.Fatal(err)
	}
}

func (s *setup) produce(records ...*kgo.Record) {
	s.Helper()
	if err := s.client.ProduceSync(s.Context(), records...).FirstErr(); err != nil {
		s.Fatal(err)
	}
}

// awaitCommitted waits until the partitions of a topic have a number of offsets together, and no
// open transactions. A broker responds to a producer before it has written the end of its
// transaction.
func (s *setup) awaitCommitted(topic string, offsets int64) {
	s.Helper()
	for began := time.Now(); time.Since(began) < patience; <-time.After(10 * time.Millisecond) {
		ends, err := s.admin.ListCommittedOffsets(s.Context(), topic)
		sum := int64(0)
		ends.Each(func(end kadm.ListedOffset) { sum += end.Offset })
		if err == nil && sum == offsets {
			return
		}
	}
	s.Fatalf("the transactions in %s do not end after %d offsets", topic, offsets)
}

// awaitText waits until a page contains a text.
func (s *setup) awaitText(path, text string) {
	s.Helper()
	testwait.Condition(s, fmt.Sprintf("%s contains %q", path, text), func() bool {
		return strings.Contains(s.get(path, 200), text)
	})
}

// get returns the text of a page, as a reader sees it.
func (s *setup) get(path string, want int) string {
	s.Helper()
	source := s.source(path, want)
	source = regexp.MustCompile(`(?s)<head>.*</head>|<[^>]*>`).ReplaceAllString(source, " ")
	return strings.Join(strings.Fields(html.UnescapeString(source)), " ")
}

func (s *setup) source(path string, want int) string {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), 30*time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url+path, nil)
	if err != nil {
		s.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		s.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		s.Fatal(err)
	}
	if resp.StatusCode != want {
		s.Errorf("%s: status %d, want %d: %s", path, resp.StatusCode, want, body)
	}
	return string(body)
}

// contains checks that a page has texts in this order.
func (s *setup) contains(page string, texts ...string) {
	s.Helper()
	rest := page
	for _, text := range texts {
		index := strings.Index(rest, text)
		if index < 0 {
			s.Errorf("%q is not there, or not in its place:\n%s", text, page)
			return
		}
		rest = rest[index+len(text):]
	}
}

func (s *setup) lacks(page string, texts ...string) {
	s.Helper()
	for _, text := range texts {
		if strings.Contains(page, text) {
			s.Errorf("%q must not be there:\n%s", text, page)
		}
	}
}

func timeAt(second int) time.Time { return time.UnixMilli(1_700_000_000_000 + int64(second)*1000) }

func TestPages(t *testing.T) {
	s := start(t)
	s.contains(s.get("/", 200), "No topics yet", "weir produce first")
	s.contains(s.get("/groups", 200), "No groups yet")
	s.create("orders", 2)
	s.contains(s.get("/topics/orders", 200), "No records yet")
	s.produce(
		&kgo.Record{Topic: "orders", Key: []byte("a"), Value: []byte("uno"), Timestamp: timeAt(1)},
		&kgo.Record{Topic: "orders", Partition: 1, Key: []byte("b"), Value: []byte(`{"n":2}`), Timestamp: timeAt(2)},
		&kgo.Record{Topic: "orders", Key: []byte("c"), Value: []byte("third"), Timestamp: timeAt(3),
			Headers: []kgo.RecordHeader{{Key: "traceparent",
				Value: []byte("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")}}},
	)
	newest := s.get("/topics/orders", 200)
	s.contains(newest, "third", "1 header", `{"n":2}`, "uno")
	s.lacks(newest, "Older records")
	s.contains(s.get("/topics/orders?order=oldest", 200), "uno", `{"n":2}`, "third")
	s.contains(s.get("/topics/orders?partition=1", 200), `{"n":2}`)
	s.lacks(s.get("/topics/orders?partition=1", 200), "uno", "third")
	s.contains(s.get("/topics/orders?order=time&at=2023-11-14T22:13:22Z", 200), `{"n":2}`, "third")
	s.lacks(s.get("/topics/orders?order=time&at=2023-11-14T22:13:22Z", 200), "uno")
	s.lacks(s.get("/topics/orders?order=offset&at=1", 200), "uno", `{"n":2}`)
	s.contains(s.get("/topics/orders?key=b", 200), "Found 1 record among 3 records", `{"n":2}`)
	s.contains(s.get("/topics/orders?text=THIRD", 200), "Found 1 record among 3 records", "third")
	s.contains(s.get("/topics/orders?text=4bf92f3577b34da6a3ce929d0e0e4736", 200), "third")
	s.contains(s.get("/topics/orders?text=nowhere", 200), "Nothing found among 3 records.")

	s.contains(s.get("/topics/orders/0/1", 200), "Partition 0, offset 1", "Previous", "Key", "c", "Value", "third",
		"traceparent", "Records of this trace")
	s.contains(s.get("/topics/orders/1/0", 200), "JSON", `{ "n": 2 }`)
	if v := s.source("/topics/orders/1/0/value", 200); v != `{"n":2}` {
		t.Errorf("downloaded %q", v)
	}
	s.contains(s.get("/topics/orders/partitions", 200), "End offset", "2", "1")
	s.contains(s.get("/topics/orders/settings", 200), "overrides no configs", "retention.ms", "604800000")

	_, err := s.admin.CommitOffsets(t.Context(), "billing/<b>", kadm.Offsets{"orders": {0: {Topic: "orders", At: 1}}})
	if err != nil {
		t.Fatal(err)
	}
	s.contains(s.get("/groups", 200), "billing/<b>", "Empty", "1", "orders")
	s.contains(s.get("/group?id=billing%2F%3Cb%3E", 200), "billing/<b>", "Lag at least 1 ", "orders",
		"The group has no active members")
	s.contains(s.get("/", 200), "orders", "3", "__consumer_offsets", "internal")
	s.contains(s.get("/topics/__consumer_offsets", 200), `{"group":"billing/<b>","topic":"orders","partition":0}`,
		"Group billing/<b> committed offset 1 of partition 0 of orders.")
	s.contains(s.get("/topics/__consumer_offsets?text=committed+offset+1+of", 200), "Found 1 record among")
}

// Names of groups can have any characters, and look the same on every page.
func TestControlCharactersInGroup(t *testing.T) {
	s := start(t)
	s.create("orders", 1)
	const id = "a\x1b[31m\n\tb\u202e"
	const shown = `a\x1b[31m\n\tb\u202e`
	if _, err := s.admin.CommitOffsets(t.Context(), id, kadm.Offsets{"orders": {0: {Topic: "orders"}}}); err != nil {
		t.Fatal(err)
	}
	group := url.Values{"id": {id}}.Encode()
	for _, path := range []string{"/groups", "/group?" + group, "/group/settings?" + group, "/topics/orders/usage",
		"/group/offsets?to=start&" + group} {
		s.contains(s.get(path, 200), shown)
	}
	s.contains(s.get("/group?"+url.Values{"id": {id + "c"}}.Encode(), 404), "Group "+shown+"c does not exist.")
	s.contains(s.post("/group?"+group, 200, "action", "delete"), "The group was deleted.")
}

func TestMissing(t *testing.T) {
	s := start(t)
	s.create("orders", 1)
	s.produce(&kgo.Record{Topic: "orders", Value: []byte("x")})
	for path, want := range map[string]string{
		"/nothing":                           "Page not found.",
		"/topics/other":                      "Topic other does not exist.",
		"/topics/%3Cb%3E%E2%80%AE":           `Topic <b>\u202e does not exist.`,
		"/topics/orders?partition=7":         "Topic orders has no partition 7.",
		"/topics/orders/0/7":                 "has no record at offset 7 yet: the next one gets offset 1",
		"/topics/orders/0/-1":                "Page not found.",
		"/topics/orders/7/0":                 "Topic orders has no partition 7.",
		"/topics/orders/0/0/other":           "Page not found.",
		"/group?id=other":                    "Group other does not exist.",
		"/topics/orders/99999999999999999/0": "Page not found.",
	} {
		s.contains(s.get(path, 404), want)
	}
	for path, want := range map[string]string{
		"/topics/orders?partition=x":          "x is not a partition number",
		"/topics/orders?order=offset&at=many": "Enter an offset",
		"/topics/orders?order=time&at=noon":   "Enter a time",
		"/topics/orders?order=random":         "random is not a valid sort order",
	} {
		s.contains(s.get(path, 400), want)
	}
	s.get("/topics/orders?next=a.b.c", 200)
}

// Paging must show every record once, however the records are spread over batches and partitions.
func TestPaging(t *testing.T) {
	s := start(t)
	s.create("many", 3)
	const n = 400
	var all []*kgo.Record
	for i := range n {
		all = append(all, &kgo.Record{Topic: "many", Partition: int32(i * i % 3), Value: fmt.Appendf(nil, "record-%03d",
			i), Timestamp: timeAt(i)})
	}
	s.produce(all[:50]...)
	s.produce(all[50:]...)
	for _, order := range []string{"newest", "oldest"} {
		for _, filter := range []string{"", "&text=7"} {
			var got, want []string
			next := "/topics/many?order=" + order + filter
			for range 20 {
				page := s.source(next, 200)
				got = append(got, regexp.MustCompile(`record-\d+`).FindAllString(page, -1)...)
				link := regexp.MustCompile(`href="([^"]*)" rel="next"`).FindStringSubmatch(page)
				if link == nil {
					break
				}
				next = html.UnescapeString(link[1])
			}
			for i := range n {
				if name := fmt.Sprintf("record-%03d", i); filter == "" || strings.Contains(name, "7") {
					want = append(want, name)
				}
			}
			if order == "newest" {
				slices.Reverse(want)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s%s: %d records, want %d:\n%v", order, filter, len(got), len(want), got)
			}
		}
	}
}
