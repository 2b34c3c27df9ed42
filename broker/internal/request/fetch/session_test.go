package fetch

import (
	"testing"

	"weir/protocol"
)

// ids returns a function that returns the session ids 1, 2, 3 and so on.
func ids() func() int32 {
	n := int32(0)
	return func() int32 { n++; return n }
}

func want(topic string, parts ...int32) []Partition {
	var out []Partition
	for _, p := range parts {
		out = append(out, Partition{Name: topic, Index: p, MaxBytes: 1 << 20})
	}
	return out
}

// begin starts a request and fails the test if the error code is not the expected one.
func begin(t *testing.T, c *Cache, r Request, code protocol.Code) *Fetch {
	t.Helper()
	f := &Fetch{}
	if got := c.Begin(f, &r, 0); got != code {
		t.Fatalf("Begin(%+v) = %v, want %v", r, got, code)
	}
	return f
}

// end ends a request with the result of told for each partition. It returns the session id and the
// partitions that were sent.
func end(t *testing.T, f *Fetch, told func(p Partition) Response) (id int32, sent []int32) {
	t.Helper()
	all := make([]Response, len(f.Parts))
	for i := range f.Parts {
		all[i] = told(f.Parts[i])
	}
	send := make([]bool, len(f.Parts))
	id, code := f.End(all, send, 0)
	if code != protocol.None {
		t.Fatalf("End: %v", code)
	}
	for i, s := range send {
		if s {
			sent = append(sent, f.Parts[i].Index)
		}
	}
	return id, sent
}

func idle(Partition) Response { return Response{HighWatermark: 5, LogStart: 0} }

func equal(a, b []int32) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if a[i] != b[i] {
			return false
		}
	}
	return true
}

func TestIncrementalSendsOnlyChanges(t *testing.T) {
	c := NewCache(10, ids())
	f := begin(t, c, Request{Want: want("a", 0, 1, 2)}, protocol.None)
	id, sent := end(t, f, idle)
	if id != 1 || !equal(sent, []int32{0, 1, 2}) {
		t.Fatalf("full request: got session %d and partitions %v", id, sent)
	}
	f = begin(t, c, Request{SessionID: id, Epoch: 1}, protocol.None)
	if _, sent = end(t, f, idle); sent != nil {
		t.Fatalf("nothing has changed, but partitions %v were sent", sent)
	}
	f = begin(t, c, Request{SessionID: id, Epoch: 2}, protocol.None)
	_, sent = end(t, f, func(p Partition) Response {
		if p.Index == 0 {
			return Response{HighWatermark: 6, Records: true}
		}
		return idle(p)
	})
	if !equal(sent, []int32{0}) {
		t.Fatalf("only partition 0 has records, but partitions %v were sent", sent)
	}
	// A partition that returned records is read last by the next request.
	f = begin(t, c, Request{SessionID: id, Epoch: 3}, protocol.None)
	if f.Parts[0].Index != 1 || f.Parts[2].Index != 0 {
		t.Fatalf("wrong order of partitions: %v", f.Parts)
	}
}

func TestSuccessAfterErrorIsSent(t *testing.T) {
	c := NewCache(10, ids())
	id, _ := end(t, begin(t, c, Request{Want: want("a", 0)}, protocol.None), idle)
	fail := func(Partition) Response { return Response{HighWatermark: -1, LogStart: -1, Failed: true} }
	for epoch := int32(1); epoch < 3; epoch++ {
		if _, sent := end(t, begin(t, c, Request{SessionID: id, Epoch: epoch}, protocol.None), fail); len(sent) != 1 {
			t.Fatal("an error was not sent")
		}
	}
	if _, sent := end(t, begin(t, c, Request{SessionID: id, Epoch: 3}, protocol.None), idle); len(sent) != 1 {
		t.Fatal("the first successful response after an error was not sent")
	}
}

func TestSessionErrors(t *testing.T) {
	c := NewCache(10, ids())
	begin(t, c, Request{SessionID: 7, Epoch: 1}, protocol.FetchSessionIDNotFound)
	id, _ := end(t, begin(t, c, Request{Want: want("a", 0)}, protocol.None), idle)
	begin(t, c, Request{SessionID: id, Epoch: 2}, protocol.InvalidFetchSessionEpoch)
	begin(t, c, Request{SessionID: id, Epoch: 1, ByID: true}, protocol.FetchSessionTopicIDError)
	// The final epoch closes the session.
	begin(t, c, Request{SessionID: id, Epoch: finalEpoch, Want: want("a", 0)}, protocol.None)
	begin(t, c, Request{SessionID: id, Epoch: 1}, protocol.FetchSessionIDNotFound)
	// A request without a session does not create one.
	if id, _ := end(t, begin(t, c, Request{Epoch: finalEpoch, Want: want("a", 0)}, protocol.None), idle); id != 0 || c.Len() != 0 {
		t.Fatalf("got session %d, and the cache has %d sessions", id, c.Len())
	}
}

func TestForgetAndEmpty(t *testing.T) {
	c := NewCache(10, ids())
	id, _ := end(t, begin(t, c, Request{Want: want("a", 0, 1)}, protocol.None), idle)
	f := begin(t, c, Request{SessionID: id, Epoch: 1, Want: want("b", 4), Forget: want("a", 0)}, protocol.None)
	if len(f.Parts) != 2 || f.Parts[0].Index != 1 || f.Parts[1].Name != "b" {
		t.Fatalf("wrong partitions: %v", f.Parts)
	}
	end(t, f, idle)
	f = begin(t, c, Request{SessionID: id, Epoch: 2, Forget: append(want("a", 1), want("b", 4)...)}, protocol.None)
	if got, _ := end(t, f, idle); got != 0 || c.Len() != 0 {
		t.Fatal("an empty session was kept")
	}
}

func TestOvertakenRequest(t *testing.T) {
	c := NewCache(10, ids())
	id, _ := end(t, begin(t, c, Request{Want: want("a", 0)}, protocol.None), idle)
	slow := begin(t, c, Request{SessionID: id, Epoch: 1}, protocol.None)
	end(t, begin(t, c, Request{SessionID: id, Epoch: 2}, protocol.None), idle)
	if _, code := slow.End(make([]Response, 1), make([]bool, 1), 0); code != protocol.InvalidFetchSessionEpoch {
		t.Fatalf("an overtaken request returned %v", code)
	}
}

func TestEpochWraps(t *testing.T) {
	if nextEpoch(1<<31-1) != 1 || nextEpoch(0) != 1 || nextEpoch(-1) != -1 {
		t.Fatal("nextEpoch does not wrap like Kafka's")
	}
}

func TestEviction(t *testing.T) {
	c := NewCache(1, ids())
	make1 := func(r Request, nowMs int64) int32 {
		f := &Fetch{}
		c.Begin(f, &r, nowMs)
		id, _ := f.End(make([]Response, len(f.Parts)), make([]bool, len(f.Parts)), nowMs)
		return id
	}
	first := make1(Request{Want: want("a", 0)}, 0)
	if make1(Request{Want: want("a", 0, 1)}, 1000) != 0 {
		t.Fatal("a new session was evicted for a consumer")
	}
	begin(t, c, Request{SessionID: first, Epoch: 1}, protocol.None)
	c.sessions[first].usedMs = 500 + evictMs
	if make1(Request{Want: want("a", 0)}, 1000+evictMs) != 0 {
		t.Fatal("a session in use was evicted for an equal one")
	}
	if make1(Request{Follower: true, Want: want("a", 0)}, 1000) == 0 {
		t.Fatal("a consumer's session was not evicted for a follower")
	}
	begin(t, c, Request{SessionID: first, Epoch: 1}, protocol.FetchSessionIDNotFound)
	if make1(Request{Want: want("a", 0)}, 1000+evictMs) != 0 {
		t.Fatal("a follower's session in use was evicted for a consumer")
	}
	if make1(Request{Want: want("a", 0)}, 1001+evictMs) == 0 {
		t.Fatal("an unused session was not evicted")
	}
}

// A partition that is named twice counts once, as in Kafka. Small and large requests use different
// code for this.
func TestPartitionTwice(t *testing.T) {
	for _, n := range []int32{2, 100} {
		var wanted []Partition
		for p := range n {
			wanted = append(wanted, want("a", p)...)
		}
		again := want("a", 0)[0]
		again.Offset = 7
		f := begin(t, NewCache(1, ids()), Request{Want: append(wanted, again, want("b", 0)[0])}, protocol.None)
		if len(f.Parts) != int(n)+1 || f.Parts[0].Offset != 7 || f.Parts[n].Name != "b" {
			t.Errorf("request with %d partitions: got %d, the first is %+v", n, len(f.Parts), f.Parts[0])
		}
	}
}

func TestSessionOfNothing(t *testing.T) {
	c := NewCache(1, ids())
	if id, _ := end(t, begin(t, c, Request{}, protocol.None), idle); id == 0 {
		t.Error("a full request without partitions did not create a session")
	}
}

// A postponed request does not change its session, so the next response contains all changes. A
// postponed full request creates no session.
func TestPostponed(t *testing.T) {
	c := NewCache(10, ids())
	f := begin(t, c, Request{Epoch: 0, Want: want("a", 0, 1)}, protocol.None)
	if id, code := f.Postpone(); id != 0 || code != protocol.None {
		t.Fatalf("full request: got session %d, %v", id, code)
	}
	id, _ := end(t, begin(t, c, Request{Epoch: 0, Want: want("a", 0, 1)}, protocol.None), idle)
	news := func(p Partition) Response { return Response{HighWatermark: 6 + int64(p.Index), Records: true} }
	f = begin(t, c, Request{SessionID: id, Epoch: 1}, protocol.None)
	if got, code := f.Postpone(); got != id || code != protocol.None {
		t.Fatalf("got session %d, want %d; %v", got, id, code)
	}
	f = begin(t, c, Request{SessionID: id, Epoch: 2}, protocol.None)
	if _, sent := end(t, f, news); !equal(sent, []int32{0, 1}) {
		t.Fatalf("partitions %v were sent, want 0 and 1", sent)
	}
	if _, code := f.Postpone(); code != protocol.None {
		t.Fatal(code)
	}
	begin(t, c, Request{SessionID: id, Epoch: 3}, protocol.None)
	if _, code := f.Postpone(); code != protocol.InvalidFetchSessionEpoch {
		t.Fatalf("an overtaken request returned %v", code)
	}
}
