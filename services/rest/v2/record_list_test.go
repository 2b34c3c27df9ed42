package v2

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/net/httpmemory"
)

// pieces notes the longest piece of an answer.
type pieces struct {
	bytes.Buffer
	longest int
}

func (p *pieces) Write(data []byte) (int, error) {
	p.longest = max(p.longest, len(data))
	return p.Buffer.Write(data)
}

func TestWriteRecords(t *testing.T) {
	for want, list := range map[string]recordList{
		"[]": {},
		`[{"topic":"t","key":null,"value":"AQI=","partition":1,"offset":2},` +
			`{"topic":"t","key":"","value":{"a":[1,"<b>"]},"partition":0,"offset":3}]`: {
			{Topic: "t", Value: []byte{1, 2}, Partition: 1, Offset: 2},
			{Topic: "t", Key: []byte{}, Value: json.RawMessage(`{"a":[1,"<b>"]}`), Offset: 3},
		},
	} {
		var got bytes.Buffer
		if err := list.write(&got); err != nil || got.String() != want+"\n" {
			t.Errorf("got %s, %v, want %s", got.String(), err, want)
		}
	}
	w := &pieces{}
	if err := (recordList{{Value: make([]byte, 3<<20)}}).write(w); err != nil || w.longest > 64<<10 || w.Len() < 4<<20 {
		t.Errorf("%d bytes are written in pieces of %d bytes, %v", w.Len(), w.longest, err)
	}
}

// TestMemoryForRecords gives a client the records for which there is memory.
func TestMemoryForRecords(t *testing.T) {
	r := &kgo.Record{Value: make([]byte, 30<<20)} // three of them fit into 112 MiB
	httpmemory.New(0).Serve(http.HandlerFunc(func(_ http.ResponseWriter, q *http.Request) {
		m := answerMemory{ctx: q.Context()}
		for i := range 4 {
			if err := m.reserve(r, binaryType); errors.Is(err, httpmemory.ErrBusy) != (i == 3) {
				t.Errorf("record %d: %v", i, err)
			}
		}
		if err := (&answerMemory{ctx: q.Context()}).reserve(r, avroType); !errors.Is(err, httpmemory.ErrTooLarge) {
			t.Errorf("a record that never fits: %v", err)
		}
	})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
}
