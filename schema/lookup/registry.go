package lookup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"weir/internal/net/httpmemory"
	"weir/schema"
	"weir/schema/protobuf"
	"weir/schema/remote"
	"weir/schema/validate"
)

const (
	// settleAfter is how long a new schema may take to reach all registries of a cluster. An
	// answer refuses records only if the registry was asked that long after the records came.
	settleAfter  = 200 * time.Millisecond
	refreshAfter = 10 * time.Minute
	retryAfter   = 500 * time.Millisecond // a registry that does not answer is asked again
	// answerWithin limits the time for an id, and addressWithin the time for each address.
	answerWithin  = 10 * time.Second
	addressWithin = 3 * time.Second

	maxKnown   = 10_000 // schemas that are kept
	maxMissing = 1000   // ids that are kept although the registry does not have them
	maxRunning = 200    // ids that the registry is asked for at the same time

	maxConnections = 8 // to each address
)

// Registry is a client of a schema registry. It is safe for concurrent use.
type Registry struct {
	log    *slog.Logger
	remote *remote.Client

	lock    sync.Mutex // guards failure, and makes changes of both caches atomic
	known   *remote.Cache[schema.ID, *answer]
	missing *remote.Cache[schema.ID, time.Time] // when the registry was asked for ids that it lacks
	failure error                               // why the registry does not answer; nil while it does
}

// answer is what the registry said of an id.
type answer struct {
	schema  *validate.Schema
	askedAt time.Time
}

// New returns a client. It connects when the registry is asked for the first id.
func New(c remote.Config) *Registry {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	c.Timeout, c.MaxConnections = addressWithin, maxConnections
	return &Registry{
		log:     c.Log,
		remote:  remote.New(c),
		known:   remote.NewCache[schema.ID, *answer](httpmemory.Scale(maxKnown)),
		missing: remote.NewCache[schema.ID, time.Time](maxMissing),
	}
}

// unknown is the answer for an id that the registry does not have.
var unknown = &validate.Schema{}

// FindSchema returns what the registry last said of an id, without waiting. It implements
// validate.Find. Its answers are never recent, because the schema may have got another subject.
func (r *Registry) FindSchema(id schema.ID) (s *validate.Schema, isRecent bool) {
	a, ok := r.known.Get(id)
	if !ok {
		return nil, false
	}
	if time.Since(a.askedAt) > refreshAfter {
		_, _ = r.startRequest(id) // the old answer is good enough until then
	}
	return a.schema, false
}

// findSince is like FindSchema. Answers are recent if the registry was asked at the time since or
// later.
func (r *Registry) findSince(id schema.ID, since time.Time) (s *validate.Schema, isRecent bool) {
	r.lock.Lock()
	defer r.lock.Unlock()
	if a, ok := r.known.Get(id); ok {
		return a.schema, !a.askedAt.Before(since)
	}
	if at, ok := r.missing.Get(id); ok {
		return unknown, !at.Before(since)
	}
	return nil, false
}

// CheckRecords is like validate.Check. It asks the registry for unknown ids, and waits for the
// answers until ctx is done. The error says why there is no result.
func (r *Registry) CheckRecords(
	ctx context.Context, records []byte, rule validate.Rule,
) (validate.Result, error) {
	settled := time.Now().Add(settleAfter)
	find := func(id schema.ID) (*validate.Schema, bool) { return r.findSince(id, settled) }
	result := validate.Check(records, rule, r.FindSchema)
	for !result.IsFinal() {
		if err := r.requestSchemas(ctx, result.Unknown); err != nil {
			return validate.Result{}, fmt.Errorf("the schema ids cannot be checked: %w", err)
		}
		if result = validate.Check(records, rule, find); result.IsFinal() {
			break
		}
		select {
		case <-time.After(time.Until(settled)):
		case <-ctx.Done():
		}
	}
	return result, nil
}

var (
	errBusy = errors.New("too many lookups in the schema registry are pending")
	errSlow = errors.New("the schema registry has not responded yet")
)

// requestSchemas asks the registry for ids, and returns when FindSchema has the answers. The error
// says why it has none. If the registry does not answer, requestSchemas tries again in the
// background and does not wait.
func (r *Registry) requestSchemas(ctx context.Context, ids []schema.ID) error {
	if ctx.Err() != nil {
		return errSlow
	}
	var requests []*remote.Fetch[*answer]
	for _, id := range ids {
		q, err := r.startRequest(id)
		if err != nil {
			return err
		}
		requests = append(requests, q)
	}
	for _, q := range requests {
		if _, err := q.Wait(ctx); err != nil {
			if errors.Is(err, ctx.Err()) {
				return errSlow
			}
			return err
		}
	}
	return nil
}

// startRequest asks the registry for an id in the background, unless this happens already.
func (r *Registry) startRequest(id schema.ID) (*remote.Fetch[*answer], error) {
	r.lock.Lock()
	defer r.lock.Unlock()
	q, running := r.known.Running(id)
	if r.failure != nil && (running > 0 || r.known.Outage() != nil) {
		return nil, r.failure
	}
	if q == nil {
		if running >= maxRunning {
			return nil, errBusy
		}
		now := time.Now()
		q = r.known.Start(id, func() (*answer, error) { return r.fetch(id, now) })
	}
	return q, r.failure
}

// fetch asks the registry for an id, and keeps the answer. An unknown id is not an error.
func (r *Registry) fetch(id schema.ID, askedAt time.Time) (*answer, error) {
	ctx, cancel := context.WithTimeout(context.Background(), answerWithin)
	defer cancel()
	s, err := r.getSchema(ctx, id)
	a := &answer{schema: s, askedAt: askedAt}
	r.lock.Lock()
	defer r.lock.Unlock()
	switch {
	case err == nil && s == nil:
		r.known.Remove(id)
		r.missing.Store(id, askedAt, 1)
	case err == nil:
		r.missing.Remove(id)
		r.known.Store(id, a, 1)
	}
	r.noteFailure(err)
	return a, err
}

// getSchema asks the registry what it knows of an id. It returns nil for an unknown one.
func (r *Registry) getSchema(ctx context.Context, id schema.ID) (first *validate.Schema, err error) {
	all, err := r.remote.ListRegistrations(ctx, id)
	for _, s := range slices.Backward(all) {
		kind := schema.Type(s.Type)
		types, err := validate.ParseTypes(kind, s.Text)
		if kind == schema.Protobuf && len(types) == 0 && len(s.References) > 0 {
			var imports []schema.Import
			if imports, err = r.remote.GetImports(ctx, s.References); err == nil {
				types, err = validate.ParseTypes(kind, protobuf.IndexedText(s.Text, imports))
			} else if _, isOutage := errors.AsType[*remote.Unreachable](err); isOutage {
				return nil, err
			}
		}
		if err != nil {
			r.log.Warn("the types of a schema are unknown", "id", id.String(), "error", err.Error())
		}
		first = &validate.Schema{Subjects: s.Subjects, Types: types, IsProtobuf: kind == schema.Protobuf, Next: first}
	}
	return first, err
}

// noteFailure notes whether the registry answers, and logs a change. The caller holds the lock.
func (r *Registry) noteFailure(err error) {
	switch {
	case err != nil && r.failure == nil:
		r.log.Warn("rejecting records with new schema ids", "error", err.Error())
	case err == nil && r.failure != nil:
		r.log.Info("the schema registry is responding again")
	}
	r.failure = err
	r.known.SetOutage(err, retryAfter)
}
