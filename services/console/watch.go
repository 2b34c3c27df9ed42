package console

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"weir/internal/sys/steady"
	"weir/security/web"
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
	var work sync.WaitGroup
	work.Go(func() {
		end(s.awaitRevocation(ctx, k))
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

// awaitRevocation returns why the sender of a request may not continue, or nil when ctx ends. It follows the
// renewals of the session's token.
func (s *Console) awaitRevocation(ctx context.Context, k *cluster) error {
	session, caller := context.Background(), k.caller
	if k.session != nil {
		session = k.session.ctx
	}
	valid, cancel := s.gate.Watch(session, caller)
	defer func() { cancel() }()
	for {
		var retry <-chan time.Time
		token, renewed := s.sessions.newestToken(k.session)
		if token != "" && token != caller.Credentials.Token {
			switch next, err := s.withToken(ctx, caller, token); {
			case err != nil:
				retry = time.After(web.RecheckInterval)
			case next.ID != caller.ID: // the response's Kafka clients belong to the old identity
				return errChanged
			default:
				cancel()
				caller = next
				valid, cancel = s.gate.Watch(session, caller)
				// The Kafka clients reconnect with the newest token that the pool has seen.
				if _, release, err := s.pool.Acquire(caller); err == nil {
					release()
				}
			}
		}
		select {
		case <-renewed:
		case <-retry:
		case <-ctx.Done():
			return nil
		case <-valid.Done():
			why := context.Cause(valid)
			if !web.IsRejection(why) {
				return why
			}
			if renewed != nil && caller.HasExpired() {
				return errNotRenewed
			}
			return whyRejected(caller)
		}
	}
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
