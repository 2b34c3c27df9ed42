package console

import (
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client"
)

func TestFiltersAndColumns(t *testing.T) {
	s := start(t)
	s.create("a", 1)
	for i, rest := range []string{`"amount":"1000.00","city":"K\u00f6ln","a,b":"<b>"`, `"amount":"26.32"`} {
		s.produce(&kgo.Record{Topic: "a", Key: fmt.Appendf(nil, "k%d", i),
			Headers: []kgo.RecordHeader{{Key: "type", Value: fmt.Appendf(nil, "t%d", i)}},
			Value:   fmt.Appendf(nil, `{"id":179000000000000500%d,"items":[{"sku":"s%[1]d"},{"sku":"z"}],%s}`, i, rest)})
	}
	for query, want := range map[string]string{
		"where=id=1790000000000005000": "Key id Value", "where=amount>250": "k0 1000.00 {", "text=K%C3%B6ln": "Key Value",
		"where=items[0].sku=s0": "k0 s0 {", "where=@key=k0": "Key Value", "where=@headers.type=t0": "k0 t0 {",
		"where=amount>250&columns=-": "k0 {", "key=k0&columns=" + url.QueryEscape(`city, items.sku,"a,b",no`): "k0 Köln s0, z <b> – {",
	} {
		s.contains(s.get("/topics/a?"+query, 200), "Found 1 record among 2", want)
	}
	s.contains(s.get("/topics/a?where=key=k0", 200), "Nothing found", "No scanned record has “key”.")
	s.contains(s.get("/topics/a?columns=a..b", 400), "A column is invalid.")
	s.produce(&kgo.Record{Topic: "a", Value: []byte("\x00\x00\x00\x00\x01\x02")})
	s.contains(s.get("/topics/a?where=id=1", 200), "The fields of some records were not searched")
}

func TestUntil(t *testing.T) {
	s := start(t)
	s.create("a", 2)
	var all []*kgo.Record
	for i := range 100 {
		all = append(all, &kgo.Record{Topic: "a", Partition: int32(i % 2), Value: fmt.Appendf(nil, "v%02d", i), Timestamp: timeAt(i)})
	}
	s.produce(append(all, &kgo.Record{Topic: "a", Value: []byte("delayed"), Timestamp: timeAt(59)})...)
	until := "?until=" + iso(timeAt(60))
	for _, path := range []string{until, until + "&order=offset&at=20", "/file" + until, "/file" + until + "&order=oldest",
		"?until=2023-11-14T23:14:20&until-zone=-60&zone=-120", "?until=2023-11-14T23:14:20&zone=-120,Europe/Berlin",
		"?until=2023-11-14T23:14:20&zone=-60,No/Where"} {
		page := s.source("/topics/a"+path, 200)
		s.contains(page, "v59")
		s.contains(page, "delayed")
		s.lacks(page, "v60", "v61", "v99")
	}
	s.contains(s.source("/topics/a"+until+"&columns=n", 200), `class="more"`, "columns=n", "until=2023")
	for _, empty := range []string{"2020-01-01", "1969-12-31T23:59:59.999Z"} {
		s.contains(s.get("/topics/a?until="+empty, 200), "Nothing found")
	}
	for _, wrong := range []string{"?until=noon", until + "&order=live", until + "&order=time&at=1m"} {
		s.contains(s.get("/topics/a"+wrong, 400), "“Until”")
	}
}

// A form that shows a time without its zone would mean another time to a reader elsewhere.
func TestTimesOfASearchHaveTheirZone(t *testing.T) {
	now := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	for typed, want := range map[string]string{
		"2023-07-01 16:00": "2023-07-01 16:00+02:00", "14:30:05.25": "2026-01-31 14:30:05.25+01:00",
		"2026-01-02": "2026-01-02 00:00+01:00", "10m": "10m", "14:30Z": "14:30Z", "1200": "1200", "": "", "noon": "noon",
	} {
		const zone = "-60,Europe/Berlin"
		got := withUTCOffset(typed, zone, now)
		meant, _ := parseTime(typed, zone, now)
		if elsewhere, _ := parseTime(got, "300,America/New_York", now); got != want || !elsewhere.Equal(meant) {
			t.Errorf("%q is shown as %q, which means %v; want %q", typed, got, elsewhere, want)
		}
	}
}

// A later page, a count and a file begin where the first page has, although time passes.
func TestRelativeTimesStayFixed(t *testing.T) {
	first := must(parseQuery(url.Values{"order": {"time"}, "at": {"10m"}}, timeAt(0)))
	later := must(parseQuery(must(url.Parse(first.addressOf("a", "file"))).Query(), timeAt(60)))
	if !later.since.Equal(first.since) {
		t.Errorf("the file begins at %v, and the page at %v", later.since, first.since)
	}
}

func TestParseOffset(t *testing.T) {
	for text, want := range map[string]bool{"3000": true, "3 000": true, count(3000): true, "30 00": false, "3000 100": false, "-1": false, "": false} {
		if got, ok := parseOffset(text); ok != want || ok && got != 3000 {
			t.Errorf("%q: %d, %v", text, got, ok)
		}
	}
}

func TestShownJSONIsValid(t *testing.T) {
	got := describeJSON([]byte("\"\x7f\U000e0001\"\r"), 100, true)
	if got.Text != `"\u007f\udb40\udc01"` || !got.Exact {
		t.Errorf("%+v", got)
	}
}

// The second record is too large to load, and is streamed.
func TestLongHeaders(t *testing.T) {
	s := start(t, brokertest.Set("message.max.bytes", "30000000"))
	s.create("a", 1)
	trace, long := strings.Repeat("\tat A.b\n", 2000)+"Caused by", strings.Repeat("x", wholeLength)+"end"
	for offset, size := range []int{1, maxOne + 1} {
		s.produce(&kgo.Record{Topic: "a", Value: make([]byte, size),
			Headers: []kgo.RecordHeader{{Key: "trace", Value: []byte(trace)}, {Key: "long", Value: []byte(long)}}})
		path := fmt.Sprint("/topics/a/0/", offset)
		s.contains(s.source(path, 200), "Caused by", path+"/header-1")
		if got := s.source(path+"/header-1", 200); got != long {
			t.Errorf("%s: the header has %d bytes", path, len(got))
		}
		s.get(path+"/header-2", 404)
	}
}

func TestSearchDuringRegistryOutage(t *testing.T) {
	down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(down.Close)
	s := startWith(t, client.Properties{registryURL: down.URL})
	s.create("a", 1)
	var all []*kgo.Record
	for range 5000 {
		all = append(all, &kgo.Record{Topic: "a", Value: []byte("plain")})
	}
	data := []byte("\x00\x00\x00\x00\x01\x0e")
	s.produce(all...)
	s.produce(&kgo.Record{Topic: "a", Key: data, Value: data})
	for _, query := range []string{"?key=7", "?text=7", "?where=id=7"} {
		s.contains(s.get("/topics/a"+query, 200), "were not searched", "status 503")
		s.contains(s.get("/topics/a/file"+query, 502), "status 503")
		s.contains(s.get("/topics/a/file"+query+"&unreadable=skip", 502), "status 503")
	}
	s.contains(s.source("/topics/a/file?order=offset&at=5000", 200), `"offset":5000`)

	s.pages.searchTime = 1
	next := regexp.MustCompile(`data-further="([^"]+)"`).FindStringSubmatch(s.source("/topics/a?where=id=7", 200))
	if next == nil {
		t.Fatal("the search has only one page")
	}
	s.pages.searchTime = patience
	s.contains(s.get(html.UnescapeString(next[1]), 200), "Nothing found", "were not searched")
}
