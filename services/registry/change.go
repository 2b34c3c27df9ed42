package registry

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"weir/schema/state"
)

// forwardedHeader marks a request that another registry has forwarded. Confluent's registry uses
// the same header.
const forwardedHeader = "X-Forward"

const (
	electWithin = 30 * time.Second       // until a new leader must be there
	electPause  = 100 * time.Millisecond // before the leader is asked again
)

// errForwarded means that the leader has answered the client.
var errForwarded = errors.New("the leader has responded")

// ErrNotLeader is the error of Store.Change if another registry has become the leader.
var ErrNotLeader = errors.New("another registry has become the leader")

// ErrTooLarge is the error of Store.Change if the topic does not accept records as large as those
// of the change.
var ErrTooLarge error = &state.Error{
	Code:    42209,
	Message: "Register operation failed because schema is too large",
}

// change carries out a request that changes the state. If another registry is the leader, that
// registry answers the client. During an election, the request waits for the new leader.
func (s *server) change(q *request, operation string, decide func(*state.State) ([]state.Record, error)) error {
	q.operation = operation
	ctx, cancel := context.WithTimeout(q.Context(), electWithin)
	defer cancel()
	for {
		err := s.changeOnce(ctx, q, decide)
		if !errors.Is(err, ErrNotLeader) {
			return err
		}
		select {
		case <-time.After(electPause):
		case <-ctx.Done():
			return &state.Error{
				Code:    50003,
				Message: "Error while forwarding the request to the leader: no leader responds",
			}
		}
	}
}

// changeOnce returns ErrNotLeader if no registry has seen the request.
func (s *server) changeOnce(
	ctx context.Context, q *request, decide func(*state.State) ([]state.Record, error),
) error {
	store := cmp.Or(q.keys, s.Store)
	leader, err := store.Leader(ctx)
	if err != nil {
		return &state.Error{Code: 50004, Message: "Leader not known: " + err.Error()}
	}
	if leader == "" {
		var records []state.Record
		err := store.Change(ctx, func(all *state.State) (_ []state.Record, err error) {
			records, err = decide(all)
			return records, err
		})
		q.isUnchanged = err == nil && len(records) == 0
		if q.isUnchanged && q.Header.Get(forwardedHeader) != "" {
			q.w.Header().Set(unchangedHeader, "true")
		}
		return err
	}
	if q.Header.Get(forwardedHeader) != "" {
		return ErrNotLeader // the other registry took this one for the leader
	}
	return s.forward(ctx, q, leader)
}

// forward sends a request to the leader, and its answer to the client.
func (s *server) forward(ctx context.Context, q *request, leader string) error {
	r, err := http.NewRequestWithContext(ctx, q.Method, leader+q.URL.RequestURI(),
		bytes.NewReader(q.body))
	if err != nil {
		return err
	}
	always := []string{"Content-Type", "Accept", "Authorization", "User-Agent", acceptsUnknown}
	for _, name := range slices.Concat(always, s.ForwardedHeaders) {
		if value := q.Header.Get(name); value != "" {
			r.Header.Set(name, value)
		}
	}
	r.Header.Set(forwardedHeader, "true")
	resp, err := s.client.Do(r)
	var failed *net.OpError
	switch {
	case errors.As(err, &failed) && failed.Op == "dial":
		return ErrNotLeader
	case err != nil:
		return &state.Error{
			Code:    50003,
			Message: "Error while forwarding the request to the leader: " + err.Error(),
		}
	}
	defer resp.Body.Close()
	if q.keys != nil && resp.StatusCode == http.StatusNotFound {
		return explainKeyNotFound(leader, resp)
	}
	q.leaderStatus, q.isUnchanged = resp.StatusCode, resp.Header.Get(unchangedHeader) != ""
	for _, name := range []string{"Content-Type", "WWW-Authenticate"} {
		if value := resp.Header.Get(name); value != "" {
			q.w.Header().Set(name, value)
		}
	}
	q.w.WriteHeader(resp.StatusCode)
	_, _ = io.Copy(q.w, resp.Body) // fails only if a connection ends; the client then sees half an answer
	return errForwarded
}

// explainKeyNotFound returns the error for a leader's status 404, which concerns either a key or the route itself.
func explainKeyNotFound(leader string, resp *http.Response) error {
	var e struct {
		Code    int    `json:"error_code"`
		Message string `json:"message"`
	}
	if json.NewDecoder(io.LimitReader(resp.Body, maxKeyBytes)).Decode(&e) == nil && e.Code >= codeKeyNotFound && e.Code <= codeKeyDeleted {
		return &state.Error{Code: e.Code, Message: e.Message}
	}
	return &state.Error{Code: 50003, Message: "The leading registry at " + leader + " does not store encryption keys: " +
		"upgrade it, or set its leader.eligibility=false"}
}
