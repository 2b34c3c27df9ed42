package controller

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"weak"

	"weir/internal/testkit/testseed"
)

func TestSortedMapAgainstMap(t *testing.T) {
	seed := testseed.Get(t)
	r := rand.New(rand.NewPCG(seed, 0))
	m := sortedMap[string, int]{compare: strings.Compare}
	model := map[string]int{}
	for round := range 300 {
		old, oldModel := m, maps.Clone(model)
		e := newMapEdit(m)
		for range r.IntN(200) {
			k := strconv.Itoa(r.IntN(3000))
			if round%3 == 0 { // remove entries in every third round
				if _, ok := model[k]; e.delete(k) != ok {
					t.Fatalf("delete of %s: found is %v", k, !ok)
				}
				delete(model, k)
				continue
			}
			v := r.Int()
			e.set(k, v)
			model[k] = v
		}
		m = e.result()
		checkMap(t, m, model)
		checkMap(t, old, oldModel)
	}
	k := "15"
	var got []string
	for key := range m.entriesFrom(k) {
		got = append(got, key)
	}
	want := slices.DeleteFunc(slices.Sorted(maps.Keys(model)), func(s string) bool { return s < k })
	if !slices.Equal(got, want) {
		t.Fatalf("from %s: %d keys, want %d", k, len(got), len(want))
	}
}

// A map does not keep the values of earlier maps in memory.
func TestSortedMapForgets(t *testing.T) {
	m := sortedMap[int, *[]byte]{compare: cmp.Compare[int]}
	e := newMapEdit(m)
	for k := range 3 * chunkMax {
		e.set(k, new([]byte))
	}
	m = e.result()
	old, _ := m.get(0)
	watched := weak.Make(old)
	old = nil
	for _, k := range []int{0, 2 * chunkMax} {
		e := newMapEdit(m)
		e.set(k, new([]byte))
		m = e.result()
	}
	runtime.GC()
	if watched.Value() != nil {
		t.Error("the map refers to a value that was replaced")
	}
	runtime.KeepAlive(m)
}

func checkMap(t *testing.T, m sortedMap[string, int], model map[string]int) {
	t.Helper()
	if m.size != len(model) {
		t.Fatalf("size %d, want %d", m.size, len(model))
	}
	var keys []string
	for k, v := range m.entries() {
		keys = append(keys, k)
		if got, ok := m.get(k); !ok || got != v || model[k] != v {
			t.Fatalf("key %s: value %d, found %v, want %d", k, got, ok, model[k])
		}
	}
	if !slices.Equal(keys, slices.Sorted(maps.Keys(model))) {
		t.Fatal("the keys differ from those of the model")
	}
	for i, c := range m.chunks {
		if m.firsts[i] != c.keys[0] || len(c.keys) > chunkMax {
			t.Fatalf("chunk %d has %d keys or a wrong first key", i, len(c.keys))
		}
	}
}
