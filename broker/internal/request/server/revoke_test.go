package server

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
)

// revocable is a response that reports on its release whether it was revoked.
type revocable struct {
	isRevoked bool
	released  chan bool
}

func (r *revocable) Revoke()         { r.isRevoked = true }
func (r *revocable) Release()        { r.released <- r.isRevoked }
func (*revocable) Held() int         { return 0 }
func (*revocable) Records() int      { return 0 }
func (*revocable) SetThrottle(int32) {}

func (*revocable) Stream(_ int32, w api.Sink) error {
	w.Bytes([]byte{0, 0, 0, 4, 0, 0, 0, 0})
	return nil
}

// The first response fails to be written, and the second is dropped from the queue.
func TestUnsentResponsesAreRevoked(t *testing.T) {
	taken, released := make(chan struct{}, 2), make(chan bool, 2)
	s := serveRows(t, map[int16]api.Handler{int16(kmsg.Produce): func(*api.Server, *api.Call) (api.Response, error) {
		taken <- struct{}{}
		return &api.Pending{Wait: func(ctx context.Context) (api.Response, error) {
			<-ctx.Done()
			return &revocable{released: released}, nil
		}}, nil
	}})
	nc := s.dial(t)
	if _, err := nc.Write(produceFrames(2)); err != nil {
		t.Fatal(err)
	}
	<-taken
	<-taken
	goesNow(nc)
	for i := range 2 {
		if !<-released {
			t.Errorf("response %d was not revoked", i)
		}
	}
}
