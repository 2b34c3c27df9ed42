package console

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/net/httpmemory"
	"weir/internal/testkit/testwait"
	"weir/schema/remote"
)

func TestForeignSchemaIDNeedsAChoice(t *testing.T) {
	s := startWithSchemas(t)
	for _, topic := range []string{"source", "orders", "same", "plain"} {
		s.create(topic, 1)
	}
	s.register("source-value", remote.Schema{Text: orderV1})
	s.register("same-value", remote.Schema{Text: orderV1})
	s.register("orders-value", remote.Schema{Type: "PROTOBUF", Text: `syntax = "proto3"; message Order { int64 id = 1; }`})
	avro := []byte("\x00\x00\x00\x00\x01\x0a")
	s.produce(&kgo.Record{Topic: "source", Value: avro})
	const path, foreign = "/topics/source/produce?from=0/0", "schema 1, which is not a version of subject orders-value"
	s.contains(s.submit(path, 422, "source", "orders"), foreign, "Enter the subject orders-value")
	s.contains(s.post(path, 422, "topic", "orders", "value-is", "schema", "value", `{"id":6}`), foreign)
	s.submit(path, 200, "source", "orders", "verbatim", "1")
	s.stored("orders", "0/0", nil, avro)
	s.post(path, 200, "topic", "orders", "value-is", "schema", "value", `{"id":6}`, "value-subject", "orders-value")
	s.stored("orders", "0/1", nil, []byte("\x00\x00\x00\x00\x02\x00\x08\x06"))
	s.submit(path, 200, "source", "same")
	s.submit(path, 200, "source", "plain")
	s.contains(s.submit(path, 422, "", "", "verbatim", "1"), "both “Write without a schema” and a value format")

	const own = `{"value":"\u0000\u0000\u0000\u0000\u0002\u0000"}` + "\n"
	if got := s.send("check", 1, own); got.Mistake != "" || len(got.Warnings) > 0 {
		t.Errorf("the topic's own schema: %+v", got)
	}
	s.contains(s.send("check", 1, own+`{"valueBase64":"AAAAAAEK"}`).Warnings["schema id"], "Line 2", foreign)
	s.contains(s.send("check", 1, `{"valueBase64":"AAAAAGMK"}`).Warnings["schema id"], "schema 99, which is not a version")
	s.contains(s.send("check", 1, `{"keyBase64":"AAAAAGMK","value":null}`).Warnings["schema id"], "registry does not have")
}

func TestImportEncodesExports(t *testing.T) {
	s := startWithSchemas(t)
	s.create("orders", 1)
	s.register("orders-key", remote.Schema{Text: `"string"`})
	key := []byte("\x00\x00\x00\x00\x01\x02a")
	s.send("write&readable=1", 1, `{"key":"a","value":"text"}`)
	s.stored("orders", "0/0", key, []byte("text"))
	s.contains(s.send("write&readable=1", 1, `{"key":"a","value":{"id":5}}`).Mistake, "register a schema for the subject orders-value")

	s.register("orders-value", remote.Schema{Text: orderV1})
	s.send("write&readable=1", 1, `{"key":"{}","value":"{\"id\":5}"}`) // the key's schema accepts the string
	s.stored("orders", "0/1", []byte("\x00\x00\x00\x00\x01\x04{}"), []byte("\x00\x00\x00\x00\x02\x0a"))
	s.contains(s.send("check&readable=1", 1, `{"value":"{\"id\":5,\"x\":1}"}`).Mistake, `no field "x"`)
}

func TestInternalTopicNeedsAChoice(t *testing.T) {
	s := startWithSchemas(t)
	s.create("orders", 1)
	s.produce(&kgo.Record{Topic: "orders", Key: []byte(`{"keytype":"NOOP","magic":0}`), Value: []byte("x")}) // as in a registry's topic
	const loss, box = "can no longer be decoded", "Choose “Write to this internal topic”"
	s.contains(s.get("/topics/_schemas/import", 200), loss)
	s.contains(s.post("/topics/_schemas/produce", 422, "key", "k", "null", "1"), box, loss)
	s.contains(s.submit("/topics/orders/produce?from=0/0", 422, "orders", "_schemas", "internal", "orders"), box, "Topic _schemas stores")
	s.contains(s.send("write", 1, `{"value":1}`).Mistake, box)
	if got := s.send("write&internal=orders", 1, `{"value":1}`); got.Records != 1 {
		t.Errorf("with the choice: %+v", got)
	}
	s.post("/topics/orders/produce", 200, "value", "1", "internal", "orders")

	k, release := s.enter()
	defer release()
	r := httptest.NewRequest(http.MethodPost, "/?to=_schemas", nil)
	r.SetPathValue("topic", "orders")
	if _, err := k.redriveOptions(t.Context(), r); err == nil || !strings.Contains(err.Error(), loss) {
		t.Errorf("a redrive: %v", err)
	}
}

func TestUnwritablePartitionIsRejected(t *testing.T) {
	all := brokertest.StartCluster(t, 3)
	s := show(t, Config{}, all.Addrs()...)
	s.create("orders", 3)
	if _, err := s.admin.CreateTopic(t.Context(), 1, 3, map[string]*string{"min.insync.replicas": new("3")}, "strict"); err != nil {
		t.Fatal(err)
	}
	testwait.For(t, all.Wait)
	if err := all.Stop(3); err != nil {
		t.Fatal(err)
	}
	keys := ""
	for _, key := range "abcdefghij" {
		keys += `{"key":"` + string(key) + `","value":1}` + "\n"
	}
	const offline = "of topic orders is offline: its replica on broker 3 is offline"
	testwait.Condition(t, "the check fails", func() bool { return strings.Contains(s.send("check", 1, keys).Mistake, offline) })
	if got := s.send("write", 1, keys); got.Records != 0 || !strings.Contains(got.Mistake, offline) {
		t.Errorf("records with keys: %+v", got)
	}
	for range 10 {
		s.importText("orders", `{"value":"any other partition will do"}`)
	}
	s.contains(s.post("/topics/strict/produce", 422, "value", "1"), "has 2 in-sync replicas, and min.insync.replicas requires 3")

	k, release := s.enter()
	defer release()
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	err := k.writePart(expired, &importPart{records: []*kgo.Record{{Topic: "strict"}}, numbers: []int{1}}, &importedLines{})
	s.contains(err.Error(), "line 1: The brokers did not acknowledge the write in time")
}

func TestImportDescribesOddFiles(t *testing.T) {
	s := start(t)
	s.create("orders", 1)
	got := s.send("check", 1, `{"key":"a","value":""}`+"\n"+`{"key":"a"}`+"\n"+`{"key":"a","value":null}`)
	if got.Tombstones != 2 || !strings.HasPrefix(got.Warnings["no value"], "Line 2") {
		t.Errorf("tombstones: %+v", got)
	}
	for _, file := range []string{"key,value\na,1", "\x1f\x8b\x08\x00"} {
		s.contains(s.send("check", 1, file).Mistake, "line 1: ", "must be uncompressed JSON lines")
	}
	s.contains(s.send("check", 1, `{"value":"a","timestamp":-5}`).Mistake, "before 1970", "“Use the current time”")

	w := httptest.NewRecorder()
	httpmemory.New(16<<20).Serve(http.HandlerFunc(s.pages.importLines)).ServeHTTP(w,
		httptest.NewRequest(http.MethodPost, "/topics/orders/import?line=1", bytes.NewReader(make([]byte, 8<<20))))
	s.contains(w.Body.String(), "too large for the console's memory limit", `"IsTooLarge":true`)
}
