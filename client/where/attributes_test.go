package where

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/testkit/testenv"
	"weir/schema/records"
	"weir/schema/serializer"
)

func TestAttributesAndLeadingDots(t *testing.T) {
	now := time.Date(2026, 5, 1, 15, 0, 0, 0, time.FixedZone("", 2*3600))
	const fields = `{"total":5,"@key":1,"items":[{"a b":2}]}`
	for value, conditions := range map[string]map[string]bool{
		fields: {".total = 5": true, ".total = 6": false, ".value.total = 5": true, ".@key = 1": true, `.items[0]["a b"] = 2`: true,
			"@offset = 1200": true, "@offset > 1200": false, "@offset != 1200": false, "@partition = 3": true, "@partition < 3": false,
			"@timestamp > 1h": true, "@timestamp > 10m": false, "@timestamp = 14:30": true, "@timestamp = 1777638600000": true,
			"@timestamp = 2026-05-01T14:30": true, "@timestamp = 2026-05-01T12:30:00Z": true, "@timestamp < 2026-05-01T14:00": false,
			"@timestamp >= 2026-05-01": true, "$.@offset = 1200": false},
		"text":                                  {"@offset = 1200 and @timestamp > 1h": true},
		"\x00\x00\x00\x00\x09 schema":           {"@partition = 3": true},
		`{"@timestamp":"2020-01-01T00:00:00Z"}`: {"@timestamp > 1h": false, "@timestamp < 2021-01-01": true, "@offset = 1200": true},
	} {
		for text, want := range conditions {
			f := mustParse(t, text)
			f.SetNow(now)
			r, err := f.Decode(t.Context(), records.Codec{},
				&kgo.Record{Value: []byte(value), Offset: 1200, Partition: 3, Timestamp: now.Add(-30 * time.Minute)})
			if got := f.Match(r); got != want || err != nil || f.Omissions() != "" || want && f.Hints() != nil {
				t.Errorf("%s on %q: got %v, %v, %q, %q", text, value, got, err, f.Omissions(), f.Hints())
			}
		}
	}
	f, r := mustParse(t, "@offset > 5 and @timestamp > 1h"), Record{Value: []byte(fields), Offset: 1200, Timestamp: now}
	if n := testing.AllocsPerRun(100, func() { f.Match(r) }); n > 0 && !testenv.RaceEnabled { // its pools drop buffers
		t.Errorf("Match allocates %v times", n)
	}
}

func TestSerializerAppliesToStoredBytes(t *testing.T) {
	long := []byte{0, 0, 0, 0, 1, 4, 'a', 'b'}
	for _, decoded := range []string{`"ab"`, `{"name":"ab"}`, `12345678`} {
		r := Record{Key: []byte(decoded), Value: []byte(decoded), stored: [2][]byte{long, long}}
		if !mustParse(t, "@key.long = 17064290 and @value.long = 17064290").Match(r) || mustParse(t, "@key.long != 17064290").Match(r) {
			t.Errorf("%s hides the long", decoded)
		}
	}
	f := mustParse(t, "@key.long = 17064290")
	r, err := f.Decode(t.Context(), records.Codec{Formats: [2]serializer.Format{serializer.Long, serializer.Long}}, &kgo.Record{Key: long})
	if err != nil || !f.Match(r) {
		t.Errorf("no match with a format: %v", err)
	}
}

func TestDoubleAsLongIsCalledAGuess(t *testing.T) {
	for format, want := range map[serializer.Format]bool{serializer.Double: true, serializer.Long: false} {
		value, _ := format.Encode("125")
		f := mustParse(t, "@value > 100")
		f.Match(Record{Value: value})
		if got := strings.Contains(strings.Join(f.Hints(), ""), "guess"); got != want {
			t.Errorf("%s: got the hints %q", format, f.Hints())
		}
	}
}
