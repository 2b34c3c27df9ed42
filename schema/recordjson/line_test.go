package recordjson

import (
	"errors"
	"strings"
	"testing"
)

// The same record in each format.
func TestFormats(t *testing.T) {
	for name, text := range map[string]string{
		"weir consume --json": `{"topic":"t","partition":1,"offset":5,"time":"2026-01-31T11:00:00Z","key":"k",
			"value":null,"valueBase64":"AMg=","headers":{"a":"1"}}`,
		"a file for tests": `{"partition":1,"key":"k","value_base64":"AMg=","headers":{"a":"1"},
			"timestamp":"2026-01-31 12:00:00+0100"}`,
		"kcat -J": `{"topic":"t","partition":1,"offset":5,"tstype":"create","ts":1769857200000,"broker":1,
			"headers":["a","1"],"key":"k","payload":null,"value_base64":"AMg="}`,
		"headers as objects": `{"key":"k","valueBase64":"AMg=","headers":[{"key":"a","value":"1"}],"ts":1769857200000}`,
		"a download":         `{"key":"k","value":null,"valueBase64":"AMg=","headers":{"a":"1"},"ts":1769857200000,"decoded":1}`,
	} {
		r, err := Parse([]byte(text))
		if err != nil || r.Unknown != "" || string(r.Key.Bytes) != "k" || string(r.Value.Bytes) != "\x00\xc8" ||
			!r.HasTime || r.Timestamp != 1769857200000 ||
			len(r.Headers) != 1 || r.Headers[0].Key != "a" || string(r.Headers[0].Value) != "1" {
			t.Errorf("%s: got %+v, %v", name, r, err)
		}
	}
}

// A value in an unknown field must not become a tombstone.
func TestUnknownFields(t *testing.T) {
	for _, c := range []struct {
		text, unknown string
		err           error
	}{
		{`{"id":1,"item":"tea"}`, `unknown fields "id", "item"`, ErrNotRecord},
		{`{ }`, "", ErrNotRecord},
		{`null`, "", ErrNotRecord},
		{`{"key":"anna","vaule":"tea"}`, `unknown field "vaule"`, ErrNoValue},
		{`{"key":"anna","decoded":"tea"}`, `unknown field "decoded"`, ErrNoValue},
		{`{"key":"anna","value":"tea","note":1}`, `unknown field "note"`, nil},
		{`{"key":"anna","value":null,"note":1}`, `unknown field "note"`, nil},
		{`{"key":"anna"}`, "", nil},
		{`{"Value":"tea"}`, "", nil},
	} {
		if r, err := Parse([]byte(c.text)); !errors.Is(err, c.err) || r.Unknown != c.unknown {
			t.Errorf("%s: got %q, %v; want %q, %v", c.text, r.Unknown, err, c.unknown, c.err)
		}
	}
}

func TestHalfCharacters(t *testing.T) {
	for text, valid := range map[string]bool{
		`{"value":"\ud83d\ude00"}`: true, `{"value":"\\ud83d"}`: true, `{"value":"\ufffd"}`: true,
		`{"value":"\ud83d"}`: false, `{"key":"\ude00x"}`: false, `{"value":1,"headers":{"a":"\ud83d\u0041"}}`: false,
		`{"value":1,"headerList":[{"name":"a","value":"\ud83d"}]}`: false,
	} {
		if _, err := Parse([]byte(text)); valid != (err == nil) || !valid && !strings.Contains(err.Error(), "unpaired surrogate") {
			t.Errorf("%s: got the error %v", text, err)
		}
	}
}
