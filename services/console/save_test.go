package console

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"weir/client/fetch"

	"github.com/twmb/franz-go/pkg/kgo"
)

func init() { fetch.StableWait = 0 }

func TestSaveBehindOpenTransaction(t *testing.T) {
	s := start(t)
	s.create("t", 1)
	for _, key := range []string{"open", "hidden"} {
		c := s.newClient(kgo.TransactionalID(key), kgo.TransactionTimeout(10*time.Minute))
		err := c.BeginTransaction()
		if err == nil {
			err = c.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: []byte(key)}).FirstErr()
		}
		if err == nil && key != "open" {
			err = c.EndTransaction(t.Context(), kgo.TryCommit)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for began := time.Now(); time.Since(began) < patience; <-time.After(10 * time.Millisecond) {
		if ends, _ := s.admin.ListEndOffsets(t.Context(), "t"); ends["t"][0].Offset == 3 { // with the marker
			break
		}
	}
	s.produce(&kgo.Record{Topic: "t", Key: []byte("plain")})
	for _, order := range []string{"newest", "oldest"} {
		s.contains(s.get("/topics/t/file?order="+order, http.StatusConflict), "hides committed records")
		s.contains(s.source("/topics/t/file?where=@key+not+in+(hidden,+x)&order="+order, 200), "plain")
	}
}

// The order of time needs no memory, and the file has no limit.
func TestFileMergesWithinAnyMemory(t *testing.T) {
	s := start(t)
	s.create("t", 5)
	const n = 12_000
	var all []*kgo.Record
	for i := range n {
		all = append(all, &kgo.Record{Topic: "t", Partition: int32(i * i / 7 % 5), Value: fmt.Append(nil, i), Timestamp: timeAt(i)})
	}
	s.produce(all...)
	whole := s.source("/topics/t/file?next=1.1.1.1.1", 200)
	lines := strings.SplitAfter(whole, "\n")
	for i := range n {
		var r struct{ Value string }
		if len(lines) != n+1 || json.Unmarshal([]byte(lines[i]), &r) != nil || r.Value != fmt.Sprint(i) {
			t.Fatalf("line %d of %d has %q", i, len(lines)-1, r.Value)
		}
	}
	k, release := s.enter()
	defer release()
	for share, records := range map[int]int{0: 60, 20_000: n} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/?until="+iso(timeAt(records)), nil)
		r.SetPathValue("topic", "t")
		out := newFileResponse(t.Context(), w, "t", patience)
		m := newFileMerge(must(k.records.newSweep(t.Context(), r, true)), out, false)
		m.share = share
		if err := m.run(t.Context()); err != nil || out.flush() != nil || w.Body.String() != strings.Join(lines[:records], "") {
			t.Errorf("with %d bytes for a partition, the file differs: %v", share, err)
		}
	}
}

func TestSaveUndecodableRecord(t *testing.T) {
	s := startWithSchemas(t)
	s.create("t", 1)
	for _, value := range []string{`{"n":1}`, "\x00\x00\x00\x00\x63\x02", "not JSON", `{"n":1}`} {
		s.produce(&kgo.Record{Topic: "t", Value: []byte(value)})
	}
	s.contains(s.get("/topics/t/file?where=n=1", http.StatusBadGateway), "unreadable", "Partition 0, offset 1")
	s.contains(s.get("/topics/t?where=n=1", 200), "Found at least 2 records")
	for query, want := range map[string]int{"": 4, "where=n=1&unreadable=skip": 2, "where=n=1&order=offset&at=2": 1} {
		if file := s.source("/topics/t/file?"+query, 200); strings.Count(file, "\n") != want {
			t.Errorf("%q: want %d records:\n%s", query, want, file)
		}
	}
}

func TestOutcomeOfDownload(t *testing.T) {
	s := startWithSchemas(t)
	s.create("t", 1)
	var all []*kgo.Record
	for range 5000 {
		all = append(all, &kgo.Record{Topic: "t", Value: []byte(`{"n":1}`)})
	}
	s.produce(append(all, &kgo.Record{Topic: "t", Value: []byte("\x00\x00\x00\x00\x63\x02")})...)
	resp := must(http.Get(s.url + "/topics/t/file?where=n=1&download=a"))
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err == nil {
		t.Error("the file looks complete")
	}
	s.awaitText("/topics/t/download?download=a", "Partition 0, offset 5000")
	s.source("/topics/t/file?where=n=1&unreadable=skip&download=b", 200)
	s.awaitText("/topics/t/download?download=b", `{"Ended":true,"Failure":""}`)
	s.get("/topics/t/download?download=c", http.StatusNotFound)
}

func TestDownloadOutcomesAreBoundedAndPrivate(t *testing.T) {
	var d downloadOutcomes
	r := httptest.NewRequest(http.MethodGet, "/?download=a", nil)
	d.begin("running", r)
	for range 2 * keptDownloads {
		d.begin("ended", r)("")
	}
	_, isKept := d.find("running", "a")
	if _, isShared := d.find("other", "a"); !isKept || isShared || len(d.all) != keptDownloads {
		t.Errorf("kept %t, shared %t, %d outcomes", isKept, isShared, len(d.all))
	}
}
