package console

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/where"
	"weir/internal/testkit/testenv"
)

// A search passes millions of records that it does not show.
func TestSearchAllocatesNothingForOtherRecords(t *testing.T) {
	if testenv.RaceEnabled {
		t.Skip("with the race detector, a pool drops buffers")
	}
	r := &kgo.Record{Key: []byte("Key"), Headers: []kgo.RecordHeader{{Key: "From", Value: []byte("Shop")}},
		Value: []byte(`{"order":7,"total":120.5,"customer":{"city":"Köln"},"items":[{"sku":"A-1"},{"sku":"B-7"}]}`)}
	for _, q := range []query{{Key: "other"}, {Key: `{"id": 17}`}, {Text: "Paris"}, {Where: "total > 999 or customer.city ~ Paris or items.sku = C"}} {
		var err error
		if q.conditions, err = where.Parse(q.Where); err != nil {
			t.Fatal(err)
		}
		matches := q.filter(t.Context(), &decoder{})
		allocations := testing.AllocsPerRun(100, func() {
			if matches(r) {
				t.Error("the record matches")
			}
		})
		if allocations > 0 {
			t.Errorf("%s%s%s: %v allocations for a record", q.Key, q.Text, q.Where, allocations)
		}
	}
}
