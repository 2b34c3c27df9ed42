package jsonline

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/schema/recordjson"
)

func parse(line []byte, r *kgo.Record) error {
	_, err := new(Parser).ParseRecord(context.Background(), line, r)
	return err
}

// An edit of the simple form changes only the header that it names.
func TestEditedHeaders(t *testing.T) {
	const list = `"headerList":[{"name":"b","valueBase64":"AMg="},{"name":"a","value":"1"},{"name":"a","value":"2"},{` +
		`"name":"n","value":null}]`
	for line, want := range map[string][]kgo.RecordHeader{
		`{"headers":{"a":"2","b":"\u0000\ufffd","n":""},` + list +
			`}`: {{Key: "b", Value: []byte{0, 0xc8}}, {Key: "a", Value: []byte("1")}, {Key: "a", Value: []byte("2")},
			{Key: "n"}},
		`{` + list + `}`: {{Key: "b", Value: []byte{0, 0xc8}}, {Key: "a", Value: []byte("1")},
			{Key: "a", Value: []byte("2")}, {Key: "n"}},
		`{"headers":{"a":"3","b":"\u0000\ufffd","new":"x"},` + list +
			`}`: {{Key: "b", Value: []byte{0, 0xc8}}, {Key: "a", Value: []byte("1")}, {Key: "a", Value: []byte("3")},
			{Key: "new", Value: []byte("x")}},
		`{"headers":{},` + list + `}`:   nil,
		`{"headers":{"b":"2","a":"1"}}`: {{Key: "a", Value: []byte("1")}, {Key: "b", Value: []byte("2")}},
	} {
		var r kgo.Record
		if err := parse([]byte(line), &r); err != nil || !reflect.DeepEqual(r.Headers, want) {
			t.Errorf("%s becomes %+v, %v; want %+v", line, r.Headers, err, want)
		}
	}
}

// TestTimesAsJSON checks that a record keeps its time, even if the year has five digits.
// Fixtures can store such a time; kgo cannot, so Parser rejects it.
func TestTimesAsJSON(t *testing.T) {
	for _, ms := range []int64{-1, 0, 1_700_000_000_123, 1_700_000_000_123_000, 1 << 60, -1 << 60} {
		line, err := Append(nil, &kgo.Record{Value: []byte("v"), Timestamp: time.UnixMilli(ms)})
		if err != nil {
			t.Fatal(err)
		}
		if copied, err := recordjson.Parse(line); err != nil || copied.Timestamp != ms {
			t.Errorf("%s becomes %d, %v; want %d", line, copied.Timestamp, err, ms)
		}
	}
}

// A record keeps its headers when it is copied as JSON. Headers that are sorted texts look simple.
func TestHeadersAsJSON(t *testing.T) {
	for _, x := range []struct {
		headers []kgo.RecordHeader
		simple  bool
	}{
		{[]kgo.RecordHeader{{Key: "a", Value: []byte("1")}, {Key: "b", Value: []byte{}}}, true},
		{[]kgo.RecordHeader{{Key: "b", Value: []byte("1")}, {Key: "a", Value: []byte("2")}}, false},
		{[]kgo.RecordHeader{{Key: "a", Value: []byte("1")}, {Key: "a", Value: []byte("2")}}, false},
		{[]kgo.RecordHeader{{Key: "a", Value: []byte{0, 0xc8}}}, false},
		{[]kgo.RecordHeader{{Key: "a"}}, false},
	} {
		line, err := Append(nil, &kgo.Record{Value: []byte("v"), Headers: x.headers})
		if err != nil {
			t.Fatal(err)
		}
		var copied kgo.Record
		if err := parse(line, &copied); err != nil || !reflect.DeepEqual(copied.Headers, x.headers) {
			t.Errorf("%s becomes %+v, %v; want %+v", line, copied.Headers, err, x.headers)
		}
		edited := strings.Replace(string(line), `"headers":{`, `"headers":{"new":"x",`, 1)
		err = parse([]byte(edited), &copied)
		if err != nil || !slices.ContainsFunc(copied.Headers, func(h kgo.RecordHeader) bool { return h.Key == "new" }) {
			t.Errorf("%s becomes %+v, %v", edited, copied.Headers, err)
		}
		if simple := !strings.Contains(string(line), "headerList"); simple != x.simple {
			t.Errorf("%s is simple: %t, want %t", line, simple, x.simple)
		}
	}
}
