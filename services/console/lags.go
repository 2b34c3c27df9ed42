package console

import (
	"context"
	"sync"
	"time"

	"weir/client"
)

// lagWait is how long the list of topics waits for the coordinators of groups. It then shows the
// offsets that it knows: a coordinator that does not answer must not hold up the page.
const lagWait = time.Second

// lagWatch reads the offsets that groups have committed.
type lagWatch struct {
	*client.Client

	lock    sync.Mutex
	running chan struct{}        // is closed when the offsets have been read; nil at first
	isSlow  bool                 // to read them took longer than lagWait
	known   *client.GroupOffsets // what was read last, nil if that failed
}

// begin starts to read the offsets, unless that goes on already. It returns a channel that is
// closed at the end.
func (l *lagWatch) begin(ctx context.Context) <-chan struct{} {
	l.lock.Lock()
	defer l.lock.Unlock()
	if l.running != nil {
		select {
		case <-l.running:
		default:
			return l.running
		}
	}
	done := make(chan struct{})
	l.running = done
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
		defer cancel()
		begun := time.Now()
		found, err := l.Client.ReadGroupOffsets(ctx)
		l.lock.Lock()
		defer l.lock.Unlock()
		l.isSlow = time.Since(begun) > lagWait
		l.known = found
		if err != nil {
			l.known = nil
		}
	}()
	return done
}

// read returns the offsets when done is closed, or what is known after a while, which can be nil.
func (l *lagWatch) read(ctx context.Context, done <-chan struct{}) *client.GroupOffsets {
	l.lock.Lock()
	mustWait := !l.isSlow
	l.lock.Unlock()
	if mustWait {
		select {
		case <-done:
		case <-time.After(lagWait):
		case <-ctx.Done():
		}
	}
	l.lock.Lock()
	defer l.lock.Unlock()
	return l.known
}
