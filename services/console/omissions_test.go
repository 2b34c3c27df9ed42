package console

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
	"weir/schema/remote"
)

func (s *setup) newClient(opts ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.brokers()...))...)
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(c.Close)
	return c
}

func TestOfflinePartition(t *testing.T) {
	all := brokertest.StartCluster(t, 3)
	s := show(t, Config{}, all.Broker(1).Addr())
	s.create("t", 3)
	testwait.For(t, all.Wait)
	for p := range int32(3) {
		s.produce(&kgo.Record{Topic: "t", Partition: p, Value: []byte("tea")})
	}
	if err := all.Stop(3); err != nil {
		t.Fatal(err)
	}
	s.awaitText("/topics/t?text=absent", "it is offline: broker 3, which has its only replica, is offline")
	s.contains(s.get("/topics/t?text=absent", 200), "1 partition cannot be read", "Nothing found in the other partitions")
	s.contains(s.get("/topics/t", 200), "1 partition cannot be read", "tea")
	for _, order := range []string{"newest", "oldest"} {
		s.contains(s.get("/topics/t/file?order="+order, http.StatusBadGateway), "it is offline")
	}
	s.contains(s.get("/topics/t/partitions", 200), "unknown unknown")
	s.contains(s.get("/topics/t/delete", 200), "the records of at least 2 offsets")
}

func TestTransactionalRecords(t *testing.T) {
	for name, padding := range map[string]int{"small": 0, "streamed": maxResponse} {
		t.Run(name, func(t *testing.T) {
			if padding > 0 && testing.Short() {
				t.Skip("writes 50 MB")
			}
			s := start(t, brokertest.Set("message.max.bytes", "30000000"))
			s.create("t", 1)
			c := s.newClient(kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Minute),
				kgo.ProducerBatchMaxBytes(30<<20), kgo.ProducerBatchCompression(kgo.NoCompression()))
			for i, key := range []string{"gone", "kept", "open"} {
				err := c.BeginTransaction()
				if err == nil {
					err = c.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: []byte(key), Value: make([]byte, padding)}).FirstErr()
				}
				if err == nil && key != "open" {
					err = c.EndTransaction(t.Context(), key == "kept")
					s.awaitCommitted("t", int64(2*i+2))
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			s.produce(&kgo.Record{Topic: "t", Key: []byte("later")})
			s.contains(s.get("/topics/t/0/0", 200), "This record is aborted")
			s.lacks(s.get("/topics/t/0/2", 200), "This record is")
			s.contains(s.get("/topics/t/0/4", 200), "This record is uncommitted")
			for _, order := range []string{"newest", "oldest"} {
				page := s.source("/topics/t?order="+order, 200)
				s.contains(page, "A transaction is open in partition 0 at offset 4", "omits records that are marked")
				if strings.Count(page, ">aborted<") != 1 || strings.Count(page, ">uncommitted<") != 1 {
					t.Errorf("%s first: want one record with each mark:\n%s", order, page)
				}
				if padding > 0 {
					s.contains(s.get("/topics/t/file?order="+order, http.StatusConflict), "may hide committed records")
					continue
				}
				file := s.source("/topics/t/file?order="+order, 200)
				s.lacks(file, "gone", "open")
				s.contains(file, "kept", "later")
			}
			if err := c.EndTransaction(t.Context(), kgo.TryAbort); err != nil {
				t.Fatal(err)
			}
			s.awaitCommitted("t", 7)
			s.contains(s.source("/topics/t/file?order=offset&at=4", 200), "later") // an aborted batch is not needed
			if padding > 0 {
				s.contains(s.get("/topics/t/file", http.StatusBadGateway), "offset 2: the batch is larger than 16 MB")
				s.contains(s.source("/topics/t/file?unreadable=skip", 200), "later")
			}
		})
	}
}

func TestGroupWithoutCommits(t *testing.T) {
	s := start(t, brokertest.Set("group.initial.rebalance.delay.ms", "0"))
	s.post("/create", 200, "name", "t", "partitions", "2", "settings", "retention.ms=7d\nretention.bytes=10MB")
	s.contains(s.get("/topics/t/settings", 200), "10000000", "604800000")
	s.produce(&kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t", Partition: 1})
	member := s.newClient(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
	if err := member.PollFetches(testwait.Context(t)).Err(); err != nil {
		t.Fatal(err)
	}
	if err := member.CommitRecords(t.Context(), &kgo.Record{Topic: "t", LeaderEpoch: -1}); err != nil {
		t.Fatal(err)
	}
	s.contains(s.get("/group?id=g", 200), "Lag at least 1", "No offset is committed for 1 partition with 1 offset.",
		"t 1 none 1 unknown")
	s.contains(s.get("/groups", 200), "g Stable at least 1 at most 2 t")
	s.contains(s.get("/topics/t/usage", 200), "g Stable 2 at least 1")
	s.awaitText("/", "at least 1")
}

// The script of the page cuts a file anywhere, and continues where the console says.
func TestImportInParts(t *testing.T) {
	s := start(t)
	s.create("orders", 1)
	var file []byte
	for _, u := range utf16.Encode([]rune("\ufeff[\r\n" + strings.Repeat(`{"value": "Zürich"},`, 9) + "\r\n{\"vaule\": 1}]")) {
		file = binary.LittleEndian.AppendUint16(file, u)
	}
	var result importedLines
	records := 0
	for result.Mistake == "" {
		query := url.Values{"action": {"write"}, "line": {"1"}, "resume": {result.Resume}}
		if len(file) > 71 {
			query.Set("more", "1")
		}
		resp, err := http.Post(s.url+"/topics/orders/import?"+query.Encode(), "application/x-ndjson",
			strings.NewReader(string(file[:min(71, len(file))])))
		if err != nil {
			t.Fatal(err)
		}
		err = json.NewDecoder(resp.Body).Decode(&result)
		if _ = resp.Body.Close(); err != nil || result.Used == 0 {
			t.Fatal(result, err)
		}
		file, records = file[result.Used:], records+result.Records
	}
	s.contains(result.Mistake, `line 3, element 10: unknown field "vaule"`)
	s.contains(s.get("/topics/orders?text=Zürich", 200), fmt.Sprintf("Found %d records", records))
}

func TestImportChecks(t *testing.T) {
	s := startWithSchemas(t)
	s.post("/create", 200, "name", "orders", "settings", "cleanup.policy=compact,delete")
	id := s.register("orders-value", remote.Schema{Text: `{"type":"record","name":"Order","fields":[
		{"name":"item","type":["null","string"]},{"name":"n","type":["null","int","long"],"default":null}]}`})
	for lines, want := range map[string]string{
		`{"id":1,"item":"tea"}`:                           "use weir produce orders",
		`{"key":"a","value":null}` + "\n" + `{"value":2}`: "line 2: the record has no key",
		"{\"key\":\"Z\xfcrich\"}":                         "line 1: the text is not UTF-8",
		fmt.Sprintf(`{"key":"a","value":{"item":null,"n":1},"valueSchema":%d}`, id): "names its type",
	} {
		s.contains(s.send("write", 1, lines).Mistake, want)
	}
	s.contains(s.send("check", 1, `{"key":"a","value":1,"timestamp":1769857200}`).Mistake, "not seconds")
	s.contains(s.send("check", 1, `{"key":"a","value":1,"note":1}`).Mistake, `unknown field "note"`, "Correct the file")

	// A union can be written as the console shows it.
	for _, item := range []string{`"tea"`, `{"string":"tea"}`} {
		line := fmt.Sprintf(`{"key":"a","value":{"item":%s,"n":null},"valueSchema":%d}`, item, id)
		if result := s.send("write", 1, line+"\n\n"); result.Records != 1 || result.Mistake != "" {
			t.Errorf("%s: %+v", line, result)
		}
	}
	s.post("/topics/orders/produce", 200, "key", "a", "value", `{"item":"tea","n":null}`, "value-is", typedAsJSON)
	if file := s.source("/topics/orders/file", 200); strings.Count(file, `"decoded":{"item":"tea"`) != 3 {
		t.Errorf("the records are not in Avro:\n%s", file)
	}
	plain := show(t, Config{}, s.brokers()...)
	s.contains(plain.send("check", 1, `{"key":"a","value":1,"valueSchema":1}`).Mistake, "has no schema registry configured")
}
