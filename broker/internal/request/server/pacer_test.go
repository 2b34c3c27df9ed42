package server

import (
	"encoding/binary"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
)

// producer is a client that sends records of 100 bytes over one connection, in virtual time.
type producer struct {
	rate   int // bytes a second that the application produces, while fewer than buffer wait
	buffer int
	batch  int // the largest request
	slots  int // requests without a response
	flush  int // the application waits for all responses after as many bytes; 0: never

	waiting, unanswered, sent, requests int
	slowest                             time.Duration // from a request to its response
}

// run lets the client produce for a second and a half. A response takes 100 µs, and what the pacer
// adds.
func (c *producer) run(p *pacer) {
	const step = 10 * time.Microsecond
	type request struct {
		at    time.Time
		bytes int
	}
	var queue []request // handled, but not answered
	var flushing bool
	var since int
	start := time.Unix(1, 0)
	for now := start; now.Before(start.Add(1500 * time.Millisecond)); now = now.Add(step) {
		if c.flush > 0 && since >= c.flush {
			flushing = true
		}
		if flushing && c.waiting+c.unanswered == 0 {
			flushing, since = false, 0
		}
		if n := c.rate / int(time.Second/step); !flushing && c.waiting+c.unanswered < c.buffer {
			c.waiting += n
			since += n
		}
		if c.waiting > 0 && len(queue) < c.slots {
			n := min(c.waiting, c.batch)
			c.waiting -= n
			c.unanswered += n
			queue = append(queue, request{now, n})
			c.requests++
			p.noteRequest(now, load{n, 1})
		}
		if len(queue) > 0 && now.Sub(queue[0].at) >= 100*time.Microsecond && p.delay(now) == 0 {
			c.slowest = max(c.slowest, now.Sub(queue[0].at))
			c.unanswered -= queue[0].bytes
			c.sent += queue[0].bytes
			queue = queue[1:]
			p.noteResponse(now, len(queue))
		}
	}
}

func TestPacer(t *testing.T) {
	for _, test := range []struct {
		name     string
		client   producer
		requests float64 // at most, as a part of those without a pacer
		sent     float64 // at least, as a part of the bytes without a pacer
	}{
		{"a client that is always behind", producer{rate: 90e6, buffer: 1e6, batch: 1e6, slots: 5}, 0.25, 0.98},
		{"a request at a time", producer{rate: 900e6, buffer: 100e3, batch: 50e3, slots: 1}, 1, 0.98},
		{"small batches", producer{rate: 900e6, buffer: 32e6, batch: 16e3, slots: 5}, 1, 0.95},
		{"waits for each 200 kB", producer{rate: 500e6, buffer: 1e6, batch: 64e3, slots: 5, flush: 200e3}, 1, 0.95},
	} {
		t.Run(test.name, func(t *testing.T) {
			usual, paced := test.client, test.client
			usual.run(&pacer{retryAt: time.Unix(1e9, 0)})
			paced.run(new(pacer))
			t.Logf("%d requests with %d bytes, without a pacer %d with %d", paced.requests, paced.sent, usual.requests, usual.sent)
			if part := float64(paced.requests) / float64(usual.requests); part > test.requests {
				t.Errorf("the client sends %.2f times as many requests, want at most %v", part, test.requests)
			}
			if part := float64(paced.sent) / float64(usual.sent); part < test.sent {
				t.Errorf("the client sends %.2f times as many bytes, want at least %v", part, test.sent)
			}
		})
	}
}

// A client that sends less than paceRate gets every response at once.
func TestPacerLeavesModerateClientsAlone(t *testing.T) {
	client := producer{rate: 30e6, buffer: 1e6, batch: 1e6, slots: 5}
	client.run(new(pacer))
	if client.slowest > 100*time.Microsecond {
		t.Errorf("a response took %v, want 100µs", client.slowest)
	}
}

// The connection holds responses back, in order, and lets them go in time.
func TestPacedConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nc := servePipe(t, map[int16]api.Handler{0: func(*api.Server, *api.Call) (api.Response, error) {
			time.Sleep(50 * time.Microsecond) // in virtual time: the handler's work
			r := kmsg.NewPtrProduceResponse()
			r.Version = 9
			return r, nil
		}})
		const slots, rate = 5, 100 << 20 // requests in flight, bytes a second
		answered := make(chan int32, slots)
		go func() {
			for {
				var head [8]byte
				if _, err := io.ReadFull(nc, head[:]); err != nil {
					return
				}
				io.CopyN(io.Discard, nc, int64(binary.BigEndian.Uint32(head[:]))-4)
				answered <- int32(binary.BigEndian.Uint32(head[4:]))
			}
		}()
		start := time.Now()
		sent, free, next := 0, slots, int32(0)
		requests := int32(0)
		for time.Since(start) < time.Second/4 {
			if gathered := int(time.Since(start).Seconds()*rate) - sent; free > 0 && gathered > 0 {
				q := kmsg.NewPtrProduceRequest()
				q.Version = 9
				q.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: make([]byte, gathered)}}}}
				if _, err := nc.Write(frame(q, requests)); err != nil {
					t.Fatal(err)
				}
				requests++
				free--
				sent += gathered
				continue
			}
			select {
			case got := <-answered:
				if got != next {
					t.Fatalf("response %d, want %d", got, next)
				}
				next++
				free++
			case <-time.After(20 * time.Microsecond):
			}
		}
		if requests > 1000 || sent < rate/5 {
			t.Errorf("the client sent %d bytes in %d requests, want %d in fewer than 1,000", sent, requests, rate/4)
		}
	})
}
