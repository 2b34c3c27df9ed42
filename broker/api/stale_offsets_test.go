package api

import "testing"

// A client that goes on at its old offset is told once, and its commits are stale until it asks for
// offsets. A client that fetches elsewhere has found its new place.
func TestStaleOffsets(t *testing.T) {
	var x staleOffsets
	if x.beginsAtStale("t", 0, 5) || x.contains("t", 0, 5) {
		t.Error("an offset is stale without a reset")
	}
	x.add("t", 0, 5, -1)
	if x.beginsAtStale("t", 1, 5) || !x.beginsAtStale("t", 0, 5) || x.beginsAtStale("t", 0, 5) {
		t.Error("want one refusal, and only of the partition that was lost")
	}
	if !x.contains("t", 0, 3) || x.contains("t", 0, 6) || x.contains("t", 0, 0) {
		t.Error("stale are the offsets from 1 to the last of the old log")
	}
	x.forget("t", 0)
	if x.contains("t", 0, 3) || x.hasOffsets.Load() {
		t.Error("the offset is stale after the client has asked for offsets")
	}
	x.add("t", 0, 5, -1)
	if x.beginsAtStale("t", 0, 0) || x.beginsAtStale("t", 0, 5) || x.hasOffsets.Load() {
		t.Error("the client began at 0, and is refused when it reaches its old offset")
	}
}
