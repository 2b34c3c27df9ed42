package nodehealth

import (
	"io"
	"sync"
	"time"
)

const (
	outputWait     = 500 * time.Millisecond
	maxOutputQueue = 1 << 20 // bytes
)

// Output writes a node's log without letting it block the node. The log may be a file on the hung
// disk, and the goroutines that step back log too.
//
// Write normally returns when the line is written, so a crash loses none. Once a line takes long, lines
// are queued until the writer has caught up, and dropped if the queue is full.
type Output struct {
	To io.Writer
	// Dropped is called when the writer has caught up after lines were dropped. It may call Write.
	Dropped func(lines int)

	mu      sync.Mutex
	queue   []byte
	dropped int
	late    bool
	drained chan struct{} // closed when the queue is written; nil if it is
}

// Write writes one line. It reports no error, because a log has no place for one.
func (o *Output) Write(line []byte) (int, error) {
	o.mu.Lock()
	if o.late && len(o.queue)+len(line) > maxOutputQueue {
		o.dropped++
	} else {
		o.queue = append(o.queue, line...)
	}
	if o.drained == nil {
		o.drained = make(chan struct{})
		go o.drain()
	}
	drained, late := o.drained, o.late
	o.mu.Unlock()
	if late {
		return len(line), nil
	}
	select {
	case <-drained:
	case <-time.After(outputWait):
		o.mu.Lock()
		o.late = o.late || o.drained == drained
		o.mu.Unlock()
	}
	return len(line), nil
}

// Flush waits until the queued lines are written.
func (o *Output) Flush() {
	o.mu.Lock()
	drained := o.drained
	o.mu.Unlock()
	if drained != nil {
		<-drained
	}
}

func (o *Output) drain() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.queue) > 0 || o.dropped > 0 {
		lines, dropped := o.queue, o.dropped
		o.queue, o.dropped = nil, 0
		o.mu.Unlock()
		_, _ = o.To.Write(lines) // see Write
		if dropped > 0 {
			o.Dropped(dropped) // late is set, so its Write does not wait for this goroutine
		}
		o.mu.Lock()
	}
	close(o.drained)
	o.drained, o.late = nil, false
}
