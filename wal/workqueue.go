package wal

import "sync"

// workQueue runs the background work of a directory on up to max goroutines, which end when the
// queue is empty.
type workQueue struct {
	max int

	mu      sync.Mutex
	idle    sync.Cond
	queue   []func()
	running int
}

// add adds f to the queue. It never blocks.
func (w *workQueue) add(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue = append(w.queue, f)
	if w.running < w.max {
		w.running++
		go w.run()
	}
}

// setMax raises the number of goroutines.
func (w *workQueue) setMax(max int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.max = max
}

// busyWorkers returns the number of goroutines that are running.
func (w *workQueue) busyWorkers() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.running
}

func (w *workQueue) run() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.queue) > 0 {
		f := w.queue[0]
		w.queue[0] = nil
		w.queue = w.queue[1:]
		w.mu.Unlock()
		f()
		w.mu.Lock()
	}
	w.running--
	if w.running == 0 {
		w.queue = nil
		if w.idle.L != nil {
			w.idle.Broadcast()
		}
	}
}

// wait returns when the queue is empty and nothing is running.
func (w *workQueue) wait() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.idle.L = &w.mu
	for w.running > 0 {
		w.idle.Wait()
	}
}
