package encrypt

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/buffer"
	"weir/protocol"
	"weir/protocol/messageset"
	"weir/protocol/record"
	"weir/proxy/filter"
)

func begin(t testing.TB, f *Filter, version int16) *filter.Exchange {
	x := &filter.Exchange{Context: t.Context(), Version: version}
	filter.NewChain(f).Begin(x)
	return x
}

// Only responses of fetch sessions with encrypted topics are decoded. A filter that does not know a
// session lets the client start another.
func TestSessions(t *testing.T) {
	f, _ := newFilter(t, Config{Topics: []string{"secret"}, Readers: []string{"*"}}, keyLine("one", 'k'))
	fetch := func(session, epoch int32, topics ...string) (*filter.Exchange, *kmsg.FetchResponse) {
		x := begin(t, f, 12)
		x.Key = int16(kmsg.Fetch)
		q := &kmsg.FetchRequest{Version: 12, SessionID: session, SessionEpoch: epoch}
		for _, name := range topics {
			q.Topics = append(q.Topics, kmsg.FetchRequestTopic{Topic: name})
		}
		resp, err := x.Request(q)
		if err != nil {
			t.Fatal(err)
		}
		own, _ := resp.(*kmsg.FetchResponse)
		return x, own
	}
	for session, topic := range map[int32]string{1: "notes", 2: "secret"} {
		x, _ := fetch(0, 0, topic)
		if !x.Answers() || x.Response(&kmsg.FetchResponse{SessionID: session}) != nil {
			t.Errorf("the filter does not see the response that starts session %d", session)
		}
		if x, _ := fetch(session, 1); x.Answers() != (topic == "secret") {
			t.Errorf("session with %s: decoded %t", topic, x.Answers())
		}
	}
	if x, _ := fetch(1, 2, "secret"); !x.Answers() {
		t.Error("a session with a new encrypted topic is not decoded")
	}
	if x, _ := fetch(1, 3); !x.Answers() {
		t.Error("the session is not decoded after that")
	}
	if x, _ := fetch(0, -1, "notes"); x.Answers() {
		t.Error("without a session, other topics are decoded")
	}
	if _, resp := fetch(7, 1); resp == nil || resp.ErrorCode != int16(protocol.FetchSessionIDNotFound) {
		t.Errorf("an unknown session: %+v", resp)
	}
}

// Clients before Kafka 0.11 cannot use encrypted topics.
func TestOldClients(t *testing.T) {
	f, _ := newFilter(t, Config{Topics: []string{"t"}, Readers: []string{"*"}}, keyLine("one", 'k'))
	var b record.Builder
	b.Add(1, nil, []byte("value"))
	set, err := messageset.AppendMessages(nil, b.Bytes(), 1, 0)
	if err != nil {
		t.Fatal(err)
	}
	x := begin(t, f, 2)
	resp, err := x.Request(&kmsg.ProduceRequest{Version: 2, Acks: 1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: set}}},
	}})
	if err != nil || x.Response(resp) != nil || resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode != int16(protocol.UnsupportedVersion) {
		t.Errorf("Produce: %+v, error %v", resp, err)
	}
	x = begin(t, f, 3)
	x.Key = int16(kmsg.Fetch)
	if _, err := x.Request(&kmsg.FetchRequest{Version: 3, SessionEpoch: -1, Topics: []kmsg.FetchRequestTopic{{Topic: "t"}}}); err != nil || !x.Answers() {
		t.Fatal(err)
	}
	r := &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Topic: "t", Partitions: []kmsg.FetchResponseTopicPartition{{RecordBatches: set}}}}}
	if err := x.Response(r); err != nil || r.Topics[0].Partitions[0].ErrorCode != int16(protocol.UnsupportedVersion) || len(r.Topics[0].Partitions[0].RecordBatches) > 0 {
		t.Errorf("Fetch: %+v, error %v", r, err)
	}
}

// Share consumers get decrypted records. An error takes the acquired records with it. Users that
// are no readers are refused before the cluster counts a delivery.
func TestShareFetch(t *testing.T) {
	f, _ := newFilter(t, Config{Topics: []string{"t"}, Readers: []string{"ann"}}, keyLine("one", 'k'))
	id := [16]byte{1}
	f.ids.Learn(id, "t")
	var b record.Builder
	b.Add(1, nil, []byte("value"))
	sealed, err := f.encryptRecords(t.Context(), nil, "t", 12, b.Bytes(), &room{})
	if err != nil {
		t.Fatal(err)
	}
	fetch := func(user string, records []byte) (*kmsg.ShareFetchResponseTopicPartition, error) {
		x := begin(t, f, 1)
		x.Key = int16(kmsg.ShareFetch)
		x.Client.Principal = "User:" + user
		if _, err := x.Request(&kmsg.ShareFetchRequest{Version: 1, Topics: []kmsg.ShareFetchRequestTopic{{TopicID: id}}}); err != nil {
			return nil, err
		}
		r := &kmsg.ShareFetchResponse{Topics: []kmsg.ShareFetchResponseTopic{{TopicID: id, Partitions: []kmsg.ShareFetchResponseTopicPartition{
			{Records: records, AcquiredRecords: []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{{}}},
		}}}}
		return &r.Topics[0].Partitions[0], x.Response(r)
	}
	if p, err := fetch("ann", sealed); err != nil || !bytes.Equal(p.Records, b.Bytes()) || len(p.AcquiredRecords) != 1 {
		t.Errorf("%+v, error %v", p, err)
	}
	if p, err := fetch("ann", b.Bytes()); err != nil || p.ErrorCode != int16(protocol.InvalidRecord) || len(p.Records)+len(p.AcquiredRecords) > 0 {
		t.Errorf("a plain value: %+v, error %v", p, err)
	}
	var refused *filter.Refused
	if _, err := fetch("bob", sealed); !errors.As(err, &refused) || refused.Code != protocol.TopicAuthorizationFailed {
		t.Error("a user that is no reader:", err)
	}
}

// The leader may know a topic id that the broker which was asked does not know yet.
func TestProduceToUnknownTopicID(t *testing.T) {
	f, _ := newFilter(t, Config{Topics: []string{"t"}, Readers: []string{"*"}}, keyLine("one", 'k'))
	x := begin(t, f, 13)
	x.Asker = func(kmsg.Request) (kmsg.Response, error) { return kmsg.NewPtrMetadataResponse(), nil }
	resp, err := x.Request(&kmsg.ProduceRequest{Version: 13, Acks: -1, Topics: []kmsg.ProduceRequestTopic{
		{TopicID: [16]byte{1}, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: plainBatch()}}},
	}})
	if resp == nil || err != nil || x.Code != protocol.UnknownTopicID {
		t.Errorf("the plain records are forwarded: response %v, code %v, error %v", resp, x.Code, err)
	}
}

// fakeSource is a source of keys that may be down.
type fakeSource struct {
	fileSource
	down  atomic.Bool
	calls atomic.Int32
}

func (s *fakeSource) create(topic string) (key, wrapped []byte, err error) {
	s.calls.Add(1)
	if s.down.Load() {
		return nil, nil, errors.New("no route to the key service")
	}
	return s.fileSource.create(topic)
}

// While the source is down, topics with a key go on, new topics get a retriable error, and the log
// names the cause once.
func TestSourceDown(t *testing.T) { synctest.Test(t, testSourceDown) }

func testSourceDown(t *testing.T) {
	file, err := parseKeyFile([]byte(keyLine("one", 'k')))
	if err != nil {
		t.Fatal(err)
	}
	source := &fakeSource{fileSource: *file}
	f, log := newFilter(t, Config{Topics: []string{"*"}, Readers: []string{"*"}}, keyLine("one", 'k'))
	f.keys = newKeyring(source, slog.New(slog.NewTextHandler(log, nil)))
	var b record.Builder
	b.Add(1, nil, []byte("value"))
	if _, err := f.encryptRecords(t.Context(), nil, "known", 12, b.Bytes(), &room{}); err != nil {
		t.Fatal(err)
	}
	source.down.Store(true)
	idle(2 * maxAge)
	for range 3 {
		idle(2 * minPause)
		if _, err := f.encryptRecords(t.Context(), nil, "known", 12, b.Bytes(), &room{}); err != nil {
			t.Error("a topic with a key in memory:", err)
		}
		for range 5 {
			if _, err := f.encryptRecords(t.Context(), nil, "new", 12, b.Bytes(), &room{}); err == nil || refuseRecords(err).ErrorCode != int16(protocol.NotEnoughReplicas) {
				t.Error("a new topic:", err)
			}
		}
	}
	synctest.Wait()
	if source.calls.Load() > 1+2*3 || strings.Count(log.String(), "no route") != 1 {
		t.Errorf("%d calls, log:\n%s", source.calls.Load(), log)
	}
	source.down.Store(false)
	idle(2 * minPause)
	if _, err := f.encryptRecords(t.Context(), nil, "new", 12, b.Bytes(), &room{}); err != nil || !strings.Contains(log.String(), "available again") {
		t.Errorf("after the failure: error %v, log:\n%s", err, log)
	}
}

// If the source refuses the key of one topic, the other topics still get keys. Only a source that
// is overloaded or does not work makes all calls pause.
func TestRefusedKeyOfOneTopic(t *testing.T) {
	setCredentials(t, "AKIDEXAMPLE")
	for _, c := range []struct {
		kms         bool
		status      int
		kind        string
		stopsOthers bool
	}{
		{false, 400, "", false}, {false, 403, "", false}, {false, 404, "", false}, {false, 429, "", true}, {false, 503, "", true},
		{true, 400, "NotFoundException", false}, {true, 400, "DisabledException", false}, {true, 400, "AccessDeniedException", false},
		{true, 400, "ThrottlingException", true}, {true, 500, "KMSInternalException", true},
	} {
		calls := 0 // of the topic without a key
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			body, _ := io.ReadAll(q.Body)
			if strings.Contains(q.URL.Path+string(body), "nokey") {
				calls++
				w.WriteHeader(c.status)
				fmt.Fprintf(w, `{"errors":["encryption key not found"],"__type":%q}`, c.kind)
				return
			}
			key := base64.StdEncoding.EncodeToString(make([]byte, 32))
			fmt.Fprintf(w, `{"data":{"plaintext":%q,"ciphertext":"vault:v1:x"},"Plaintext":%q,"CiphertextBlob":"AAAA"}`, key, key)
		}))
		config := Config{Topics: []string{"*"}, Readers: []string{"*"}, Vault: &VaultConfig{URL: server.URL, Token: "x"}}
		if c.kms {
			config.Vault, config.KMS = nil, &KMSConfig{Key: "alias/{topic}", Region: "eu-west-1", Endpoint: server.URL}
		}
		log := &memory{}
		synctest.Test(t, func(t *testing.T) { // the clock stands still
			f := startWith(t, config, log)
			f.keys.source.remote().client.Transport = direct{server.Config.Handler}
			for i := range 5 {
				if _, err := produce(f, "nokey"); err == nil {
					t.Errorf("%+v: a topic without a key is encrypted", c)
				}
				if _, err := produce(f, fmt.Sprint("good", i)); (err != nil) != c.stopsOthers {
					t.Errorf("%+v: another topic: %v", c, err)
				}
			}
		})
		if n := strings.Count(log.String(), "WARN"); calls != 1 || n != 1 {
			t.Errorf("%+v: %d calls and %d warnings within a pause:\n%s", c, calls, n, log)
		}
		server.Close()
	}
}

func TestKeyFile(t *testing.T) {
	for text, want := range map[string]string{
		"# none\n":                            "no keys",
		"a b c\n":                             "line 1",
		keyLine("a", 'x') + "b c2hvcnQ=\n":    "line 2 of the key file: the key must be 32 bytes",
		keyLine("a", 'x') + keyLine("a", 'y'): "already used",
		keyLine(strings.Repeat("a", 65), 'x'): "longer than",
	} {
		if _, err := parseKeyFile([]byte(text)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "eHh4") {
			t.Errorf("%q: error %v, want %q", text, err, want)
		}
	}
}

func TestConfig(t *testing.T) {
	all := []string{"*"}
	for want, c := range map[string]Config{
		"no topics": {Readers: all}, "no readers": {Topics: all}, "syntax error": {Topics: []string{"["}, Readers: all},
		"exactly one source": {Topics: all, Readers: all}, "want refuse or pass": {Topics: all, Readers: all, Unencrypted: "x"},
		"needs topic and from": {Topics: all, Readers: all, Copies: []Copy{{}}},
	} {
		if _, err := New(c, nil, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

// No value makes the decoder panic, and only the exact encrypted value can be decrypted.
func FuzzValue(f *testing.F) {
	x, _ := newFilter(f, Config{Topics: []string{"t"}, Readers: []string{"*"}}, keyLine("one", 'k'))
	k, err := x.keys.sealingKey(context.Background(), "t")
	if err != nil {
		f.Fatal(err)
	}
	var s sealer
	s.bind("t", nil, []byte("key"))
	sealed := s.seal(nil, k, []byte("value"))
	f.Add(sealed)
	f.Add(sealed[:len(sealed)-1])
	f.Add(sealed[:4])
	f.Add([]byte("\xeeWE\x02value of a later version"))
	f.Fuzz(func(t *testing.T, value []byte) {
		w := worker{filter: x, topic: "t"}
		w.bind("t", nil, []byte("key"))
		var b record.Builder
		b.Add(1, []byte("key"), value)
		got, err := w.decryptBatch(t.Context(), nil, b.Bytes())
		if err != nil {
			if got != nil || bytes.Equal(value, sealed) {
				t.Errorf("%q is decrypted to %q, error %v", value, got, err)
			}
			return
		}
		// Only values that a filter with this key has encrypted are accepted. Other processes of
		// the fuzz test have data keys of their own.
		err = record.Records(record.Batch(got), func(r *record.Record) bool {
			if string(r.Value) != "value" {
				t.Errorf("%q is decrypted to %q", value, r.Value)
			}
			return true
		})
		if err != nil {
			t.Error(err)
		}
	})
}

// BenchmarkFilter compares encryption and decryption with a filter that decodes and rewrites the
// same records unchanged.
func BenchmarkFilter(b *testing.B) {
	f, _ := newFilter(b, Config{Topics: []string{"t"}, Readers: []string{"*"}}, keyLine("one", 'k'))
	for _, codec := range []record.Codec{record.Uncompressed, record.LZ4, record.Zstd} {
		build := record.Builder{Codec: codec}
		for i := range 200 {
			value := fmt.Appendf(nil, `{"order":%d,"customer":"c-%08x","items":[{"sku":"A-%d","count":%d}],"note":"`, i, i*2654435761, i*7, i%5)
			for len(value) < 500 {
				value = fmt.Appendf(value, "%x ", i*len(value)*40503)
			}
			build.Add(int64(i), fmt.Append(nil, "key", i), value)
		}
		plain := build.Bytes()
		sealed, err := f.encryptRecords(b.Context(), nil, "t", 12, plain, &room{})
		if err != nil {
			b.Fatal(err)
		}
		run := func(name string, work func() error) {
			b.Run(fmt.Sprint(codec, "/", name), func(b *testing.B) {
				b.SetBytes(int64(build.Size()))
				b.ReportAllocs()
				for b.Loop() {
					if err := work(); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
		run("unchanged", func() error {
			_, err := record.AppendRewritten(nil, plain, maxProduced, func(*record.Record) (bool, error) { return true, nil })
			return err
		})
		run("encrypt", func() error {
			out := buffer.Get(len(plain) * 5 / 4)
			defer out.Release()
			_, err := f.encryptRecords(b.Context(), out.B[:0], "t", 12, plain, &room{})
			return err
		})
		run("decrypt", func() error {
			out := buffer.Get(len(sealed))
			defer out.Release()
			_, err := f.decryptRecords(b.Context(), out.B[:0], "t", sealed)
			return err
		})
	}
}
