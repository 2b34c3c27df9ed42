package lineage

import (
	"encoding/json"
	"testing"
)

// Released nodes use other names for three fields.
func TestWireNames(t *testing.T) {
	var q question
	if err := json.Unmarshal([]byte(`{"Standing":true,"Recall":{"Node":3}}`), &q); err != nil || !q.WantsStatus || q.Join == nil {
		t.Errorf("got the question %+v, %v", q, err)
	}
	var r response
	if err := json.Unmarshal([]byte(`{"Standing":{"State":"member"}}`), &r); err != nil || r.Status.State != Member {
		t.Errorf("got the response %+v, %v", r, err)
	}
}
