package filter

import (
	"cmp"
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// Chain runs several filters. Requests pass the filters in order, and responses in reverse order. A
// Chain is immutable.
type Chain struct {
	filters  []Filter
	prefixes []string // the Hook.Prefix of each filter
	// The hooks of each API key that any filter names, in the order of the filters. before and
	// after include the hooks for EveryKey.
	before, request, response, after map[int16][]filterHook
	// The hooks for EveryKey, for the API keys that no filter names.
	beforeEvery, afterEvery []filterHook
	decodes                 map[int16]bool // the keys with a Request hook that is not OnDemand
	decodesAny              bool
}

type filterHook struct {
	filter int // the index in Chain.filters
	hook   Hook
}

// NewChain returns a chain of filters.
func NewChain(filters ...Filter) *Chain {
	c := &Chain{
		filters: filters, prefixes: make([]string, len(filters)),
		before: map[int16][]filterHook{}, request: map[int16][]filterHook{},
		response: map[int16][]filterHook{}, after: map[int16][]filterHook{}, decodes: map[int16]bool{},
	}
	var all []filterHook
	keys := map[int16]bool{}
	for i, f := range filters {
		for _, h := range f.Hooks() {
			all = append(all, filterHook{i, h})
			keys[h.Key] = true
			c.prefixes[i] = cmp.Or(c.prefixes[i], h.Prefix)
		}
	}
	for _, h := range all {
		if h.hook.Key != EveryKey {
			continue
		}
		if h.hook.Before != nil {
			c.beforeEvery = append(c.beforeEvery, h)
		}
		if h.hook.After != nil {
			c.afterEvery = append(c.afterEvery, h)
		}
	}
	for key := range keys {
		for _, h := range all {
			c.addHook(key, h)
		}
	}
	return c
}

// addHook adds a hook to those of an API key if the hook is for this key.
func (c *Chain) addHook(key int16, h filterHook) {
	if h.hook.Key != key && h.hook.Key != EveryKey {
		return
	}
	if h.hook.Before != nil {
		c.before[key] = append(c.before[key], h)
	}
	if h.hook.After != nil {
		c.after[key] = append(c.after[key], h)
	}
	if h.hook.Key == EveryKey {
		return // it has no Request and Response
	}
	if h.hook.Request != nil {
		c.request[key] = append(c.request[key], h)
		c.decodes[key] = c.decodes[key] || !h.hook.OnDemand
		c.decodesAny = c.decodesAny || !h.hook.OnDemand
	}
	if h.hook.Response != nil {
		c.response[key] = append(c.response[key], h)
	}
}

// Begin attaches an exchange to the chain.
func (c *Chain) Begin(x *Exchange) {
	x.chain = c
	x.endFilter = len(c.filters)
}

// Watches reports whether any filter has a hook for an API key.
func (c *Chain) Watches(key int16) bool {
	return len(c.beforeEvery) > 0 || len(c.afterEvery) > 0 ||
		c.before[key] != nil || c.after[key] != nil || c.request[key] != nil || c.response[key] != nil
}

// PassesUnknown reports whether the filters tolerate a request with an API key or a version that the
// proxy does not know. A filter that checks the content of any request tolerates none, because an
// unknown request may do the same as that one.
func (c *Chain) PassesUnknown(key int16) bool { return !c.decodesAny && !c.Watches(key) }

// Requests reports whether requests with an API key must be decoded.
func (c *Chain) Requests(key int16) bool { return c.decodes[key] }

// Limit returns the highest version of an API that all filters allow. A negative version means that
// clients may not use the API.
func (c *Chain) Limit(a protocol.API) int16 {
	most := a.Max
	for _, f := range c.filters {
		if l, ok := f.(Limiter); ok {
			most = min(most, l.Limit(a))
		}
	}
	return most
}

// Before runs the Before hooks. If one refuses the request, no Request hook has seen the request,
// so Response hooks do not see the response.
func (x *Exchange) Before() error {
	for _, h := range x.hooksFor(x.chain.before, x.chain.beforeEvery) {
		x.running = h.filter
		if err := callHook(func() error { return h.hook.Before(x) }); err != nil {
			x.endFilter = 0
			return err
		}
	}
	return nil
}

// Start runs the Start hooks of a Produce request. It returns false if a filter needs the whole
// request.
func (x *Exchange) Start(p *protocol.ProduceStart) (enough bool, err error) {
	defer func() {
		if !enough {
			x.recipients = nil
			x.copied = 0
		}
	}()
	enough = true
	for _, h := range x.chain.request[x.Key] {
		if h.hook.OnDemand && !x.isDemanded {
			continue
		}
		if h.hook.Start == nil {
			return false, nil
		}
		x.running = h.filter
		err = callHook(func() error {
			enough = h.hook.Start(x, p)
			return nil
		})
		if !enough || err != nil {
			return false, err
		}
	}
	x.sawOnlyStart = true
	return true, nil
}

// Request runs the Request hooks. It returns a response if a filter answered the request.
func (x *Exchange) Request(r kmsg.Request) (resp kmsg.Response, err error) {
	for _, h := range x.chain.request[x.Key] {
		if h.filter < x.firstFilter {
			continue
		}
		x.running = h.filter
		err = callHook(func() (err error) {
			resp, err = h.hook.Request(x, r)
			return err
		})
		if resp != nil || err != nil {
			x.endFilter = h.filter + 1
			return resp, err
		}
	}
	return nil, nil
}

// Response runs the Response hooks of the filters that saw the request. If one refuses the
// response, all error codes in it are replaced.
func (x *Exchange) Response(r kmsg.Response) error {
	x.Flush = nil // the connection may send other requests meanwhile
	hooks := x.chain.response[x.Key]
	for i := len(hooks) - 1; i >= 0; i-- {
		h := &hooks[i]
		if h.filter < x.firstFilter || h.filter >= x.endFilter || !h.wantsResponse(x) {
			continue
		}
		x.running = h.filter
		err := callHook(func() error { return h.hook.Response(x, r) })
		var refused *Refused
		if errors.As(err, &refused) {
			x.Code = refused.Code
			Spoil(r, refused.Code)
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// After runs the After hooks.
func (x *Exchange) After() error {
	defer x.releaseResponse()
	x.Flush = nil
	var errs []error
	for _, h := range x.hooksFor(x.chain.after, x.chain.afterEvery) {
		x.running = h.filter
		errs = append(errs, callHook(func() error {
			h.hook.After(x)
			return nil
		}))
	}
	return errors.Join(errs...)
}

// Changes reports whether a filter needs the request, and so may have changed it.
func (x *Exchange) Changes() bool { return x.isDemanded || x.chain.Requests(x.Key) }

// Answers reports whether a filter needs to see the response.
func (x *Exchange) Answers() bool {
	hooks := x.chain.response[x.Key]
	for i := range hooks {
		if hooks[i].wantsResponse(x) {
			return true
		}
	}
	return false
}

// Prefix returns the prefix that the filters remove from topic names in the response, or "" if they
// do more than that.
func (x *Exchange) Prefix() string {
	hooks := x.chain.response[x.Key]
	prefix := ""
	for i := range hooks {
		if !hooks[i].wantsResponse(x) {
			continue
		}
		if prefix != "" || hooks[i].hook.Prefix == "" {
			return ""
		}
		prefix = hooks[i].hook.Prefix
	}
	return prefix
}

// wantsResponse reports whether the Response of a hook is called: see Hook.Until and SkipResponse.
func (h *filterHook) wantsResponse(x *Exchange) bool {
	if x.skipped&(1<<h.filter) != 0 {
		return false
	}
	if x.copied&(1<<h.filter) != 0 {
		return true
	}
	return h.hook.Until == 0 || x.Version <= h.hook.Until || h.hook.Start != nil && !x.sawOnlyStart
}

// hooksFor returns the hooks of the exchange's API key, or else those for EveryKey.
func (x *Exchange) hooksFor(byKey map[int16][]filterHook, every []filterHook) []filterHook {
	if hooks, ok := byKey[x.Key]; ok {
		return hooks
	}
	return every
}

// callHook calls a hook. It turns a panic into an error, which closes only one connection.
func callHook(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("filter panicked: %v\n%s", p, debug.Stack())
		}
	}()
	return f()
}
