package controller

import "testing"

func TestOnlyBrokersStoreCaughtUp(t *testing.T) {
	w := securedBroker(t)
	want := CaughtUp{AtMs: 7, RetentionMs: 1000}
	q := CaughtUpRequest(map[string]CaughtUp{termKey: want})
	w.handle(&ClientRequest{Request: q})
	if got := w.m.CaughtUp(termKey); got != (CaughtUp{}) {
		t.Errorf("a client has stored %+v", got)
	}
	w.handle(q)
	if got := w.m.CaughtUp(termKey); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
