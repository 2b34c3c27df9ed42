package object

import (
	"math/rand/v2"
	"slices"
	"testing"

	"weir/broker/internal/replication/partition"
	"weir/internal/testkit/testseed"
)

func object(start, end int64, epoch, leader int32) Object {
	return Object{Name: Name{Start: start, End: end, Epoch: epoch, Leader: leader, NewestMs: end}, Size: 1}
}

func TestNewest(t *testing.T) {
	epochs := []partition.EpochStart{{Epoch: 1, Start: 100}, {Epoch: 3, Start: 150}}
	for _, x := range []struct {
		name string
		all  []Object
		log  Log
		end  int64
	}{
		{"nothing", nil, Log{0, 10, nil}, -1},
		{"inside the log", []Object{object(0, 100, 0, 0), object(100, 160, 3, 3)}, Log{100, 200, epochs}, 160},
		{"other records", []Object{object(0, 100, 0, 0), object(100, 160, 2, 2)}, Log{100, 200, epochs}, 100},
		{"beyond the log", []Object{object(0, 300, 3, 3)}, Log{100, 200, epochs}, -1},
		{"before the log", []Object{object(0, 50, 1, 1)}, Log{100, 200, epochs}, 50},
		{"before the log, of a later leader", []Object{object(0, 50, 2, 1)}, Log{100, 200, epochs}, -1},
	} {
		o, ok := Newest(x.all, x.log)
		if ok != (x.end >= 0) || ok && o.End != x.end {
			t.Errorf("%s: %v, %v", x.name, o, ok)
		}
	}
}

// Leaders that do not know of each other upload the same records, and delete what is spare by
// different lists. Every record must stay.
func TestSpareIsSafe(t *testing.T) {
	epochs := []partition.EpochStart{{Epoch: 0, Start: 0}}
	for seed := range testseed.Range(t, 300) {
		random := rand.New(rand.NewPCG(seed, 1))
		var all []Object
		for leader := range int32(3) {
			at := int64(random.IntN(5))
			for at < 60 {
				end := min(at+1+int64(random.IntN(12)), 60)
				all = append(all, object(at, end, 0, leader))
				at = end
			}
		}
		var lists [3][]Object
		for i := range lists {
			for _, o := range all {
				if o.Leader == int32(i) || random.IntN(3) > 0 {
					lists[i] = append(lists[i], o)
				}
			}
		}
		left := slices.Clone(all)
		for _, list := range lists {
			kept, spare, foreign := Select(list, epochs, 60)
			if len(kept)+len(spare) != len(list) || len(foreign) > 0 {
				t.Fatalf("%d objects became %d, %d and %d", len(list), len(kept), len(spare), len(foreign))
			}
			for offset := range int64(60) {
				has := func(l []Object) bool {
					return slices.ContainsFunc(l, func(o Object) bool { return o.Start <= offset && offset < o.End })
				}
				i := Find(kept, offset)
				found := i < len(kept) && kept[i].Start <= offset
				if has(list) != found {
					t.Fatalf("seed %d: offset %d was found: %v", seed, offset, found)
				}
			}
			left = slices.DeleteFunc(left, func(o Object) bool { return slices.Contains(spare, o) })
		}
		for offset := int64(5); offset < 60; offset++ {
			if !slices.ContainsFunc(left, func(o Object) bool { return o.Start <= offset && offset < o.End }) {
				t.Fatalf("seed %d: offset %d is lost", seed, offset)
			}
		}
	}
}

func TestForeign(t *testing.T) {
	epochs := []partition.EpochStart{{Epoch: 0, Start: 0}, {Epoch: 2, Start: 50}}
	kept, spare, foreign := Select([]Object{
		object(0, 40, 0, 0), object(40, 60, 1, 1), object(40, 70, 2, 2), object(70, 90, 2, 2),
	}, epochs, 70)
	if len(kept) != 2 || len(spare) != 0 || len(foreign) != 2 {
		t.Errorf("kept %v, spare %v, foreign %v", kept, spare, foreign)
	}
}
