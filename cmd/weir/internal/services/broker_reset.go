package services

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"weir/broker"
	"weir/cmd/weir/internal/ephemeral"
	"weir/config"
)

// resetTimeout limits a reset, which normally takes milliseconds.
const resetTimeout = time.Minute

// reset serves POST /reset.
func (b *Embedded) reset(s *config.Static, log *slog.Logger) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := ephemeral.CheckReset(s); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		warnOfQuery(log, r, "/reset", "members")
		if r.ContentLength > int64(len("null")) { // clients send {} or null in place of no body
			log.Warn("the body of a request has no effect: use the query members=all", "operation", "/reset")
		}
		members := r.URL.Query().Get("members")
		if members != "" && members != "all" {
			http.Error(w, fmt.Sprintf("members=%s is not valid: use members=all to remove all group members, or "+
				"omit it to remove those whose connections are closed", members), http.StatusBadRequest)
			return
		}
		now := b.Load()
		if now == nil {
			http.Error(w, "the broker is starting", http.StatusServiceUnavailable)
			return
		}
		began := time.Now()
		if err := b.resetAll(r.Context(), now, broker.ResetOptions{AllMembers: members == "all"}); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		fmt.Fprintf(w, "reset in %d ms\n", time.Since(began).Milliseconds())
	}
}

// resetAll resets the brokers of this process and its services. The caller has asked
// ephemeral.CheckReset.
func (b *Embedded) resetAll(ctx context.Context, now *broker.Broker, options broker.ResetOptions) error {
	// If the client disconnects, the reset must still complete.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), resetTimeout)
	defer cancel()
	if c := now.Control(); c != nil { // a fault would delay the proxy's clients as they close
		c.Forget()
	}
	// The proxy's clients end first: its consumers commit offsets as they close, and its producers
	// would create their topics again.
	if b.rest != nil {
		defer b.rest.pause()()
	}
	if err := now.ResetWith(ctx, options); err != nil || b.registry == nil {
		return err
	}
	return b.registry.Reset(ctx)
}
