package state

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
)

// TestRemoveDeleted compares the removal of many versions at once with that of one after the other.
func TestRemoveDeleted(t *testing.T) {
	for _, owner := range []string{"", allContexts, ":.test:", ":.test:s1", "s2", ":.:s2", "other"} {
		got, want := fillRandomly(), fillRandomly()
		got.removeDeleted(owner)
		for _, name := range want.Subjects(WithDeleted) {
			for _, v := range OnlyDeleted.filter(want.subjects[name]) {
				if belongsTo(name, owner) {
					want.removeVersion(name, v.Number)
				}
			}
		}
		if !reflect.DeepEqual(got.index, want.index) {
			t.Errorf("the indexes differ after the removal for %q", owner)
		}
	}
}

// fillRandomly always returns the same state: two contexts whose subjects share schemas.
func fillRandomly() *State {
	random := rand.New(rand.NewPCG(1, 2))
	s := newWords()
	for number := range int32(200) {
		id := 1 + random.Int32N(40)
		s.addVersion(&Version{
			Subject: fmt.Sprint([]string{"s", ":.test:s"}[random.IntN(2)], random.IntN(20)),
			Number:  number + 1,
			ID:      id,
			Text:    fmt.Sprint("word", id),
			Deleted: random.IntN(4) > 0,
		})
	}
	return s
}
