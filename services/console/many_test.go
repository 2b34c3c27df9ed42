package console

import (
	"fmt"
	"testing"
	"time"

	"weir/internal/testkit/testheap"
)

// createMany creates 10,000 topics.
func (s *setup) createMany() {
	s.Helper()
	for i := range 10 {
		var names []string
		for j := range 1000 {
			names = append(names, fmt.Sprintf("topic-%d-%03d", i, j))
		}
		if _, err := s.admin.CreateTopics(s.Context(), 1, 1, nil, names...); err != nil {
			s.Fatal(err)
		}
	}
}

// With 10,000 topics, the list finds and sorts all of them, and their memory is free again when
// nobody looks.
func TestManyTopics(t *testing.T) {
	if testing.Short() {
		t.Skip("10,000 topics")
	}
	s := start(t)
	s.createMany()
	s.contains(s.get("/?search=topic-9-999", 200), "Topics 10 000", "topic-9-999")
	s.contains(s.get("/brokers", 200), "10 000")
	s.contains(s.get("/brokers/1/partitions", 200), "10 000 replicas", "1 to 100 of 10 000")
	s.contains(s.get("/move?topic=topic-5-000&partition=0", 200), "already has this assignment", "1 10 000 10 000")
	s.pages.freeMemory()
	before := testheap.Live()
	s.contains(s.get("/?sort=-name", 200), "topic-9-999", "topic-9-998", "1 to 100 of 10 000")
	s.contains(s.get("/brokers", 200), "10 000")
	used := testheap.Live() - before
	s.pages.freeMemory()
	more := testheap.Live() - before
	for i := 0; i < 20 && more > 1<<20; i++ { // a closed client can stay reachable for a moment
		<-time.After(50 * time.Millisecond)
		more = testheap.Live() - before
	}
	if more > 1<<20 || used < 1<<20 {
		t.Errorf("the console uses %d bytes, and %d when nobody looks", used, more)
	}
}

// A console goes on after it has freed its memory, but not while a page gets new records.
func TestFreeMemory(t *testing.T) {
	s := start(t)
	s.create("a", 1)
	first, release := s.enter()
	s.get("/topics/a", 200)
	s.pages.freeMemory()
	second, releaseSecond := s.enter()
	if second.clients != first.clients {
		t.Error("the connection of an open page was closed")
	}
	release()
	releaseSecond()
	s.pages.freeMemory()
	if third, _ := s.enter(); third.clients == first.clients {
		t.Error("the connection is still the old one")
	}
	s.contains(s.get("/", 200), "a")
}

// The topics before the last state are not kept: with many topics, a minute would take much memory.
func TestHistory(t *testing.T) {
	s := start(t)
	s.create("a", 1)
	k, _ := s.enter()
	for range 3 {
		if _, _, err := k.state.overviews(t.Context(), time.Now()); err != nil {
			t.Fatal(err)
		}
		for _, o := range k.state.history {
			o.At = o.At.Add(-2 * time.Second)
		}
	}
	if n := len(k.state.history); n != 3 || k.state.history[0].Topics != nil || len(k.state.history[1].Topics) != 1 || len(k.state.history[2].Topics) != 1 {
		t.Errorf("the history has %d states: %+v", n, k.state.history)
	}
}
