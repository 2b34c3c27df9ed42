package records

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/schema/remote"
)

func TestLongKeyIsNotASchemaID(t *testing.T) {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path := strings.TrimPrefix(r.URL.Path, "/schemas/ids/"); path {
		case "1", "2":
			fmt.Fprint(w, `{"schema":"\"string\""}`)
		case "1/subjects":
			fmt.Fprint(w, `["a-value"]`)
		case "2/subjects":
			fmt.Fprint(w, `["a-value","b-key"]`)
		case "4":
			w.WriteHeader(http.StatusForbidden)
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer registry.Close()
	for key, want := range map[string]string{
		"\x00\x00\x00\x00\x01\x04ab": "17064290", "\x00\x00\x00\x00\x02\x04ab": `"ab"`, "\x00\x00\x00\x00\x02\x08ab": "34103650",
		"\x00\x00\x00\x00\x03\x04ab": "50618722", "\x00\x00\x00\x00\x04\x04ab": "", "\x00\x00\x00\x00\x01\x06abc": `"abc"`,
	} {
		c := Codec{Registry: New(remote.Config{URLs: []string{registry.URL}})}
		d, err := c.DecodeOrGuess(t.Context(), &kgo.Record{Topic: "t", Key: []byte(key)}, Key)
		if string(d.JSON) != want || (err != nil) != (want == "") {
			t.Errorf("%x: %s, %v", key, d.JSON, err)
		}
	}
}
