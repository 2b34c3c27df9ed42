package console

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

// heartbeat keeps a stream open through reverse proxies, which usually close it after a silent minute.
const heartbeat = 15 * time.Second

const eventType = "text/event-stream"

// events registers a stream of server-sent events. serve returns an error only before it has begun.
func (s *Console) events(pattern string, serve func(*cluster, http.ResponseWriter, *http.Request) error) {
	s.route(pattern, func(w http.ResponseWriter, r *http.Request) {
		k, release, err := s.enter(r)
		if err == nil {
			defer release()
			err = serve(k, w, r)
		}
		if err != nil {
			p := failed(err)
			// A program gets a challenge. For the request of a page, it would open the browser's dialog.
			if p.Status == http.StatusUnauthorized && r.Header.Get("Authorization") != "" && r.Header.Get("Accept") != eventType {
				s.gate.Challenge(w.Header())
			}
			http.Error(w, fmt.Sprint(p.Data), p.Status)
		}
	})
}

// eventStream writes server-sent events. Its methods report whether the client is still there.
type eventStream struct {
	w    http.ResponseWriter
	sent time.Time
}

func beginEvents(w http.ResponseWriter, comment string) *eventStream {
	w.Header().Set("Content-Type", eventType)
	w.Header().Set("X-Accel-Buffering", "no") // for nginx
	e := &eventStream{w: w}
	e.write(": " + comment)
	return e
}

func (e *eventStream) write(event string) bool {
	e.sent = time.Now()
	_, err := fmt.Fprint(e.w, event, "\n\n")
	return err == nil && http.NewResponseController(e.w).Flush() == nil
}

func (e *eventStream) send(value any) bool {
	data, err := json.Marshal(value)
	return err == nil && e.write("data: "+string(data))
}

func (e *eventStream) keepAlive() bool { return time.Since(e.sent) < heartbeat || e.write(":") }

// end says why the stream was revoked, if it was. The space after "data:" is optional, and earlier
// versions of weir trace skip a line without it.
func (e *eventStream) end(ctx context.Context) {
	if why := revocation(ctx); why != nil {
		e.write("event: end\ndata:" + why.Error())
	}
}
