package fetch

import "testing"

// Without a leader epoch, the records of a truncated log may be new, so skipping them is an omission.
func TestRewindWithoutEpoch(t *testing.T) {
	for b, isExact := range map[Bounds]bool{{Start: 2, End: 2}: true, {Start: 0, End: 2}: false} {
		if next, m := new(Reader).rewind(t.Context(), 0, 5, -1, b); next != b.End || m.isExact != isExact {
			t.Errorf("%+v: got offset %d, %+v", b, next, m)
		}
	}
}
