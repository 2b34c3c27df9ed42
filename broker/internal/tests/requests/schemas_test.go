package requests_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
	"weir/protocol"
	"weir/protocol/messageset"
	"weir/protocol/record"
)

// registryDouble is a schema registry that only knows the subject of each id.
type registryDouble struct {
	*httptest.Server
	lock     sync.Mutex
	subjects map[string]string
	asked    chan struct{} // receives a value when a request arrives; nil: nobody waits for that
	answer   chan struct{} // requests wait until it is closed; nil: not at all
}

func startRegistryDouble(t *testing.T) *registryDouble {
	r := &registryDouble{subjects: map[string]string{}}
	mux := http.NewServeMux()
	mux.HandleFunc("/schemas/ids/{id}", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"schema":"\"bytes\""}`)
	})
	mux.HandleFunc("/schemas/ids/{id}/subjects", func(w http.ResponseWriter, q *http.Request) {
		if r.answer != nil {
			r.asked <- struct{}{}
			<-r.answer
		}
		r.lock.Lock()
		defer r.lock.Unlock()
		if subject := r.subjects[q.PathValue("id")]; subject != "" {
			fmt.Fprintf(w, "[%q]", subject)
			return
		}
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, `{"error_code":40403,"message":"Schema not found"}`)
	})
	r.Server = httptest.NewServer(mux)
	t.Cleanup(r.Close)
	return r
}

func (r *registryDouble) register(id, subject string) {
	r.lock.Lock()
	defer r.lock.Unlock()
	r.subjects[id] = subject
}

// createChecked creates a topic whose values need schema ids.
func createChecked(t *testing.T, b *testbed.Bed, name string) {
	t.Helper()
	nc := b.Dial(t)
	defer nc.Close()
	yes := "true"
	q := kmsg.NewPtrCreateTopicsRequest()
	q.Version, q.TimeoutMillis = 5, 10000
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, 1
	topic.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "confluent.value.schema.validation", Value: &yes}}
	q.Topics = append(q.Topics, topic)
	resp, err := testbed.Exchange(nc, q, 1)
	if err != nil || resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode != 0 {
		t.Fatalf("%v, %+v", err, resp)
	}
}

// batchOfValues returns a batch with one record for each value.
func batchOfValues(codec record.Codec, values ...string) record.Batch {
	b := record.Builder{Codec: codec}
	for _, v := range values {
		b.Add(time.Now().UnixMilli(), nil, []byte(v))
	}
	return b.Bytes()
}

// produceValues produces a batch to each topic in one request, and returns the results.
func produceValues(t *testing.T, nc testbed.HalfCloser, batch record.Batch, topics ...string) []kmsg.ProduceResponseTopicPartition {
	t.Helper()
	q := testbed.ProduceRequest(9, topics[0], batch)
	for _, name := range topics[1:] {
		q.Topics = append(q.Topics, testbed.ProduceRequest(9, name, batch).Topics...)
	}
	resp, err := testbed.Exchange(nc, q, 1)
	if err != nil {
		t.Fatal(err)
	}
	var results []kmsg.ProduceResponseTopicPartition
	for _, topic := range resp.(*kmsg.ProduceResponse).Topics {
		results = append(results, topic.Partitions...)
	}
	return results
}

// produceChecked is produceValues for topics whose first one needs schema ids. Like producers, it
// tries again if the registry has not answered in time.
func produceChecked(t *testing.T, nc testbed.HalfCloser, batch record.Batch, topics ...string) (r []kmsg.ProduceResponseTopicPartition) {
	t.Helper()
	testbed.Eventually(t, "the registry answers in time", func() bool {
		r = produceValues(t, nc, batch, topics...)
		return protocol.Code(r[0].ErrorCode) != protocol.NotEnoughReplicas
	})
	return r
}

// Records that break the rule of their topic are refused, each with the reason. Records of other
// topics in the same request are appended.
func TestSchemaIDs(t *testing.T) {
	registry := startRegistryDouble(t)
	registry.register("1", "shop-value")
	registry.register("2", "other-value")
	broker, log := testbed.StartBroker(t, nil, "confluent.schema.registry.url="+registry.URL)
	b := &testbed.Bed{Network: "tcp", Addr: broker.Addr(), Log: log}
	createChecked(t, b, "shop")
	b.Create(t, "free")
	nc := b.Dial(t)
	const good, misplaced, unknown = "\x00\x00\x00\x00\x01data", "\x00\x00\x00\x00\x02data", "\x00\x00\x00\x00\x03data"
	for _, codec := range []record.Codec{record.Uncompressed, record.Zstd} {
		if r := produceChecked(t, nc, batchOfValues(codec, good, good), "shop", "free"); r[0].ErrorCode != 0 || r[1].ErrorCode != 0 {
			t.Errorf("%v: records with the right id are refused: %+v", codec, r)
		}
		for value, why := range map[string]string{
			"text":    "The value does not begin with a schema id",
			misplaced: "is not registered under the subject shop-value",
			unknown:   "which is not registered under any subject",
		} {
			r := produceChecked(t, nc, batchOfValues(codec, good, value), "shop", "free")
			if protocol.Code(r[0].ErrorCode) != protocol.InvalidRecord || len(r[0].ErrorRecords) != 1 || r[0].ErrorRecords[0].RelativeOffset != 1 ||
				!strings.Contains(*r[0].ErrorRecords[0].ErrorMessage, why) || !strings.Contains(*r[0].ErrorMessage, why) {
				t.Errorf("%v, %q: %+v", codec, value, r[0])
			}
			if r[1].ErrorCode != 0 {
				t.Errorf("%v, %q: a topic without the setting refuses it: %+v", codec, value, r[1])
			}
		}
	}
}

// The messages of clients before Kafka 0.11 are checked too.
func TestSchemaIDsInMessageSets(t *testing.T) {
	registry := startRegistryDouble(t)
	registry.register("1", "shop-value")
	broker, log := testbed.StartBroker(t, nil, "confluent.schema.registry.url="+registry.URL)
	b := &testbed.Bed{Network: "tcp", Addr: broker.Addr(), Log: log}
	createChecked(t, b, "shop")
	nc := b.Dial(t)
	for _, codec := range []record.Codec{record.Uncompressed, record.Gzip} {
		for value, want := range map[string]protocol.Code{
			"\x00\x00\x00\x00\x01data": protocol.None,
			"text":                     protocol.InvalidRecord,
		} {
			set, err := messageset.AppendMessages(nil, batchOfValues(codec, value), 1, 0)
			if err != nil {
				t.Fatal(err)
			}
			var got kmsg.ProduceResponseTopicPartition
			testbed.Eventually(t, "the registry answers in time", func() bool {
				resp, err := testbed.Exchange(nc, testbed.ProduceRequest(2, "shop", set), 1)
				if err != nil {
					t.Fatal(err)
				}
				got = resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
				return protocol.Code(got.ErrorCode) != protocol.NotEnoughReplicas
			})
			if protocol.Code(got.ErrorCode) != want {
				t.Errorf("%v, %q: %+v, want %v", codec, value, got, want)
			}
		}
	}
}

// While the registry does not answer, producers get an error after which they try again. Other
// connections do not wait.
func TestSilentSchemaRegistry(t *testing.T) {
	t.Parallel()
	registry := startRegistryDouble(t)
	registry.register("1", "shop-value")
	registry.asked, registry.answer = make(chan struct{}, 100), make(chan struct{})
	broker, log := testbed.StartBroker(t, nil, "confluent.schema.registry.url="+registry.URL)
	b := &testbed.Bed{Network: "tcp", Addr: broker.Addr(), Log: log}
	createChecked(t, b, "shop")
	b.Create(t, "free")
	batch := batchOfValues(record.Uncompressed, "\x00\x00\x00\x00\x01data")
	waiting := b.Dial(t)
	results := make(chan kmsg.ProduceResponseTopicPartition, 1)
	go func() { results <- produceValues(t, waiting, batch, "shop")[0] }()
	<-registry.asked
	other := b.Dial(t)
	if r := produceValues(t, other, batch, "free"); r[0].ErrorCode != 0 {
		t.Errorf("another connection: %+v", r[0])
	}
	r := <-results
	if protocol.Code(r.ErrorCode) != protocol.NotEnoughReplicas || !strings.Contains(*r.ErrorMessage, "the schema registry has not responded yet") {
		t.Errorf("%+v", r)
	}
	close(registry.answer)
	r = produceChecked(t, waiting, batch, "shop")[0]
	if r.ErrorCode != 0 {
		t.Errorf("the registry answers, and the record is still refused: %+v", r)
	}
}

func TestNoSchemaRegistry(t *testing.T) {
	broker, log := testbed.StartBroker(t, nil)
	b := &testbed.Bed{Network: "tcp", Addr: broker.Addr(), Log: log}
	createChecked(t, b, "shop")
	r := produceValues(t, b.Dial(t), batchOfValues(record.Uncompressed, "text"), "shop")[0]
	if protocol.Code(r.ErrorCode) != protocol.InvalidConfig || !strings.Contains(*r.ErrorMessage, "set confluent.schema.registry.url") {
		t.Errorf("%+v", r)
	}
}

func TestRegistryWithToken(t *testing.T) {
	registry := startRegistryDouble(t)
	registry.register("1", "shop-value")
	secured := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.Header.Get("Authorization") != "Bearer t" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		registry.Config.Handler.ServeHTTP(w, q)
	}))
	defer secured.Close()
	for url, prefix := range map[string]string{"confluent.schema.registry.url": "confluent.", "schema.registry.url": "schema.registry."} {
		broker, log := testbed.StartBroker(t, nil, url+"="+secured.URL, prefix+"bearer.auth.token=t")
		b := &testbed.Bed{Network: "tcp", Addr: broker.Addr(), Log: log}
		createChecked(t, b, "shop")
		if r := produceChecked(t, b.Dial(t), batchOfValues(record.Uncompressed, "\x00\x00\x00\x00\x01x"), "shop")[0]; r.ErrorCode != 0 {
			t.Errorf("%s: %+v", url, r)
		}
	}
}
