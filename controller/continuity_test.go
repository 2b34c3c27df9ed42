package controller

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testseed"
	"weir/protocol"
)

// reset resets the cluster to these topics. It omits the checks of commit, because a topic can return with
// fewer partitions.
func (w *world) reset(fixtures ...kmsg.CreateTopicsRequestTopic) {
	w.t.Helper()
	resp, records := w.c.Handle(w.input(&ResetRequest{Then: []kmsg.Request{&kmsg.CreateTopicsRequest{Topics: fixtures}}}))
	w.offset++
	next, _, err := Merge(w.m, records, w.offset, 1)
	if r := resp.(*ResetResponse); err != nil || r.Code != protocol.None {
		w.t.Fatalf("the reset failed: %+v, %v", r, err)
	}
	w.m = next
}

func (w *world) createOne(name string) {
	w.handle(&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic(name, 1, 1)}})
}

func (w *world) deleteOne(name string) {
	w.handle(&kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}})
}

func testBroker(t *testing.T) *world {
	w := soleBroker(t)
	w.c.cfg.Static = staticOf(t, "reset.enable=true")
	return w
}

// The model follows the invariants of continuity.go over random tests, each with a new controller.
func TestContinuity(t *testing.T) {
	for seed := range testseed.Range(t, 30) {
		w, r := testBroker(t), rand.New(rand.NewPCG(seed, 0))
		first, used, seen := map[string]protocol.UUID{}, map[string]bool{}, map[protocol.UUID]bool{}
		removed, resets := Partition{LeaderEpoch: -1, PartitionEpoch: -1}, 0
		remove := func(topic *Topic) {
			for _, p := range topic.Partitions {
				removed.LeaderEpoch, removed.PartitionEpoch = max(removed.LeaderEpoch, p.LeaderEpoch), max(removed.PartitionEpoch, p.PartitionEpoch)
			}
		}
		checkLastPartition := func(name string) {
			all := w.m.Topic(name).Partitions
			p := all[len(all)-1]
			if resets == 0 && p.LeaderEpoch+p.PartitionEpoch != 0 ||
				resets > 0 && (p.LeaderEpoch <= max(removed.LeaderEpoch, 0) || p.PartitionEpoch <= removed.PartitionEpoch) {
				t.Fatalf("after %d resets, %s has the new partition %+v, and a removed one had %+v", resets, name, p, removed)
			}
		}
		checkTopic := func(name string) {
			checkLastPartition(name)
			id := w.m.Topic(name).ID
			want, isKnown := first[name]
			if isKnown && !used[name] && id != want || (used[name] || !isKnown) && seen[id] {
				t.Fatalf("%s has id %s; its first was %s, and is used: %t", name, id, want, used[name])
			}
			if used[name], seen[id] = true, true; !isKnown {
				first[name] = id
			}
		}
		for range 100 {
			w.c = New(w.c.cfg)
			name := []string{"fixture", "a", "b"}[r.IntN(3)]
			switch old, step := w.m.Topic(name), r.IntN(6); {
			case step == 0:
				for old := range w.m.Topics() {
					remove(old)
				}
				w.reset(topic("fixture", 1, 1))
				resets++
				clear(used)
				checkTopic("fixture")
			case old == nil:
				w.createOne(name)
				checkTopic(name)
			case step <= 2:
				remove(old)
				w.deleteOne(name)
			case step == 3:
				w.handle(&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: int32(len(old.Partitions) + 1)}}})
				checkLastPartition(name)
			default: // an election
				w.commit([]Record{&PartitionChangeRecord{TopicID: old.ID, PartitionID: r.Int32N(int32(len(old.Partitions))), Leader: 1, LeaderRecoveryState: -1}})
			}
		}
	}
}

func TestOtherClustersStoreNothingForResets(t *testing.T) {
	w := soleBroker(t)
	w.createOne("a")
	w.deleteOne("a")
	for r := range w.m.Configs() {
		if r.Type == ResetConfig {
			t.Errorf("the metadata has %+v", r)
		}
	}
}

// The bucket can keep records after tiered storage is disabled, and after the topic is deleted.
func TestIDOfTieredStorageIsNotReused(t *testing.T) {
	enable := func(value string) []Record {
		return []Record{&ConfigRecord{TopicConfig, "a", "remote.storage.enable", &value}}
	}
	for name, end := range map[string]func(*world){
		"deleted":  func(w *world) { w.deleteOne("a") },
		"disabled": func(w *world) { w.commit(w.c.keepContinuity(w.m, enable("false"))) },
	} {
		w := testBroker(t)
		w.reset(topic("a", 1, 1))
		w.reset(topic("a", 1, 1))
		tiered := w.m.Topic("a").ID
		w.commit(enable("true"))
		end(w)
		w.reset(topic("a", 1, 1))
		next := w.m.Topic("a").ID
		if w.reset(topic("a", 1, 1)); next == tiered || w.m.Topic("a").ID != next {
			t.Errorf("%s: the ids are %s, %s and %s", name, tiered, next, w.m.Topic("a").ID)
		}
	}
}

func TestRemovedNamesAreBounded(t *testing.T) {
	w := testBroker(t)
	w.reset(topic("fixture", 1, 1))
	id := w.m.Topic("fixture").ID
	for test := range 12 {
		q := &kmsg.CreateTopicsRequest{}
		for i := range maxRemovedTopics / 10 {
			q.Topics = append(q.Topics, topic(fmt.Sprint("t", test, "-", i), 1, 1))
		}
		w.handle(q)
		w.deleteOne("fixture")
		w.reset(topic("fixture", 1, 1))
	}
	if n := len(w.m.removedNames()); n > maxRemovedTopics || w.m.Topic("fixture").ID != id {
		t.Errorf("%d names are stored, and the fixture's id has changed from %s to %s", n, id, w.m.Topic("fixture").ID)
	}
}

func TestResetHidesEarlierLosses(t *testing.T) {
	w := continuingCluster(t)
	for range 2 {
		w.stopAll()
		w.recreate([]int32{0, 1, 2}, [3]int64{gone, gone, gone})
		before := slices.Collect(w.m.Emptied())
		w.reset(assigned("t", []int32{0, 1, 2}))
		if after := slices.Collect(w.m.Emptied()); len(before) != 1 || len(after) != 0 {
			t.Fatalf("the losses are %v before the reset, and %v after it", before, after)
		}
	}
}

func TestAddedPartitionsKeepTheirLeaders(t *testing.T) {
	w := three(t)
	leaders := func() (all []int32) {
		for _, p := range w.m.Topic("a").Partitions {
			all = append(all, p.Leader)
		}
		return all
	}
	w.reset(topic("a", 8, 1))
	want := leaders()
	w.reset(topic("a", 1, 1))
	w.reset(topic("a", 1, 1))
	w.handle(&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "a", Count: 8}}})
	if got := leaders(); !slices.Equal(got, want) {
		t.Errorf("the leaders are %v, and were %v", got, want)
	}
}
