package v3

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/services/rest/cluster"
)

// recordsURL creates a topic and returns the address for its records.
func recordsURL(t testing.TB, server, topic string) string {
	t.Helper()
	var clusters list[clusterResource]
	readJSON(t, "GET", server+"/v3/clusters", "", http.StatusOK, &clusters)
	readJSON(t, "POST", clusters.Data[0].Topics.Related, `{"topic_name": "`+topic+`"}`,
		http.StatusCreated, &topicResource{})
	return clusters.Data[0].Topics.Related + "/" + topic + "/records"
}

// answers decodes the answers in a stream.
func answers(t *testing.T, in io.Reader) (all []recordAnswer) {
	t.Helper()
	for lines := json.NewDecoder(in); ; {
		var a recordAnswer
		err := lines.Decode(&a)
		if err == io.EOF {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, a)
	}
}

func post(t *testing.T, url, body string) []recordAnswer {
	t.Helper()
	resp, err := http.Post(url, jsonType, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	return answers(t, resp.Body)
}

// TestStream reads the answer to each record before it sends the next one.
func TestStream(t *testing.T) {
	url := recordsURL(t, newServer(t), "t")
	body, records := io.Pipe()
	go fmt.Fprint(records, "{}")
	resp, err := http.Post(url, jsonType, body)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	lines := bufio.NewReader(resp.Body)
	for offset := range 5 {
		line, err := lines.ReadString('\n')
		if want := fmt.Sprintf(`"offset":%d,`, offset); err != nil || !strings.Contains(line, want) {
			t.Fatalf("got %q, %v, want %s", line, err, want)
		}
		if _, err := fmt.Fprint(records, "{}"); err != nil {
			t.Fatal(err)
		}
	}
	records.Close()
	if rest := answers(t, lines); len(rest) != 1 {
		t.Errorf("got %d answers at the end, want 1", len(rest))
	}
}

// TestLongStream sends many records at once. The answers have their order.
func TestLongStream(t *testing.T) {
	url := recordsURL(t, newServer(t), "t")
	const records = 3 * maxPending
	all := post(t, url, strings.Repeat(`{"partition_id":0,"value":{"type":"JSON","data":1}}`, records))
	if len(all) != records {
		t.Fatalf("got %d answers, want %d", len(all), records)
	}
	for i, a := range all {
		if a.Code != http.StatusOK || a.Offset != int64(i) {
			t.Fatalf("answer %d is %+v", i, a)
		}
	}
}

// TestDisconnect ends the connection in the middle of a record. The records before it are stored.
func TestDisconnect(t *testing.T) {
	server := newServer(t)
	url := recordsURL(t, server, "t")
	conn, err := net.Dial("tcp", strings.TrimPrefix(server, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: proxy\r\nContent-Type: application/json\r\n"+
		"Content-Length: 1000\r\n\r\n{}{}{}{\"value\":", strings.TrimPrefix(url, server))
	for in, line := bufio.NewReader(conn), ""; !strings.Contains(line, `"offset":2`); {
		if line, err = in.ReadString('\n'); err != nil {
			t.Fatal(err)
		}
	}
	conn.Close()
	if all := post(t, url, "{}"); len(all) != 1 || all[0].Offset != 3 {
		t.Errorf("got %+v, want the offset 3", all)
	}
}

// TestLargeRecord sends a record that no broker accepts, and one that the API does not even read.
func TestLargeRecord(t *testing.T) {
	url := recordsURL(t, newServer(t), "t")
	text := func(size int) string {
		return `{"value":{"type":"STRING","data":"` + strings.Repeat("x", size) + `"}}`
	}
	all := post(t, url, "{}"+text(2<<20)+"{}"+text(maxRecord+4<<20)+"{}")
	var codes []int
	for _, a := range all {
		codes = append(codes, a.Code)
	}
	if got := fmt.Sprint(codes); got != "[200 413 200 413]" {
		t.Errorf("got the codes %s", got)
	}
}

// TestNewPartition writes to a partition that was created after the first record.
func TestNewPartition(t *testing.T) {
	url := recordsURL(t, newServer(t), "t")
	if all := post(t, url, `{}{"partition_id":2}`); all[0].Code != 200 || all[1].Code != cluster.CodeNoTopic {
		t.Errorf("got %+v", all)
	}
	readJSON(t, "PATCH", strings.TrimSuffix(url, "/records"), `{"partitions_count": 3}`,
		http.StatusOK, &topicResource{})
	if all := post(t, url, `{"partition_id":2}{}`); all[0].Code != 200 || all[0].Partition != 2 {
		t.Errorf("got %+v", all)
	}
}

// TestNewTopic writes to a topic that was deleted and created again.
func TestNewTopic(t *testing.T) {
	server := newServer(t, brokertest.Set("auto.create.topics.enable", "false"))
	for range 3 {
		url := recordsURL(t, server, "t")
		if all := post(t, url, "{}{}"); all[1].Code != 200 || all[1].Offset != 1 {
			t.Errorf("got %+v", all)
		}
		q, _ := http.NewRequest("DELETE", strings.TrimSuffix(url, "/records"), nil)
		resp, err := http.DefaultClient.Do(q)
		if err != nil || resp.StatusCode != http.StatusNoContent {
			t.Fatalf("got %v, %v", resp, err)
		}
		resp.Body.Close()
		if all := post(t, url, "{}"); all[0].Code != cluster.CodeNoTopic {
			t.Errorf("got %+v", all)
		}
	}
}

// TestClusterDown sends requests while no broker runs.
func TestClusterDown(t *testing.T) {
	a, err := New(Config{
		Client: []kgo.Opt{kgo.SeedBrokers("127.0.0.1:1"), kgo.RequestRetries(1)},
		Log:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	a.producer.Within = 100 * time.Millisecond
	url := serveAPI(t, a)
	var e apiError
	readJSON(t, "GET", url+"/v3/clusters", "", http.StatusInternalServerError, &e)
	if e.Code != cluster.CodeRetriable || !strings.Contains(e.Message, "cannot be reached") {
		t.Errorf("got %+v", e)
	}
	if all := post(t, url+"/v3/clusters/c/topics/t/records", "{}{}"); len(all) != 2 ||
		all[1].Code != cluster.CodeRetriable {
		t.Errorf("got %+v", all)
	}
}

func TestContentTypes(t *testing.T) {
	url := recordsURL(t, newServer(t), "t")
	for _, c := range []struct {
		sends, accepts string
		status         int
	}{
		{"application/json; charset=utf-8", "application/json", 200},
		{"application/json; charset=ISO-8859-1", "", 200},
		{"application/json; charset=DEADBEEF", "", 400},
		{"application/json", "text/html, */*;q=0.5", 200},
		{"application/vnd.kafka.json.v2+json", "", 415},
		{"application/x-www-form-urlencoded", "", 415},
		{"", "", 415},
		{"application/json", "text/html", 406},
	} {
		q, err := http.NewRequest("POST", url, strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		q.Header.Set("Content-Type", c.sends)
		if c.accepts != "" {
			q.Header.Set("Accept", c.accepts)
		}
		resp, err := http.DefaultClient.Do(q)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != c.status {
			t.Errorf("%+v: got %s", c, resp.Status)
		}
	}
}

// BenchmarkStream writes small records in one request. The time is that of a record.
func BenchmarkStream(b *testing.B) {
	server := newServer(b)
	url := recordsURL(b, server, "t")
	const record = `{"key":{"type":"STRING","data":"customer-17"},"value":{"type":"JSON","data":` +
		`{"order": 12345, "item": "a thing with a name", "count": 3, "price": 17.5}}}`
	body, records := io.Pipe()
	b.ResetTimer()
	b.ReportAllocs()
	go func() {
		defer records.Close()
		out := bufio.NewWriterSize(records, 64<<10)
		defer out.Flush()
		for range b.N {
			_, _ = out.WriteString(record)
		}
	}()
	resp, err := http.Post(url, jsonType, body)
	if err != nil {
		b.Fatal(err)
	}
	defer resp.Body.Close()
	lines := 0
	for in := bufio.NewScanner(resp.Body); in.Scan(); {
		lines++
	}
	if lines != b.N {
		b.Errorf("got %d answers, want %d", lines, b.N)
	}
}

// TestTimestamps produces records with times of their own. Kafka's client counts the timeout that
// the settings of a producer have from these times.
func TestTimestamps(t *testing.T) {
	b := brokertest.Start(t)
	url := recordsURL(t, serve(t, Config{Client: []kgo.Opt{
		kgo.SeedBrokers(b.Addr()), kgo.RecordDeliveryTimeout(2 * time.Minute),
	}}), "t")
	got := post(t, url, `{"timestamp":"2021-02-05T19:14:42Z"}{"timestamp":1767225600123}`+
		`{"timestamp":"1600-01-01T00:00:00Z"}{"timestamp":1612552482}`)
	codes := []int{}
	for _, a := range got {
		codes = append(codes, a.Code)
	}
	want := []int{http.StatusOK, cluster.CodeKafka, cluster.CodeKafka, http.StatusOK}
	if !slices.Equal(codes, want) || got[3].Offset != 1 ||
		got[3].Timestamp != "2021-02-05T19:14:42Z" {
		t.Errorf("got %+v", got)
	}
}

// TestEncodings produces text with the encodings of Windows. Text that is neither UTF-8 nor UTF-16
// would be stored damaged.
func TestEncodings(t *testing.T) {
	server := newServer(t)
	url := recordsURL(t, server, "t")
	const text = `{"value":{"type":"STRING","data":"ü"}}`
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for name, x := range map[string]struct {
		body string
		code int
	}{
		"UTF-8":         {text, http.StatusOK},
		"a mark":        {"\ufeff" + text, http.StatusOK},
		"UTF-16":        {string(wide), http.StatusOK},
		"STRING":        {"{\"value\":{\"type\":\"STRING\",\"data\":\"\xfc\"}}", http.StatusBadRequest},
		"JSON":          {"{\"value\":{\"type\":\"JSON\",\"data\":\"\xfc\"}}", http.StatusBadRequest},
		"after another": {"{}{\"value\":{\"type\":\"JSON\",\"data\":\"\xfc\"}}", http.StatusBadRequest},
	} {
		got := post(t, url, x.body)
		last := got[len(got)-1]
		if last.Code != x.code || x.code == http.StatusOK && last.Value.Size != 2 {
			t.Errorf("%s: %+v", name, got)
		}
	}
	var refused apiError
	readJSON(t, "POST", strings.TrimSuffix(url, "/t/records"), "{\"topic_name\":\"\xfc\"}",
		http.StatusBadRequest, &refused)
}
