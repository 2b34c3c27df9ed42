package main

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"weir/broker"
)

// resetTimeout limits a reset, which normally takes milliseconds.
const resetTimeout = time.Minute

// reset resets the broker to its first state, if reset.enable is true.
func (b *running) reset(allowed bool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !allowed {
			http.Error(w, "A reset removes all topics and records. To allow that, start the broker with --set "+
				"reset.enable=true.", http.StatusForbidden)
			return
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
		// If the client disconnects, the reset must still complete.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), resetTimeout)
		defer cancel()
		err := now.ResetWith(ctx, broker.ResetOptions{AllMembers: members == "all"})
		if err == nil && b.registry.reset != nil {
			err = b.registry.reset(ctx)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		fmt.Fprintf(w, "reset in %d ms\n", time.Since(began).Milliseconds())
	}
}
