package fetch

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/protocol"
)

type sleeper struct{}

func (sleeper) Wake() {}

func wantNoError(t *testing.T, code protocol.Code) {
	t.Helper()
	if code != protocol.None {
		t.Fatal(code)
	}
}

func TestIdleSessionsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const idle, used, waiting = 1, 2, 3
		last := int32(0)
		c := NewCache(10, func() int32 { last++; return last })
		defer c.Close()
		var f Fetch
		for range 3 {
			wantNoError(t, c.Begin(&f, &Request{Want: []Partition{{Name: "t"}}}, 0))
			_, code := f.End(make([]Response, 1), make([]bool, 1), 0)
			wantNoError(t, code)
		}
		wantNoError(t, c.Begin(&f, &Request{SessionID: waiting, Epoch: 1}, 0))
		f.Await(sleeper{}, false)
		time.Sleep(330 * time.Second) // virtual; just before the expiry
		if wantNoError(t, c.Begin(new(Fetch), &Request{SessionID: used, Epoch: 1}, 0)); c.Len() != 3 {
			t.Fatalf("only %d sessions are left", c.Len())
		}
		time.Sleep(time.Minute) // virtual; just after it
		if c.Len() != 2 || c.sessions[idle] != nil {
			t.Fatalf("left are %v", c.sessions)
		}
	})
}

func TestFollowerGetsWatermarkAgainInNewEpoch(t *testing.T) {
	c := NewCache(1, func() int32 { return 1 })
	defer c.Close()
	for i, want := range []bool{true, false, true} {
		var f Fetch
		wantNoError(t, c.Begin(&f, &Request{SessionID: 1, Epoch: int32(i), Follower: true, Want: []Partition{{LeaderEpoch: int32(i / 2)}}}, 0))
		send := []bool{false}
		_, code := f.End([]Response{{HighWatermark: 5}}, send, 0)
		if wantNoError(t, code); send[0] != want {
			t.Errorf("response %d has the partition: %v", i, send[0])
		}
	}
}
