package schemas

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/messageset"
	"weir/protocol/record"
	"weir/proxy/filter"
	"weir/proxy/filter/tenant"
	"weir/schema/remote"
)

// startRegistry starts a schema registry that has only schema 1, under one subject.
func startRegistry(t *testing.T, subject string) string {
	mux := http.NewServeMux()
	mux.HandleFunc("/schemas/ids/1/subjects", func(w http.ResponseWriter, q *http.Request) {
		if user, password, _ := q.BasicAuth(); user+password != "annhush" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprintf(w, "[%q]", subject)
	})
	mux.HandleFunc("/schemas/ids/1", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"schema":"{\"type\":\"record\",\"name\":\"Order\"}"}`)
	})
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, `{"error_code":40403}`)
	})
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	return s.URL
}

func begin(t *testing.T, c Config) *filter.Exchange {
	t.Helper()
	f, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	x := &filter.Exchange{Context: t.Context(), Version: 13}
	filter.NewChain(f).Begin(x)
	return x
}

const good, unknown = "\x00\x00\x00\x00\x01data", "\x00\x00\x00\x00\x02data"

// produce returns a request with a partition for each value.
func produce(topic string, values ...string) kmsg.ProduceRequestTopic {
	t := kmsg.ProduceRequestTopic{Topic: topic}
	for i, v := range values {
		var b record.Builder
		b.Add(1, nil, []byte(v))
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: int32(i), Records: b.Bytes()})
	}
	return t
}

// The cluster gets only the partitions without refused records. The client gets a result for all.
func TestRefusals(t *testing.T) {
	x := begin(t, Config{Registry: remote.Config{URLs: []string{startRegistry(t, "shop-value")}, User: "ann:hush"}, Topics: []string{"shop*"}})
	q := &kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{
		produce("shop", good, "text", unknown), produce("shop2", good), produce("notes", "text"),
	}}
	if resp, err := x.Request(q); resp != nil || err != nil {
		t.Fatal(resp, err)
	}
	if len(q.Topics) != 2 || len(q.Topics[0].Partitions) != 1 || q.Topics[1].Topic != "notes" || x.Code != protocol.InvalidRecord {
		t.Errorf("the cluster gets %+v", q.Topics)
	}
	resp := &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{
		{Topic: "shop", Partitions: []kmsg.ProduceResponseTopicPartition{{BaseOffset: 7}}}, {Topic: "notes"},
	}}
	if err := x.Response(resp); err != nil {
		t.Fatal(err)
	}
	if len(resp.Topics) != 3 || len(resp.Topics[0].Partitions) != 3 || resp.Topics[2].Topic != "shop2" {
		t.Fatalf("the client gets %+v", resp.Topics)
	}
	for i, want := range []string{"", "does not begin with a schema id", "the schema id 2, which is not registered under any subject"} {
		p := resp.Topics[0].Partitions[i]
		if p.Partition != int32(i) || want != "" && (p.ErrorCode != int16(protocol.InvalidRecord) ||
			!strings.Contains(*p.ErrorMessage, want) || !strings.Contains(*p.ErrorRecords[0].ErrorMessage, want)) {
			t.Errorf("partition %d: %+v", i, p)
		}
	}
}

func TestAfterTenant(t *testing.T) {
	f, err := New(Config{Registry: remote.Config{URLs: []string{startRegistry(t, "shop-value")}, User: "ann:hush"}, Topics: []string{"shop"}})
	if err != nil {
		t.Fatal(err)
	}
	first, err := tenant.New(tenant.Config{Prefix: "t."})
	if err != nil {
		t.Fatal(err)
	}
	for value, want := range map[string]protocol.Code{good: protocol.None, "text": protocol.InvalidRecord} {
		x := &filter.Exchange{Context: t.Context(), Version: 12}
		filter.NewChain(first, f).Begin(x)
		_, err := x.Request(&kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{produce("shop", value)}})
		if err != nil || x.Code != want {
			t.Errorf("%q: %v, %v, want %v", value, x.Code, err, want)
		}
	}
}

// The filter answers a request with only refused records. Without acks there is no answer, so the
// proxy closes the connection.
func TestOnlyRefusals(t *testing.T) {
	c := Config{Registry: remote.Config{URLs: []string{startRegistry(t, "Order")}, User: "ann:hush"}, Topics: []string{"*"}, Value: "RecordNameStrategy"}
	for acks, topic := range map[int16]kmsg.ProduceRequestTopic{1: produce("a", "text"), 0: produce("a", "text", good)} {
		x := begin(t, c)
		resp, err := x.Request(&kmsg.ProduceRequest{Acks: acks, Topics: []kmsg.ProduceRequestTopic{topic}})
		if acks == 0 {
			if resp != nil || err == nil {
				t.Error("without acks:", resp, err)
			}
			continue
		}
		if err != nil || x.Response(resp) != nil || len(resp.(*kmsg.ProduceResponse).Topics) != 1 {
			t.Errorf("%+v, %v", resp, err)
		}
	}
	x := begin(t, c)
	if resp, err := x.Request(&kmsg.ProduceRequest{Acks: 1, Topics: []kmsg.ProduceRequestTopic{produce("a", good)}}); resp != nil || err != nil {
		t.Error(resp, err)
	}
}

// The messages of old clients are checked too, and reach the cluster as they are.
func TestOldMessages(t *testing.T) {
	c := Config{Registry: remote.Config{URLs: []string{startRegistry(t, "a-value")}, User: "ann:hush"}, Topics: []string{"a"}}
	for value, refused := range map[string]bool{good: false, "text": true} {
		var b record.Builder
		b.Add(1, nil, []byte(value))
		set, err := messageset.AppendMessages(nil, b.Bytes(), 1, 0)
		if err != nil {
			t.Fatal(err)
		}
		old := kmsg.ProduceRequestTopic{Topic: "a", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: set}}}
		q := &kmsg.ProduceRequest{Version: 2, Acks: 1, Topics: []kmsg.ProduceRequestTopic{old}}
		resp, err := begin(t, c).Request(q)
		if err != nil || (resp != nil) != refused || !refused && !bytes.Equal(q.Topics[0].Partitions[0].Records, set) {
			t.Errorf("%q: %+v, %v", value, resp, err)
		}
	}
}

// Without an answer of the registry, producers get an error after which they try again. Earlier
// requests are sent before the filter waits.
func TestNoAnswer(t *testing.T) {
	x := begin(t, Config{Registry: remote.Config{URLs: []string{startRegistry(t, "a-value")}}, Topics: []string{"a"}})
	flushed := false
	x.Flush = func() error { flushed = true; return nil }
	resp, err := x.Request(&kmsg.ProduceRequest{Acks: 1, Topics: []kmsg.ProduceRequestTopic{produce("a", good)}})
	if err != nil || x.Response(resp) != nil {
		t.Fatal(resp, err)
	}
	p := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	if protocol.Code(p.ErrorCode) != protocol.NotEnoughReplicas || !strings.Contains(*p.ErrorMessage, "responded with status 401") || !flushed {
		t.Errorf("%+v, flushed: %t", p, flushed)
	}
}

// Records of other topics are forwarded unread.
func TestOtherTopics(t *testing.T) {
	x := begin(t, Config{Registry: remote.Config{URLs: []string{"http://registry:8081"}}, Topics: []string{"shop"}})
	for topic, want := range map[string]bool{"shop": false, "notes": true} {
		if got, err := x.Start(&protocol.ProduceStart{Topics: 1, Topic: []byte(topic)}); got != want || err != nil {
			t.Errorf("%s: %t, %v", topic, got, err)
		}
	}
	if got, _ := x.Start(&protocol.ProduceStart{Topics: 1, TopicID: [16]byte{1}}); got {
		t.Error("a topic with an unknown id is not checked")
	}
}

func TestConfig(t *testing.T) {
	url, topics := []string{"http://registry:8081"}, []string{"*"}
	for _, c := range []Config{
		{}, {Registry: remote.Config{URLs: url}}, {Registry: remote.Config{URLs: []string{"registry:8081"}}, Topics: topics}, {Registry: remote.Config{URLs: url}, Topics: []string{"["}},
		{Registry: remote.Config{URLs: url}, Topics: topics, Value: "Mine"}, {Registry: remote.Config{URLs: url}, Topics: topics, Key: "Mine"},
	} {
		if _, err := New(c); err == nil {
			t.Errorf("%+v is accepted", c)
		}
	}
	f, err := New(Config{Registry: remote.Config{URLs: url}, Topics: topics, Key: "TopicNameStrategy"})
	if err != nil || f.rule.Key == 0 || f.rule.Value != 0 {
		t.Errorf("%+v, %v", f, err)
	}
}
