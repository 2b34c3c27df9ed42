package rest

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/internal/report/audit"
	"weir/security/web"
	"weir/services/rest/cluster"
	"weir/services/rest/consumer"
	"weir/services/rest/schemas"
	v2 "weir/services/rest/v2"
	v3 "weir/services/rest/v3"
)

// Config configures a Proxy.
type Config struct {
	// Gate authenticates the callers. One with a Dial gets clients that connect with it.
	Gate *web.Gate
	V2   *v2.Config // nil disables this version
	V3   *v3.Config // likewise
	// Schemas returns a caller's client of the schema registry, or nil.
	Schemas func(*web.Place) *schemas.Client
	// Audit gets changes and denials. It is nil in a broker, which logs them itself.
	Audit *audit.Log
}

// Proxy is the handler of a REST proxy.
type Proxy struct {
	config    Config
	callers   *web.Pool[*apis]
	consumers *consumer.Pool // of all callers; nil without version 2
}

// New returns a Proxy. It has no Kafka clients until the first request.
func New(c Config) *Proxy {
	p := &Proxy{config: c}
	p.callers = web.NewPool(p.open)
	if c.V2 != nil {
		p.consumers = v2.NewConsumers(*c.V2)
	}
	return p
}

// Close closes all consumer instances and Kafka clients.
func (p *Proxy) Close() {
	if p.consumers != nil {
		p.consumers.Close()
	}
	p.callers.Close()
}

// apis are the handlers of one caller.
type apis struct {
	http.ServeMux
	closers []func()
}

func (a *apis) Close() {
	for _, end := range a.closers {
		end()
	}
}

// backoffFor returns options for a caller's producers and consumers. Until it is closed, such a client requests
// the metadata of a denied topic as often as it may. Admin clients must not get them: they would cache metadata
// for as long.
func backoffFor(who *web.Caller) []kgo.Opt {
	if who.Dial != nil && who.Allows == nil && who.Principal == web.Anonymous {
		return nil // in a broker without an authorizer
	}
	return []kgo.Opt{kgo.MetadataMinAge(250 * time.Millisecond)}
}

func (p *Proxy) open(place *web.Place) (*apis, error) {
	all, who, registry := &apis{}, place.Caller(), p.config.Schemas(place)
	var as []kgo.Opt
	if who.Dial != nil {
		as = []kgo.Opt{kgo.SeedBrokers(strings.Split(who.Bootstrap, ",")...), client.Dialer(place.Dial)}
	}
	if p.config.V2 != nil {
		c := *p.config.V2
		c.Client = slices.Concat(c.Client, as)
		c.Producer, c.Consumer = slices.Concat(c.Producer, as, backoffFor(who)), slices.Concat(c.Consumer, as, backoffFor(who))
		c.Schemas, c.Consumers, c.Owner = registry, p.consumers, ownerOf(place)
		api, err := v2.New(c)
		if err != nil {
			return nil, err
		}
		all.closers = append(all.closers, api.Close)
		all.Handle("/", api)
	}
	if p.config.V3 != nil {
		c := *p.config.V3
		c.Client, c.Producer, c.Schemas = slices.Concat(c.Client, as), slices.Concat(c.Producer, backoffFor(who)), registry
		api, err := v3.New(c)
		if err != nil {
			all.Close()
			return nil, err
		}
		all.closers = append(all.closers, api.Close)
		all.Handle("/v3/", api)
	}
	return all, nil
}

// ownerOf returns to whom a caller's consumer instances belong. An instance reads with the address that
// has created it, so with an authorizer no other address may use it.
func ownerOf(place *web.Place) consumer.Owner {
	who := place.Caller()
	owner := consumer.Owner{Name: who.User, Hold: place.Hold}
	if who.Allows != nil {
		owner.Name = who.ID
	}
	if who.Principal != web.Anonymous {
		owner.User = who.User
	}
	return owner
}

// ServeHTTP implements http.Handler.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	who, err := p.config.Gate.Caller(r)
	if err != nil {
		p.fail(w, err)
		return
	}
	handler, release, err := p.callers.Acquire(who)
	if err != nil {
		p.fail(w, err)
		return
	}
	defer release()
	if who.Principal != web.Anonymous {
		var stop func()
		r, stop = p.whileValid(w, r, who)
		defer stop()
	}
	if p.config.Audit == nil {
		handler.ServeHTTP(w, r)
		return
	}
	e := audit.Event{Principal: who.Principal, Listener: p.config.Gate.Service, Operation: r.Method,
		Resource: r.URL.Path, Detail: r.URL.RawQuery}
	web.Audited(p.config.Audit, e, v3.IsAdministrative(r), handler).ServeHTTP(w, r)
}

// whileValid ends a request when its caller is revoked. A stream of records has no other time limit.
func (p *Proxy) whileValid(w http.ResponseWriter, r *http.Request, who *web.Caller) (_ *http.Request, stop func()) {
	ctx, cancel := p.config.Gate.Watch(r.Context(), who)
	interrupted := make(chan struct{})
	keep := context.AfterFunc(ctx, func() {
		defer close(interrupted)
		if web.IsRejection(context.Cause(ctx)) {
			_ = http.NewResponseController(w).SetReadDeadline(time.Now()) // fails only without a connection
		}
	})
	r = r.WithContext(ctx)
	r.Body = revocable{r.Body, ctx}
	return r, func() {
		if !keep() {
			<-interrupted // w must not be used after the request
		}
		cancel()
	}
}

// revocable is a body that fails with the rejection of its caller.
type revocable struct {
	io.ReadCloser
	valid context.Context
}

func (b revocable) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if cause := context.Cause(b.valid); web.IsRejection(cause) {
		return 0, explain(cause)
	}
	return n, err
}

func explain(err error) *cluster.Error {
	switch {
	case web.IsRejection(err):
		return &cluster.Error{Status: http.StatusUnauthorized, Code: 40101, Message: "Unauthorized: " + err.Error()}
	case errors.Is(err, web.ErrTooManyCallers):
		return &cluster.Error{Status: http.StatusTooManyRequests, Code: 42901, Message: err.Error()}
	}
	return &cluster.Error{Status: http.StatusServiceUnavailable, Code: 50302, Message: "The REST proxy is not ready: " + err.Error()}
}

func (p *Proxy) fail(w http.ResponseWriter, err error) {
	if web.IsRejection(err) {
		p.config.Gate.Challenge(w.Header())
	}
	e := explain(err)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(e.Status)
	_ = json.NewEncoder(w).Encode(e) // fails only if the client has left
}
