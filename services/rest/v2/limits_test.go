package v2

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/net/httpmemory"
	"weir/schema/remote"
	"weir/services/rest/schemas"
)

// startAlone returns the address of an API whose cluster does not answer.
func startAlone(t *testing.T) string {
	t.Helper()
	api, err := New(Config{
		Client: []kgo.Opt{kgo.SeedBrokers("127.0.0.1:1")},
		Idle:   time.Hour,
		Log:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	api.producer.Within = 100 * time.Millisecond
	server := httptest.NewServer(api)
	t.Cleanup(func() {
		server.Close()
		api.Close()
	})
	return server.URL
}

func TestNoCluster(t *testing.T) {
	url := startAlone(t)
	for request, want := range map[string]string{
		"GET /topics":  "500 v2 50003 The Kafka cluster cannot be reached",
		"GET /brokers": "500 v2 50003 The Kafka cluster cannot be reached",
		`POST /topics/t type=json.v2 {"records":[{"value":1}]}`:                "200 v2 50003 The Kafka cluster did not respond",
		"POST /topics/t type=json.v2 \ufeff{\"records\":[{\"value\":\"ü\"}]}":  "200 v2 50003 The Kafka cluster did not respond",
		"POST /topics/t type=json.v2 {\"records\":[{\"value\":\"\xfc\"}]}":     "400 v2 400 Bad Request",
		"POST /topics/t type=avro.v2 {\"records\":[{\"value\":\"\xfc\"}]}":     "400 v2 400 Bad Request",
		`POST /topics/t type=avro.v2 {"value_schema":"1","records":[{}]}`:      "422 v2 42206 Payload error. Schema Registry must be configured",
		`POST /topics/t/partitions/9999999999 type=json.v2 {"records":[null]}`: "404 v2 404 HTTP 404",
	} {
		got := strings.SplitN(send(t, url, request, unique), " ", 3)
		var answer struct {
			Code    int    `json:"error_code"`
			Message string `json:"message"`
			Offsets []struct {
				Code    int    `json:"error_code"`
				Message string `json:"error"`
			} `json:"offsets"`
		}
		if err := json.Unmarshal([]byte(got[2]), &answer); err != nil {
			t.Fatal(err)
		}
		for _, o := range answer.Offsets {
			answer.Code, answer.Message = o.Code, o.Message
		}
		text := fmt.Sprint(got[0], " ", got[1], " ", answer.Code, " ", answer.Message)
		if !strings.HasPrefix(text, want) {
			t.Errorf("%s: got %s, want %s", request, text, want)
		}
	}
}

// endless is the body of a request that never ends.
type endless struct{}

func (endless) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = ' '
	}
	return len(b), nil
}

func TestLargeBody(t *testing.T) {
	url := startAlone(t)
	body := io.LimitReader(endless{}, maxBody+1)
	resp, err := http.Post(url+"/topics/t", jsonType, body)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusRequestEntityTooLarge {
		t.Errorf("status %d", resp.StatusCode)
	}
}

func TestManyInstances(t *testing.T) {
	url := startAlone(t)
	for range maxInstances {
		if got := send(t, url, "POST /consumers/g", unique); !strings.HasPrefix(got, "200 ") {
			t.Fatal(got)
		}
	}
	if got := send(t, url, "POST /consumers/g", unique); !strings.HasPrefix(got, "429 v2 ") {
		t.Error(got)
	}
}

// TestManyRecords sends records that are small as text, but not in memory.
func TestManyRecords(t *testing.T) {
	api, err := New(Config{
		Client: []kgo.Opt{kgo.SeedBrokers("127.0.0.1:1")},
		Log:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer api.Close()
	body := `{"records":[{}` + strings.Repeat(",{}", 200_000) + `]}`
	q := httptest.NewRequest("POST", "/topics/t", strings.NewReader(body))
	q.Header.Set("Content-Type", jsonType)
	answer := httptest.NewRecorder()
	httpmemory.New(0).Serve(api).ServeHTTP(answer, q)
	if answer.Code != http.StatusRequestEntityTooLarge {
		t.Errorf("status %d: %.200s", answer.Code, answer.Body)
	}
}

// TestLargeSchema sends a schema that is short as text, but not in memory.
func TestLargeSchema(t *testing.T) {
	api, err := New(Config{
		Client:  []kgo.Opt{kgo.SeedBrokers("127.0.0.1:1")},
		Schemas: schemas.New(remote.Config{URLs: []string{"http://127.0.0.1:1"}}, nil),
		Log:     slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer api.Close()
	text := strings.Repeat(`,\"int\"`, 500_000)
	q := httptest.NewRequest("POST", "/topics/t", strings.NewReader(`{"value_schema":"[`+text[1:]+`]","records":[{"value":1}]}`))
	q.Header.Set("Content-Type", avroType)
	answer := httptest.NewRecorder()
	httpmemory.New(0).Serve(api).ServeHTTP(answer, q)
	if answer.Code != http.StatusRequestEntityTooLarge {
		t.Errorf("status %d: %.200s", answer.Code, answer.Body)
	}
}
