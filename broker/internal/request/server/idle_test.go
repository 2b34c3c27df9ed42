package server

import (
	"encoding/binary"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"weir/broker/internal/request/api"
	"weir/controller"
)

// setBack returns a time as time.Now does after the system clock was set back: its wall clock
// differs, and its monotonic clock does not. Package time has no function for that.
func setBack(t time.Time, by time.Duration) time.Time {
	*(*uint64)(unsafe.Pointer(&t)) -= uint64(by/time.Second) << 30
	return t
}

func TestSetBack(t *testing.T) {
	now := time.Now()
	if back := setBack(now, time.Hour); now.UnixMilli()-back.UnixMilli() != time.Hour.Milliseconds() || now.Sub(back) != 0 {
		t.Errorf("an hour before %v is %v, and %v have passed", now, back, now.Sub(back))
	}
}

// reaps makes a server close connections that are idle for a minute.
func (s *served) reaps() {
	s.maxIdle = time.Minute
	s.wg.Add(1)
	go s.closeIdle()
}

// A request and a response may take longer than connections.max.idle.ms, as long as bytes pass.
func TestSlowIsNotIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, nc := servePipe(t, map[int16]api.Handler{36: swallow})
		s.reaps()
		request := authenticate(3000, 20*pieceBytes, 1)
		for len(request) > 0 {
			n, err := nc.Write(request[:min(100, len(request))])
			if err != nil {
				t.Fatalf("%d bytes before the end of the request: %v", len(request), err)
			}
			request = request[n:]
			time.Sleep(10 * time.Second)
		}
		var size [4]byte
		if _, err := io.ReadFull(nc, size[:]); err != nil {
			t.Fatal(err)
		}
		for left := int64(binary.BigEndian.Uint32(size[:])); left > 0; {
			time.Sleep(10 * time.Second)
			n, err := io.CopyN(io.Discard, nc, min(pieceBytes, left))
			if err != nil {
				t.Fatalf("%d bytes before the end of the response: %v", left, err)
			}
			left -= n
		}
		time.Sleep(59 * time.Second)
		if ended(nc) {
			t.Error("the connection was closed within a minute")
		}
		time.Sleep(20 * time.Second)
		if !ended(nc) {
			t.Error("an idle connection was not closed")
		}
	})
}

// A connection is neither idle nor muted for longer because the system clock is set.
func TestClockIsSet(t *testing.T) {
	first := time.Now() // the time within synctest.Test has no monotonic clock
	synctest.Test(t, func(t *testing.T) {
		var back atomic.Int64
		began := time.Now()
		s, nc := servePipe(t, map[int16]api.Handler{0: ackProduce}, func(s *Server) {
			s.now = func() time.Time { return setBack(first.Add(time.Since(began)), time.Duration(back.Load())) }
		})
		s.reaps()
		s.clientQuotas.setLimits(limited(t, controller.ProducerByteRate, map[string]float64{"*": 100}))
		request := produce(1976)
		wait := askProduce(t, nc, request)
		if wait <= 0 {
			t.Fatal("the client is not throttled")
		}
		back.Store(int64(time.Hour))
		if askProduce(t, nc, request); time.Since(began) != wait {
			t.Errorf("the clock is set back: the next request is answered after %v, want %v", time.Since(began), wait)
		}
		s.clientQuotas.setLimits(controller.NewImage())
		back.Store(-int64(time.Hour))
		time.Sleep(30 * time.Second)
		if ended(nc) {
			t.Error("the clock is set forward: the connection counts as idle")
		}
	})
}

// A client that stays below its quota is not muted after the system clock was set back.
func TestQuotaWhileClockIsSet(t *testing.T) {
	q, at := newClientQuotas(nil), time.Now()
	who := controller.QuotaEntity{User: controller.QuotaFor("alice")}
	for second := range 1000 {
		now := at.Add(time.Duration(second) * time.Second)
		if second >= 20 {
			now = setBack(now, time.Hour)
		}
		if wait := q.countUnits(producing, who, 100, 50, false, now); wait != 0 {
			t.Fatalf("at half of its quota, the client has to wait %d ms after %d s", wait, second)
		}
	}
}
