package trace

import (
	"context"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Exchange is a request with its response.
type Exchange struct {
	Time              time.Time // when the broker had received the request
	Client            string    // client.id
	Remote, Principal string
	API               string
	Version           int16
	Request, Response string        // as text; Response is "" if the client wanted no response
	Took              time.Duration // until the response was ready
	Missed            int64         // exchanges left out before this one, for a slow watcher
}

// waiting is the number of exchanges that can wait for a slow watcher. Further exchanges are left
// out, so that the broker never waits for a watcher.
const waiting = 256

// maxWatchers limits the work for each request.
const maxWatchers = 16

// Tap passes exchanges from the server to watchers. The zero value is ready to use.
type Tap struct {
	// Shared also gets all exchanges, if it is not nil. Set it before the first request.
	Shared *Tap

	watchers atomic.Pointer[[]*watcher]
	lock     sync.Mutex // for changes of watchers
}

type watcher struct {
	client string // "" for all
	seen   chan Exchange
	missed atomic.Int64
}

// Watch returns the exchanges of the clients with a client.id, or of all clients if client is "",
// until ctx is done. ok is false if there are too many watchers.
func (t *Tap) Watch(ctx context.Context, client string) (exchanges iter.Seq[Exchange], ok bool) {
	w := &watcher{client: client, seen: make(chan Exchange, waiting)}
	if !t.change(func(all []*watcher) []*watcher {
		if len(all) >= maxWatchers {
			return nil
		}
		return append(all, w)
	}) {
		return nil, false
	}
	context.AfterFunc(ctx, func() {
		t.change(func(all []*watcher) []*watcher {
			return slices.DeleteFunc(all, func(o *watcher) bool { return o == w })
		})
	})
	return func(yield func(Exchange) bool) {
		for {
			select {
			case x := <-w.seen:
				x.Missed = w.missed.Swap(0)
				if !yield(x) {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}, true
}

// change replaces the list of watchers with the result of the function. If the result is nil, it
// changes nothing and returns false.
func (t *Tap) change(change func([]*watcher) []*watcher) bool {
	t.lock.Lock()
	defer t.lock.Unlock()
	var all []*watcher
	if now := t.watchers.Load(); now != nil {
		all = slices.Clone(*now)
	}
	next := change(all)
	if len(next) == 0 {
		t.watchers.Store(nil)
		return next != nil
	}
	t.watchers.Store(&next)
	return true
}

// Watched reports whether there is a watcher for a client.
func (t *Tap) Watched(client []byte) bool {
	if t.Shared != nil && t.Shared.Watched(client) {
		return true
	}
	all := t.watchers.Load()
	return all != nil &&
		slices.ContainsFunc(*all, func(w *watcher) bool {
			return w.client == "" || w.client == string(client)
		})
}

// Pass sends an exchange to the watchers of its client.
func (t *Tap) Pass(x *Exchange) {
	if t.Shared != nil {
		t.Shared.Pass(x)
	}
	all := t.watchers.Load()
	if all == nil {
		return
	}
	for _, w := range *all {
		if w.client != "" && w.client != x.Client {
			continue
		}
		select {
		case w.seen <- *x:
		default:
			w.missed.Add(1)
		}
	}
}
