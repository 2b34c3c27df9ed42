package registry

import (
	"encoding/json"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/schema"
	"weir/schema/protobuf"
	"weir/schema/state"
)

// Confluent's Python client caches the response's schema, which its deserializer then decodes as a descriptor.
func TestRegistrationKeepsTheForm(t *testing.T) {
	parsed, err := protobuf.Format{}.Parse(`syntax = "proto3"; message M { int32 a = 1; }`, nil)
	if err != nil {
		t.Fatal(err)
	}
	descriptor, err := parsed.Render("serialized")
	if err != nil {
		t.Fatal(err)
	}
	store := &memory{state: state.New(map[schema.Type]schema.Format{schema.Protobuf: protobuf.Format{}})}
	s := httptest.NewServer(New(Config{Store: store, Log: slog.New(slog.DiscardHandler)}))
	defer s.Close()
	for subject, text := range map[string]string{"text": parsed.Text(), "descriptor": descriptor} {
		quoted, _ := json.Marshal(text)
		body := `{"schemaType":"PROTOBUF","metadata":{"properties":{"a":"b"}},"schema":` + string(quoted) + "}"
		path := "/subjects/" + subject + "/versions"
		q, got := httptest.NewRequest("POST", path, strings.NewReader(body)), httptest.NewRecorder()
		q.Header.Set(acceptsUnknown, "true")
		if s.Config.Handler.ServeHTTP(got, q); !strings.Contains(got.Body.String(), string(quoted)) {
			t.Errorf("%s: got %s", subject, got.Body)
		}
		if _, got := sendAs(t, s, "", [3]string{"POST", path, strings.Replace(body, `"b"`, `"b","c":"d"`, 1)}); !strings.Contains(got, "message M") {
			t.Errorf("%s: another client got %s", subject, got)
		}
	}
	if _, got := sendAs(t, s, "", [3]string{"GET", "/subjects/text/metadata?key=a&value=b&format=serialized"}); !strings.Contains(got, descriptor) {
		t.Errorf("a lookup by metadata ignores the format: %s", got)
	}
}
