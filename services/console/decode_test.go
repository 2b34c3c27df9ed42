package console

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
)

// startRegistry returns the address of a schema registry with one schema.
func startRegistry(t *testing.T) string {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/schemas/ids/1":
			fmt.Fprint(w,
				`{"schema":"{\"type\":\"record\",\"name\":\"Order\",\"fields\":[{\"name\":\"id\",\"type\":\"long\"},{`+
					`\"name\":\"by\",\"type\":\"string\"}]}"}`)
		case "/schemas/ids/2":
			fmt.Fprint(w, `{"schema":"\"string\""}`)
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestSchemaRegistry(t *testing.T) {
	decoding := startWith(t, client.Properties{registryURL: startRegistry(t)})
	decoding.create("orders", 1)
	decoding.produce(
		&kgo.Record{Topic: "orders", Key: []byte("\x00\x00\x00\x00\x02\x06ada"),
			Value: []byte("\x00\x00\x00\x00\x01\x54\x0e\u202e<b>\x01")},
		&kgo.Record{Topic: "orders", Value: []byte("\x00\x00\x00\x00\x01\xff")},
		&kgo.Record{Topic: "orders", Value: []byte("\x00\x00\x00\x00\x07 text")},
		&kgo.Record{Topic: "orders", Key: []byte("\x00\x00\x00\x07\x00\x00\x00\x00"),
			Value: []byte("a number as its key")},
	)
	decoding.contains(decoding.get("/topics/orders/0/0", 200), "Key", "Avro", "schema 2", "ada", "Value", "Avro",
		"Order schema 1", `{ "id": 42, "by": "\u202e<b>\u0001" }`)
	decoding.contains(decoding.get("/topics/orders/0/1", 200), "The data does not match schema 1: ", "ff")
	decoding.contains(decoding.get("/topics/orders/0/2", 200), "The schema registry has no schema 7.", "text")
	decoding.contains(decoding.get("/topics/orders/0/3", 200), "Key", "number", "30064771072", "a number as its key")
	decoding.lacks(decoding.get("/topics/orders/0/3", 200), "schema")
	decoding.contains(decoding.get("/topics/orders?order=oldest", 200),
		"Some records are not decoded. The data does not match schema 1", "ada", `{"id":42,"by":`)
	decoding.contains(decoding.get("/topics/orders?key=ada", 200), "Found 1 record among 4 records")
	decoding.contains(decoding.get("/topics/orders?text=%22id%22:42", 200), "Found at least 1 record among 4 records")

	without := startWith(t, nil)
	without.create("orders", 1)
	without.produce(&kgo.Record{Topic: "orders", Value: []byte("\x00\x00\x00\x00\x01\x54\x06ada")})
	without.contains(without.get("/topics/orders/0/0", 200), "This looks like data encoded with schema 1 from a schema registry.",
		"schema.registry.url")
}
