package console

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
)

func TestRegistryGetsConfiguredToken(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "[%q]", r.Header.Get("Authorization"))
	}))
	defer server.Close()
	s, err := New(Config{Client: client.Properties{"bootstrap.servers": server.Listener.Addr().String(),
		registryURL: server.URL, "schema.registry.bearer.auth.token": "t"}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if got, err := s.config.schemas.GetSubjects(t.Context(), 1); fmt.Sprint(got) != "[Bearer t]" {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestRegistryWithPrivateCA(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"schema":"\"string\""}`)
	}))
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	s := startWith(t, client.Properties{registryURL: server.URL, "schema.registry.ssl.truststore.type": "PEM",
		"schema.registry.ssl.truststore.certificates": string(ca)})
	s.create("a", 1)
	s.produce(&kgo.Record{Topic: "a", Value: []byte("\x00\x00\x00\x00\x01\x06tea")})
	s.contains(s.get("/topics/a", 200), "tea Avro")
}
