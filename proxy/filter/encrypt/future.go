package encrypt

// future is the result of work that several goroutines wait for, each as long as it likes.
type future[T any] struct {
	done  chan struct{} // closed when value and err are set
	value T
	err   error
}

func newFuture[T any]() *future[T] { return &future[T]{done: make(chan struct{})} }

// resolved returns a future that has its result already.
func resolved[T any](value T, err error) *future[T] {
	f := newFuture[T]()
	f.resolve(value, err)
	return f
}

func (f *future[T]) resolve(value T, err error) {
	f.value, f.err = value, err
	close(f.done)
}

func (f *future[T]) isDone() bool {
	select {
	case <-f.done:
		return true
	default:
		return false
	}
}
