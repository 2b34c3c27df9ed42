package jsonline

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The error for a field of a wrong type names the field, and no type of Go.
func TestMistypedFields(t *testing.T) {
	for _, line := range []string{`{"keyBase64":3}`, `{"headerList":[{"name":3}]}`, `{"valueBase64":{}}`, `[]`, `3`} {
		err := parse([]byte(line), &kgo.Record{})
		if err == nil || strings.Contains(err.Error(), "Go ") || strings.Contains(err.Error(), "recordjson") {
			t.Errorf("%s: got the error %v", line, err)
		}
	}
}

func TestInvalidBase64InHeader(t *testing.T) {
	err := parse([]byte(`{"value":"x","headerList":[{"name":"a","valueBase64":"!!"}]}`), &kgo.Record{})
	if want := "headerList.0.valueBase64: want a string in Base64"; err == nil || err.Error() != want {
		t.Errorf("got the error %v, want %s", err, want)
	}
}
