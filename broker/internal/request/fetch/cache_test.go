package fetch

import (
	"testing"

	"weir/internal/sys/budget"
	"weir/protocol"
)

func TestSessionsWithinMemory(t *testing.T) {
	pool, last := budget.NewPool("sessions", 100_000, "the test"), int32(0)
	c := NewCacheWithin(pool, 1000, func() int32 { last++; return last })
	send := func(r Request, n int) (int32, protocol.Code) {
		for i := range n {
			r.Want = append(r.Want, Partition{Name: "t", Index: int32(i)})
		}
		var f Fetch
		if code := c.Begin(&f, &r, 0); code != protocol.None {
			return 0, code
		}
		return f.End(make([]Response, len(f.Parts)), make([]bool, len(f.Parts)), 0)
	}
	for i, fits := range []bool{true, true, false} {
		if id, code := send(Request{}, 100); (id != 0) != fits || code != protocol.None {
			t.Fatalf("consumer %d got session %d and %v", i, id, code)
		}
	}
	if id, _ := send(Request{Follower: true}, 200); id == 0 || c.Len() != 1 {
		t.Fatalf("the follower got session %d, of %d", id, c.Len())
	}
	id, _ := send(Request{}, 1)
	if _, code := send(Request{SessionID: id, Epoch: 1}, 100); id == 0 || code != protocol.FetchSessionIDNotFound {
		t.Errorf("session %d outgrew the pool with %v", id, code)
	}
	if c.Close(); pool.Used() != 0 {
		t.Errorf("%d bytes are still reserved", pool.Used())
	}
}
