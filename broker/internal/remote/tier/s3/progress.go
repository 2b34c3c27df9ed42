//go:build !weir_lean

package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

// progress cancels a request that transfers nothing for some time. A limit for the whole request
// would end each attempt to upload a large segment over a slow line.
type progress struct {
	limit  time.Duration
	timer  *time.Timer
	cancel context.CancelCauseFunc
}

var errNoProgress = errors.New("the object store has transferred no data")

// watchProgress returns a context that is cancelled with errNoProgress if note is not called for
// the given time. The caller must call end.
func watchProgress(ctx context.Context, limit time.Duration) (context.Context, *progress) {
	ctx, cancel := context.WithCancelCause(ctx)
	return ctx, &progress{
		limit:  limit,
		timer:  time.AfterFunc(limit, func() { cancel(errNoProgress) }),
		cancel: cancel,
	}
}

func (p *progress) note() { p.timer.Reset(p.limit) }

// explain returns the error of a request with this context.
func (p *progress) explain(ctx context.Context, err error) error {
	if err != nil && errors.Is(context.Cause(ctx), errNoProgress) {
		return fmt.Errorf("%w for %v", errNoProgress, p.limit)
	}
	return err
}

func (p *progress) end() {
	p.timer.Stop()
	p.cancel(nil)
}

// sentBody is the body of a request. The connection reads as much of it as the store accepts.
type sentBody struct {
	io.ReadSeeker
	*progress
}

// Read implements io.Reader.
func (b sentBody) Read(dst []byte) (int, error) {
	b.note()
	return b.ReadSeeker.Read(dst)
}

// receivedBody is the body of a response.
type receivedBody struct {
	io.Reader
	*progress
}

// Read implements io.Reader.
func (b receivedBody) Read(dst []byte) (int, error) {
	n, err := b.Reader.Read(dst)
	if n > 0 {
		b.note()
	}
	return n, err
}
