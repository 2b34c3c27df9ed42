package console

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
)

func TestSearchForUndecodableKeys(t *testing.T) {
	const asStored = "were searched only as stored"
	for why, settings := range map[string]client.Properties{
		"o schema registry is configured": nil, "has no schema 4096": {registryURL: startRegistry(t)},
	} {
		s := startWith(t, settings)
		for topic, key := range map[string]string{"eight": "\x00\x00\x00\x10\x00\x0417", "nine": "\x00\x00\x00\x10\x00\x06170"} {
			s.create(topic, 1)
			s.produce(&kgo.Record{Topic: topic, Key: []byte(key)}, &kgo.Record{Topic: topic, Key: []byte("\x00\x00\x00\x11")})
		}
		for _, query := range []string{"key=17", "text=tea"} { // it can be a long, which must not fail a file
			s.contains(s.get("/topics/eight?"+query, 200), asStored, why)
			s.source("/topics/eight/file?"+query, 200)
		}
		s.contains(s.get("/topics/eight?key=17&next=0&stored=1", 200), asStored)

		s.contains(s.get("/topics/nine?key=17", 200), "Found at least 1 record", "cannot be decoded", why)
		s.contains(s.get("/topics/nine/file?key=17", http.StatusBadGateway), why, "skip unreadable records")
		s.contains(s.source("/topics/nine/file?key=00+00+00+10+00+06+31+37+30", 200), `"offset":0`)
		s.source("/topics/nine/file?key=ab+cd", 200)
		if settings == nil {
			s.contains(s.get("/topics/nine?text=tea", 200), asStored, why)
			s.source("/topics/nine/file?text=tea", 200)
		}
	}
}

func TestKeyAsItsPageShowsIt(t *testing.T) {
	s := startWith(t, client.Properties{registryURL: startRegistry(t)})
	s.create("t", 1)
	for _, key := range []string{"\x00\x00\x00\x00\x01\x22\x06a b", "\x00\x00\x00\x00\x02\x06170", `{"id":"\" \\", "n":12}`, `{"n":1 2}`} {
		s.produce(&kgo.Record{Topic: "t", Key: []byte(key)})
	}
	for key, matches := range map[string]bool{
		`{  "id": 17,  "by": "a b"}`: true, `{"id":17,"by":"a b"}`: true, `{"id":17,"by":"ab"}`: false,
		`170`: true, `"170"`: true,
		`{ "id": "\" \\","n": 12 }`: true, `{"id":"\"\\","n":12}`: false, `{"n":12}`: false,
	} {
		want := "Nothing found among"
		if matches {
			want = "Found 1 record among"
		}
		s.contains(s.get("/topics/t?key="+url.QueryEscape(key), 200), want)
	}
}
