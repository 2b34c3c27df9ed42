package console

import (
	"encoding/json"
	"math"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestEscapesInJSON(t *testing.T) {
	for stored, want := range map[string]string{
		`["\u674e\u96F7","\ud83d\ude00"]`:    `["李雷","😀"]`,
		`["\\u674e","\\\u674e","\"\u00e9"]`:  `["\\u674e","\\李","\"é"]`,
		`["\u0022\u005c\u003c\n"]`:           `["\u0022\u005c\u003c\n"]`,
		`["\u202e\u00a0\ud83d\u674e\ufffd"]`: `["\u202e\u00a0\ud83d李\ufffd"]`,
	} {
		got := describe([]byte(stored), math.MaxInt).Text
		var before, after any
		_, _ = json.Unmarshal([]byte(stored), &before), json.Unmarshal([]byte(got), &after) // nil fails the comparison
		if got != want || before == nil || !reflect.DeepEqual(before, after) {
			t.Errorf("%s is shown as %s, want %s", stored, got, want)
		}
	}
	if found, _ := new(decoder).mentions(t.Context(), &kgo.Record{Value: []byte(`{"name":"\u674e"}`)}, "李", nil); !found {
		t.Error("a search does not find what the page shows")
	}
}

func TestHeaderSyntaxes(t *testing.T) {
	want := []kgo.RecordHeader{{Key: "url", Value: []byte("http://x")}, {Key: "query", Value: []byte("a=b")},
		{Key: "ns:key", Value: []byte("a: b")}, {Key: "short", Value: []byte("x")}}
	if got, err := parseHeaders("url=http://x\nquery: a=b\nns:key: a: b\nshort:x", false); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
	for _, line := range []string{"url:http://x/?a=b", "auth:Basic YQ==", "ns:key=value"} {
		if got, err := parseHeaders(line, false); err == nil {
			t.Errorf("the ambiguous %s is read as %q", line, got)
		}
	}
	want = []kgo.RecordHeader{{Key: "a=b", Value: []byte("c")}}
	if got, err := parseHeaders(typedHeaders(want)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
}
