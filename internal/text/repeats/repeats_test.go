package repeats

import (
	"strconv"
	"testing"
	"time"
)

func TestFilter(t *testing.T) {
	var f Filter
	for _, step := range []struct {
		second int64
		key    string
		want   bool
	}{{0, "a", true}, {0, "b", true}, {59, "a", false}, {60, "a", true}, {61, "a", false}} {
		if got := f.IsNew(time.Unix(step.second, 0), time.Minute, step.key); got != step.want {
			t.Errorf("%+v: got %v", step, got)
		}
	}
	for i := range 3 * maxKeys {
		f.IsNew(time.Time{}, time.Minute, strconv.Itoa(i))
	}
	if len(f.last) > maxKeys+1 {
		t.Errorf("%d keys are stored", len(f.last))
	}
}
