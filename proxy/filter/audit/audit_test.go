package audit

import (
	"bytes"
	"context"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testenv"
	"weir/protocol"
	"weir/proxy/filter"
)

type broken struct{}

func (broken) Write([]byte) (int, error) { return 0, errors.New("full") }

func TestAudit(t *testing.T) {
	var b bytes.Buffer
	f, err := New(&b, nil)
	if err != nil {
		t.Fatal(err)
	}
	chain := filter.NewChain(f)
	x := &filter.Exchange{Cluster: "c", Broker: 2, Client: filter.Client{Remote: "1.2.3.4:5"}, ClientID: "a\"b\n", Key: 19, Version: 7,
		Received: time.Unix(1, 0), Took: 1500 * time.Microsecond, Bytes: 10, Answered: 20, Code: protocol.PolicyViolation}
	chain.Begin(x)
	if err := x.After(); err != nil {
		t.Fatal(err)
	}
	const want = `{"time":"1970-01-01T00:00:01Z","cluster":"c","broker":2,"client":"1.2.3.4:5","client_id":"a\"b\n","api":"CreateTopics","version":7,` +
		`"request_bytes":10,"response_bytes":20,"took_ms":1.5,"refused":"POLICY_VIOLATION"}` + "\n"
	if b.String() != want {
		t.Errorf("%s", b.String())
	}
	f, _ = New(broken{}, []string{"CreateTopics"})
	filter.NewChain(f).Begin(x)
	if err := x.After(); err != nil {
		t.Errorf("a line that cannot be written fails the exchange: %v", err)
	}
	if _, err := New(&b, []string{"Nope"}); err == nil {
		t.Error("an unknown API is accepted")
	}
}

func TestLinesNameTopics(t *testing.T) {
	var b bytes.Buffer
	f, _ := New(&b, nil)
	chain := filter.NewChain(f)
	for want, q := range map[string]kmsg.Request{
		`"topics":["a","b"]}`: &kmsg.DeleteTopicsRequest{TopicNames: []string{"a", "b", "a"}},
		`"topics":["payroll","AgAAAAAAAAAAAAAAAAAAAA"]}`: &kmsg.DeleteTopicsRequest{
			Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: [16]byte{1}}, {TopicID: [16]byte{2}}}},
		`"topics":["c"]}`: &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"}, {ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "c"}}},
		`"took_ms":0}`: &kmsg.DeleteGroupsRequest{Groups: []string{"g"}},
	} {
		b.Reset()
		x := &filter.Exchange{Key: q.Key(), Asker: func(kmsg.Request) (kmsg.Response, error) {
			return &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{{Topic: new("payroll"), TopicID: [16]byte{1}}}}, nil
		}}
		chain.Begin(x)
		if _, err := x.Request(q); err != nil || x.After() != nil || !strings.HasSuffix(b.String(), want+"\n") {
			t.Errorf("got %s, %v, want %s", b.String(), err, want)
		}
	}
	if chain.Requests(int16(kmsg.Produce)) {
		t.Error("the proxy decodes Produce by default")
	}
}

// The proxy holds the records of a response only for a connection's first read of a topic.
func TestOnlyFirstReadNeedsResponse(t *testing.T) {
	f, _ := New(io.Discard, nil)
	chain := filter.NewChain(f)
	other, cancel := context.WithCancel(t.Context())
	defer cancel()
	for i, conn := range []context.Context{t.Context(), t.Context(), other, other} {
		x := &filter.Exchange{Context: conn, Key: int16(kmsg.Fetch)}
		chain.Begin(x)
		_, err := x.Request(&kmsg.FetchRequest{Topics: []kmsg.FetchRequestTopic{{Topic: "a"}}})
		if err != nil || x.Answers() != (i%2 == 0) || x.Response(new(kmsg.FetchResponse)) != nil {
			t.Errorf("read %d: %v, needs the response: %v", i, err, x.Answers())
		}
	}
}

// No error code of any response is taken for success.
func TestEveryErrorCodeIsFound(t *testing.T) {
	var b bytes.Buffer
	f, _ := New(&b, nil)
	chain := filter.NewChain(f)
	for _, api := range protocol.APIs {
		if api.Listeners&protocol.OnBroker == 0 {
			continue
		}
		resp := kmsg.ResponseForKey(api.Key)
		for _, code := range errorCodes(reflect.ValueOf(resp).Elem()) {
			b.Reset()
			code.SetInt(int64(protocol.InvalidRequest))
			x := &filter.Exchange{Key: api.Key}
			chain.Begin(x)
			if err := errors.Join(x.Response(resp), x.After()); err != nil || !strings.Contains(b.String(), `"result":"INVALID_REQUEST"`) {
				t.Errorf("%s: %s, %v", api.Name, &b, err)
			}
			code.SetInt(0)
		}
	}
}

// errorCodes gives each list and pointer below v an element, and returns the fields with error codes.
func errorCodes(v reflect.Value) (codes []reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return errorCodes(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		return errorCodes(v.Index(0))
	case reflect.Struct:
		for i := range v.NumField() {
			if name := v.Type().Field(i).Name; strings.HasSuffix(name, "ErrorCode") {
				codes = append(codes, v.Field(i))
			} else if name != "UnknownTags" {
				codes = append(codes, errorCodes(v.Field(i))...)
			}
		}
	}
	return codes
}

func TestProduceNamesTopicWithoutRecords(t *testing.T) {
	var b bytes.Buffer
	f, _ := New(&b, []string{"Produce"})
	chain, x := filter.NewChain(f), new(filter.Exchange)
	if chain.Requests(int16(kmsg.Produce)) {
		t.Error("the proxy must hold each Produce in memory")
	}
	start := protocol.ProduceStart{Topics: 2, Topic: []byte("orders")}
	peek := func() (protocol.ProduceStart, error) { return start, nil }
	produce := func() {
		*x = filter.Exchange{PeekProduce: peek}
		chain.Begin(x)
		if err := x.Before(); err != nil || x.After() != nil {
			t.Fatalf("the filter has failed: %v", err)
		}
	}
	if produce(); !strings.Contains(b.String(), `"topics":["orders"],"more_topics":true`) {
		t.Error(b.String())
	}
	for _, isTooLarge := range []bool{false, true} { // decoding would then close the connection
		*x = filter.Exchange{PeekProduce: peek, TooLarge: isTooLarge}
		if chain.Begin(x); x.Before() != nil || x.Changes() == isTooLarge {
			t.Errorf("too large: %v, but decoded: %v", isTooLarge, x.Changes())
		}
	}
	f.lines = io.Discard
	// Topics add none to those of json.Marshal.
	if n := testing.AllocsPerRun(100, produce); n > 4 && !testenv.RaceEnabled {
		t.Errorf("%v allocations", n)
	}
}

// A second line would also return the exchange's entry to the pool twice, so that two exchanges share it.
func TestRepeatedKeyHasOneLine(t *testing.T) {
	var b bytes.Buffer
	f, _ := New(&b, []string{"DeleteTopics", "CreateTopics", "DeleteTopics"})
	x := &filter.Exchange{Key: int16(kmsg.DeleteTopics)}
	filter.NewChain(f).Begin(x)
	_, err := x.Request(&kmsg.DeleteTopicsRequest{TopicNames: []string{"a"}})
	if err != nil || x.After() != nil || strings.Count(b.String(), "\n") != 1 {
		t.Errorf("got %s, %v", b.String(), err)
	}
}
