package console

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"weir/internal/steady"
	"weir/web"
)

// lastWords is how long a revoked response may take to say why it ends.
const lastWords = 3 * time.Second

// watch returns the context of a response that can take long. It ends with the user's session and
// credentials, and when allowed, unless nil, returns a *failure. Soon afterwards, blocked reads and
// writes fail. The handler must call stop before it returns.
func (s *Console) watch(
	k *cluster, w http.ResponseWriter, r *http.Request, allowed func(context.Context) error,
) (_ context.Context, stop func()) {
	ctx, end := context.WithCancelCause(r.Context())
	handling, finish := context.WithCancel(context.Background())
	session := context.Background()
	if k.session != nil {
		session = k.session.ctx
	}
	var work sync.WaitGroup
	work.Go(func() {
		valid, cancel := s.gate.Watch(session, k.caller)
		defer cancel()
		select {
		case <-ctx.Done():
		case <-valid.Done():
			why := context.Cause(valid)
			if web.IsRejection(why) {
				why = whyRejected(k.caller)
			}
			end(why)
		}
		// The handler may extend the deadlines. Setting them fails only without a connection.
		for control := http.NewResponseController(w); steady.Sleep(handling, lastWords) == nil; {
			_ = control.SetWriteDeadline(time.Now())
			_ = control.SetReadDeadline(time.Now())
		}
	})
	work.Go(func() {
		for steady.Sleep(ctx, web.RecheckInterval) == nil {
			if k.session != nil {
				_, _, _ = s.sessions.use(k.session.secret) // it is not idle; its end is noticed above
			}
			if allowed == nil {
				continue
			}
			if denial, ok := errors.AsType[*failure](allowed(ctx)); ok {
				end(denial)
			}
		}
	})
	return ctx, func() { finish(); end(nil); work.Wait() }
}

// revocation returns why watch has ended a context, or nil.
func revocation(ctx context.Context) error {
	if why, ok := errors.AsType[*failure](context.Cause(ctx)); ok {
		return why
	}
	return nil
}

// revocable is a writer that fails after a revocation.
type revocable struct {
	ctx context.Context
	to  io.Writer
}

func (r revocable) Write(p []byte) (int, error) {
	if err := revocation(r.ctx); err != nil {
		return 0, err
	}
	return r.to.Write(p)
}
