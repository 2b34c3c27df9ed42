package control

import (
	"bufio"
	"bytes"
	"context"
	"crypto/subtle"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/broker/explore"
	"weir/broker/fault"
	"weir/internal/net/httpmemory"
	"weir/schema/recordjson"
)

// Prefix is the beginning of the API's path, which the secret follows.
const Prefix = "/control/"

const (
	maxRequestBytes = 64 << 20
	bodyCost        = 5   // bytes of memory for each byte of a request
	elementCost     = 256 // and for each record in it
)

// Path returns the path at which ServeHTTP serves the API. It contains the secret.
func (c *Control) Path() string { return Prefix + c.secret }

// OperationOf returns the operation that a request names, if its path has the secret.
func (c *Control) OperationOf(r *http.Request) (name string, ok bool) {
	secret, name, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, Prefix), "/")
	if subtle.ConstantTimeCompare([]byte(secret), []byte(c.secret)) != 1 {
		return "", false
	}
	return name, true
}

// IsAdministrative reports whether an operation changes something other than records.
func IsAdministrative(operation string) bool {
	_, verb, _ := strings.Cut(operation, "/")
	return !slices.Contains([]string{"", "read", "write", "describe", "wait", "list", "get"}, verb)
}

// ServeHTTP serves the operations below Path.
func (c *Control) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	result, err := c.serve(w, httpmemory.Trust(r))
	w.Header().Set("Content-Type", "application/json")
	if err != nil {
		w.WriteHeader(statusOf(err))
		result = map[string]any{"error": err.Error()}
	} else if result == nil {
		result = struct{}{}
	}
	// Writing fails only if the client has disconnected.
	if records, ok := result.([]Record); ok { // their text is not held as a whole
		out := bufio.NewWriterSize(w, 32<<10)
		_, _ = out.WriteString(`{"records":`)
		_ = httpmemory.WriteList(out, slices.Values(records))
		_, _ = out.WriteString("}\n")
		_ = out.Flush()
		return
	}
	_ = json.NewEncoder(w).Encode(result)
}

func (c *Control) serve(w http.ResponseWriter, r *http.Request) (any, error) {
	name, ok := c.OperationOf(r)
	if !ok {
		return nil, notFound("this is not the control_url of this broker; the URL changes at each start")
	}
	if r.Method != http.MethodPost {
		w.Header().Set("Allow", http.MethodPost)
		return nil, &statusError{http.StatusMethodNotAllowed, "the control API accepts only POST requests"}
	}
	if err := new(http.CrossOriginProtection).Check(r); err != nil {
		return nil, &statusError{http.StatusForbidden, err.Error()}
	}
	if subject, _, _ := strings.Cut(name, "/"); !slices.Contains([]string{"summary", "report", "explore"}, subject) {
		c.faults.Activity.Uses.Add(1)
	}
	timeout := DefaultTimeout
	if text := r.URL.Query().Get("timeout_ms"); text != "" {
		ms, err := strconv.ParseUint(text, 10, 31)
		if err != nil || ms == 0 {
			return nil, invalid("timeout_ms=%s is not a positive number of milliseconds", text)
		}
		timeout = time.Duration(ms) * time.Millisecond
	}
	body, err := httpmemory.ReadBody(w, r, maxRequestBytes, bodyCost)
	if err == nil {
		err = httpmemory.FromContext(r.Context()).Reserve(r.Context(), elementCost*httpmemory.CountElements(body, 2))
	}
	if httpmemory.IsRefusal(err) {
		return nil, fmt.Errorf("cannot accept the request: %w; send fewer records at a time", err)
	}
	if err != nil {
		return nil, invalid("cannot read the request (the limit is %d MiB): %v", maxRequestBytes>>20, err)
	}
	if len(bytes.TrimSpace(body)) == 0 {
		body = []byte("{}")
	}
	var names []string
	for _, op := range c.operations() {
		if names = append(names, "/"+op.name); op.name != name {
			continue
		}
		if err := recordjson.Decode(body, op.fields); err != nil {
			return nil, invalid("invalid request for /%s: %v", name, err)
		}
		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		return op.run(ctx)
	}
	return nil, notFound("unknown operation %q: use one of %s", "/"+name, strings.Join(names, ", "))
}

// httpOperation is an operation for one request, which is decoded into fields before run is called.
type httpOperation struct {
	name   string
	fields any
	run    func(context.Context) (any, error)
}

// operations lists all operations. docs/reference/control.md describes them.
func (c *Control) operations() []httpOperation {
	var (
		none     struct{}
		newTopic Topic
		query    Query
		rewind   Rewinding
		write    Writing
		wait     waitRequest
		spec     faultRequest
		topic    struct{ Topic string }
		group    struct{ Group string }
		evict    struct{ Group, Member string }
		id       struct{ ID int64 }
		hits     struct{ ID, Hits int64 }
		start    struct{ Broker *int32 }
		stop     struct {
			Broker *int32
			Crash  bool
		}
		move struct {
			Topic     string
			Partition int32
			Broker    *int32
		}
		plan     explore.Plan
		explored struct{ HasEnded bool }
		fence    struct {
			ID string `json:"transactional_id"`
		}
	)
	brokers := func(err error) (any, error) { return map[string]any{"brokers": c.Brokers()}, err }
	return []httpOperation{
		{"topics/create", &newTopic, func(ctx context.Context) (any, error) { return nil, c.CreateTopic(ctx, newTopic) }},
		{"topics/clean", &topic, func(ctx context.Context) (any, error) { return nil, c.Clean(ctx, topic.Topic) }},
		{"records/write", &write, func(ctx context.Context) (any, error) { return c.WriteJSON(ctx, write) }},
		{"records/read", &query, func(ctx context.Context) (any, error) { return c.Read(ctx, query) }},
		{"groups/describe", &group, func(ctx context.Context) (any, error) { return c.Describe(ctx, group.Group) }},
		{"groups/wait", &wait, func(ctx context.Context) (any, error) { return wait.run(ctx, c) }},
		{"groups/rebalance", &group, func(ctx context.Context) (any, error) { return nil, c.Rebalance(ctx, group.Group) }},
		{"groups/evict", &evict, func(ctx context.Context) (any, error) {
			return nil, c.Evict(ctx, evict.Group, evict.Member)
		}},
		{"groups/rewind", &rewind, func(ctx context.Context) (any, error) { return nil, c.Rewind(ctx, rewind) }},
		{"findings/list", &none, func(ctx context.Context) (any, error) { return c.Findings(ctx) }},
		{"summary/get", &none, func(ctx context.Context) (any, error) { return c.Summary(ctx) }},
		{"report/get", &none, func(ctx context.Context) (any, error) { return c.Report(ctx) }},
		{"faults/add", &spec, func(context.Context) (any, error) { return spec.run(c) }},
		{"faults/get", &hits, func(ctx context.Context) (any, error) { return c.WaitFault(ctx, hits.ID, int(hits.Hits)) }},
		{"faults/remove", &id, func(context.Context) (any, error) { return c.RemoveFault(id.ID) }},
		{"faults/list", &none, func(context.Context) (any, error) { return map[string]any{"faults": c.Faults()}, nil }},
		{"brokers/list", &none, func(context.Context) (any, error) { return brokers(nil) }},
		{"brokers/stop", &stop, func(ctx context.Context) (any, error) {
			return brokers(c.Stop(ctx, stop.Broker, stop.Crash))
		}},
		{"brokers/start", &start, func(ctx context.Context) (any, error) { return brokers(c.Start(ctx, start.Broker)) }},
		{"brokers/restart", &stop, func(ctx context.Context) (any, error) {
			return brokers(c.Restart(ctx, stop.Broker, stop.Crash))
		}},
		{"leaders/move", &move, func(ctx context.Context) (any, error) {
			leader, err := c.MoveLeader(ctx, move.Topic, move.Partition, move.Broker)
			return map[string]any{"broker": leader}, err
		}},
		{"producers/fence", &fence, func(ctx context.Context) (any, error) { return nil, c.Fence(ctx, fence.ID) }},
		{"explore/start", &plan, func(context.Context) (any, error) { c.faults.Explore(plan); return nil, nil }},
		{"explore/get", &explored, func(ctx context.Context) (any, error) { return c.continueExploring(ctx, explored.HasEnded) }},
	}
}

type waitRequest struct {
	Group, Until string
	Members      int
	Topics       []string
}

func (q *waitRequest) run(ctx context.Context, c *Control) (any, error) {
	switch q.Until {
	case "positions":
		return c.WaitPositionsIn(ctx, q.Group, q.Members, q.Topics...)
	case "caught_up":
		return c.WaitCaughtUpIn(ctx, q.Group, q.Members, q.Topics...)
	}
	return nil, invalid("until is %q: use positions or caught_up", q.Until)
}

type faultRequest struct {
	fault.Spec
	DelayText string `json:"delay"`
}

func (q *faultRequest) run(c *Control) (_ any, err error) {
	if q.DelayText != "" {
		if q.Delay, err = time.ParseDuration(q.DelayText); err != nil {
			return nil, invalid("delay is %q: use a duration with a unit, such as 200ms", q.DelayText)
		}
	}
	return c.AddFault(q.Spec)
}
