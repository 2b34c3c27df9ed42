package differential

import (
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// pendingCall is a request on its own connections, which a later request may complete.
type pendingCall struct {
	exchange
	done [2]chan error // receives one value, after the response is stored
}

// start sends a request to both brokers without waiting for the responses.
func (e *episode) start(client string, key kmsg.Key, version int16, request fields) *pendingCall {
	c := &pendingCall{exchange: exchange{key: key, version: version, request: request}}
	e.note("%s starts %s", client, &c.exchange)
	for i, b := range e.brokers {
		conn, err := net.DialTimeout("tcp", b.addr, answerWithin)
		if err != nil {
			e.t.Fatalf("%s: %v", b.name, err)
		}
		e.t.Cleanup(func() { _ = conn.Close() }) // also ends the goroutine
		q := e.requestFor(i, &c.exchange)
		q.SetVersion(version)
		if _, err := conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(client)).AppendRequest(nil, q, 1)); err != nil {
			e.t.Fatalf("%s: %v", b.name, err)
		}
		c.responses[i], c.done[i] = q.ResponseKind(), make(chan error, 1)
		go func() {
			body, err := readFrame(conn)
			if err == nil {
				err = decode(c.responses[i], body, 1)
			}
			c.done[i] <- err
		}()
	}
	return c
}

func (c *pendingCall) hasResponse(broker int) bool { return len(c.done[broker]) > 0 }

// finish waits for both responses, checks them, and returns Kafka's.
func (e *episode) finish(c *pendingCall) kmsg.Response {
	for i, b := range e.brokers {
		select {
		case err := <-c.done[i]:
			if err != nil {
				e.t.Fatalf("%s: %s: %v", b.name, &c.exchange, err)
			}
		case <-time.After(answerWithin):
			e.t.Fatalf("%s: no response to %s", b.name, &c.exchange)
		}
	}
	e.check(&c.exchange)
	return c.responses[atKafka]
}
