package server

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
)

func TestRequestWaitsForPendingOne(t *testing.T) {
	keys := []kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetCommit, kmsg.DeleteTopics, kmsg.EndTxn}
	for _, first := range keys {
		for _, second := range keys {
			overlaps := second == kmsg.Produce && (first == kmsg.Produce || first == kmsg.Fetch)
			synctest.Test(t, func(t *testing.T) {
				p := newParked()
				_, nc := servePipe(t, map[int16]api.Handler{int16(first): p.handle, int16(second): p.handle})
				go func() {
					// byte by byte, so that the reader has to wait for the API key
					for _, b := range append(frame(first.Request(), 0), frame(second.Request(), 1)...) {
						if _, err := nc.Write([]byte{b}); err != nil {
							return
						}
					}
				}()
				synctest.Wait()
				if started := len(p.taken) == 2; started != overlaps {
					t.Errorf("%s started while %s was pending: %v, want %v", second.Name(), first.Name(), started, overlaps)
				}
				for want := range int32(2) {
					p.tokens <- struct{}{}
					if id, _ := readFrame(t, nc); id != want {
						t.Fatalf("got response %d, want %d", id, want)
					}
				}
			})
		}
	}
}

// A request waits for all pending requests, not only for the last or the first one.
func TestRequestWaitsForAllProduces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newParked()
		_, nc := servePipe(t, map[int16]api.Handler{0: p.handle, 26: p.handle})
		var frames []byte
		for i, key := range []kmsg.Key{kmsg.Produce, kmsg.Produce, kmsg.EndTxn, kmsg.Produce} {
			frames = append(frames, frame(key.Request(), int32(i))...)
		}
		if _, err := nc.Write(frames); err != nil {
			t.Fatal(err)
		}
		for responses, want := range []int{2, 2, 3, 4} {
			synctest.Wait()
			if len(p.taken) != want {
				t.Fatalf("after %d responses, %d requests have started, want %d", responses, len(p.taken), want)
			}
			p.tokens <- struct{}{}
			readFrame(t, nc)
		}
	})
}

func TestDisconnectWhileRequestWaitsForItsTurn(t *testing.T) {
	p := newParked()
	nc := serveRows(t, map[int16]api.Handler{20: p.handle}).dial(t)
	request := kmsg.NewPtrDeleteTopicsRequest()
	if _, err := nc.Write(append(frame(request, 0), frame(request, 1)...)); err != nil {
		t.Fatal(err)
	}
	<-p.waiting
	goesNow(nc)
	select {
	case <-p.gone:
	case <-time.After(time.Minute):
		t.Fatal("the pending request outlived its client")
	}
}

// A producer with acks=0 may close its connection while its records wait for their turn.
func TestRequestOfClosedClientTakesEffect(t *testing.T) {
	p := newParked()
	nc := serveRows(t, map[int16]api.Handler{0: p.handle, 3: p.handle}).dial(t)
	if _, err := nc.Write(append(frame(kmsg.NewPtrMetadataRequest(), 0), frame(kmsg.NewPtrProduceRequest(), 1)...)); err != nil {
		t.Fatal(err)
	}
	if err := nc.Close(); err != nil {
		t.Fatal(err)
	}
	<-p.taken
	p.tokens <- struct{}{}
	select {
	case <-p.taken:
	case <-time.After(time.Minute):
		t.Fatal("the Produce was dropped")
	}
}

func TestOnlyBrokersMultiplex(t *testing.T) {
	for clientID, want := range map[string]int{"broker-1-markers": 2, "app": 1} {
		synctest.Test(t, func(t *testing.T) {
			p := newParked()
			_, nc := servePipe(t, map[int16]api.Handler{27: p.handle})
			request := kmsg.NewPtrWriteTxnMarkersRequest()
			request.Version = 1
			one := kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, request, 0)
			if _, err := nc.Write(append(one, one...)); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if len(p.taken) != want {
				t.Errorf("%d requests of %s have started, want %d", len(p.taken), clientID, want)
			}
		})
	}
}
