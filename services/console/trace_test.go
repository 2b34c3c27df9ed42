package console

import (
	"bufio"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/testkit/testwait"
)

func TestTrace(t *testing.T) {
	s := start(t)
	s.create("orders", 1)
	s.contains(s.get("/trace?client=%3Cb%3E", 200), "Waiting for requests from <b>")
	s.contains(s.source("/trace?client=a%2Bb%26c", 200), "/trace/events?client=a%2Bb%26c")
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.url+"/trace/events?client=watched", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	lines := bufio.NewScanner(resp.Body)
	lines.Scan() // the broker watches from now on

	c, err := kgo.NewClient(kgo.SeedBrokers(s.client.OptValue(kgo.SeedBrokers).([]string)...), kgo.ClientID("watched"),
		kgo.ConsumeTopics("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	err = c.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("a secret")}).FirstErr()
	if err != nil {
		t.Fatal(err)
	}
	if got := c.PollFetches(testwait.Context(t)).NumRecords(); got != 1 {
		t.Fatalf("%d records", got)
	}
	want := map[string]string{"Metadata": `Topic: "orders"`, "Produce": "BaseOffset",
		"Fetch": "RecordBatches: <76 bytes>"}
	for len(want) > 0 && lines.Scan() {
		data, ok := strings.CutPrefix(lines.Text(), "data: ")
		if !ok {
			continue
		}
		var x TraceLine
		if err := json.Unmarshal([]byte(data), &x); err != nil {
			t.Fatal(err)
		}
		if x.Client != "watched" || x.User != "User:ANONYMOUS" || x.Time.IsZero() ||
			strings.Contains(data, "a secret") {
			t.Errorf("%s", data)
		}
		t.Log(data)
		name, _, _ := strings.Cut(x.API, " ")
		if text, ok := want[name]; ok && strings.Contains(x.Response, text) {
			delete(want, name)
		}
		if name == "Produce" && strings.Contains(x.Request, " (orders)") {
			delete(want, name) // a response without an error at offset 0 is empty
		}
	}
	if len(want) > 0 {
		t.Errorf("not seen: %v", want)
	}
}
