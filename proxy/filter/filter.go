package filter

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/buffer"
	"weir/protocol"
)

// Filter takes part in the exchanges of a virtual cluster. A Filter serves all connections, so its
// hooks must be safe for concurrent use. A hook that panics closes only the connection that it was
// called for.
type Filter interface {
	// Hooks is called once, when the chain is created.
	Hooks() []Hook
}

// Limiter is a Filter that hides API keys or versions from clients.
type Limiter interface {
	// Limit returns the highest version of an API that clients may use. A negative version
	// hides the API.
	Limit(a protocol.API) int16
}

// Warner is a Filter that can run although its configuration has mistakes, such as a setting that
// it does not support. Each warning is an error in weir proxy check, and is logged as one when the
// proxy starts or reloads. Those of the mask filter also fail the start or reload.
type Warner interface {
	// Warnings returns one message for each mistake: what is wrong, and what to do.
	Warnings() []string
}

// EveryKey as the Key of a Hook stands for all API keys. Such a hook must not set Request or
// Response, as every message would have to be decoded for them.
const EveryKey int16 = -1

// Hook is what a filter does with one API key. The proxy decodes a request or response only if a
// filter has a hook for it.
type Hook struct {
	Key int16
	// Before is called with the request header only. An error refuses the request, see Request.
	Before func(*Exchange) error
	// Request may change the request. If it returns a response, that response answers the
	// request, and later filters and the cluster do not see the request. An error of type
	// *Refused answers the request with its code; any other error closes the connection.
	// Records and other byte slices are valid only during the call.
	Request func(*Exchange, kmsg.Request) (kmsg.Response, error)
	// Response may change the response. An error of type *Refused replaces the error codes in
	// the response; any other error closes the connection.
	Response func(*Exchange, kmsg.Response) error
	// After is called when the exchange is complete and the response has been written.
	After func(*Exchange)

	// Until is the last request version for which Response is called; 0 means all versions. If
	// the hook has a Start and the request was read as a whole, Response is called for all
	// versions.
	Until int16
	// Start is a cheaper alternative to Request for Produce requests with one topic. It may
	// change the start of the request, and the proxy forwards the records unread. It is used
	// only if no other hook needs the whole request. If it returns false, Request is called
	// with the original request.
	Start func(*Exchange, *protocol.ProduceStart) bool
	// OnDemand declares that Request changes nothing, and needs to be called only after Exchange.DemandRequest.
	OnDemand bool
	// Prefix declares that Response for Fetch only removes this prefix from topic names. The
	// proxy can then do so without reading the records.
	Prefix string
}

// OnRequest returns a Hook that calls f for requests of its type.
func OnRequest[T any, P interface {
	*T
	kmsg.Request
}](f func(*Exchange, P) (kmsg.Response, error)) Hook {
	return Hook{Key: P(new(T)).Key(), Request: func(x *Exchange, r kmsg.Request) (kmsg.Response, error) {
		return f(x, r.(P))
	}}
}

// OnResponse returns a Hook that calls f for responses of its type.
func OnResponse[T any, P interface {
	*T
	kmsg.Response
}](f func(*Exchange, P) error) Hook {
	return Hook{Key: P(new(T)).Key(), Response: func(x *Exchange, r kmsg.Response) error {
		return f(x, r.(P))
	}}
}

// Exchange is a request and its response. Only one goroutine uses it at a time.
type Exchange struct {
	Context  context.Context // ends with the connection
	Cluster  string          // the name of the virtual cluster
	Broker   int32           // the broker whose address the client uses; -1: bootstrap
	Client   Client
	ClientID string // as the client sent it; later hooks see a change, the cluster does not
	Key      int16
	Version  int16
	Received time.Time
	Took     time.Duration // the time until the response was written; set for After
	Bytes    int           // the size of the request frame
	TooLarge bool          // the request is a Produce that the proxy lacks the memory to decode
	Answered int           // the size of the response frame; set for After
	Code     protocol.Code // the error code of a refusal; set for After
	// DeniedTopic is a topic for which a filter has set an authorization error, for the audit trail.
	DeniedTopic string
	// A filter may set it to send the request twice; the client gets the second response.
	Twice bool

	// Asker sends a request of a filter to the cluster; nil if there is no cluster. Filters
	// call Ask instead.
	Asker func(kmsg.Request) (kmsg.Response, error)

	// Flush sends earlier requests of the connection that the proxy has not sent yet; nil if there
	// are none. Wait calls it.
	Flush func() error

	// PeekProduce returns the start of a Produce request without making the proxy hold the request. Only
	// Before hooks may call it, and the result's slices end with the next call of Ask. It may be nil.
	PeekProduce func() (protocol.ProduceStart, error)

	// Memory counts what Request hooks add to the request; nil if nothing is counted.
	Memory Memory

	chain        *Chain
	sawOnlyStart bool   // Start was used instead of Request
	isDemanded   bool   // see DemandRequest
	values       []any  // set by Set, one for each filter
	firstFilter  int    // index of the first filter that takes part
	endFilter    int    // one more than the index of the last filter that saw the request
	running      int    // index of the filter that is running
	skipped      uint64 // the filters that called SkipResponse, as bits by index
	recipients   []Recipient
	copied       uint64 // the filters that called CopyRequest, as bits by index
	// Memory of changed records. The request and the response can end in any order.
	requestBuffers, responseBuffers []*buffer.Buffer
}

// Ask sends a request to the cluster and waits for the response. Only Before and Request hooks may
// call it. The request passes the filters after the running one, like the request of the exchange.
func (x *Exchange) Ask(r kmsg.Request) (kmsg.Response, error) {
	if x.Asker == nil {
		return nil, errors.New("cannot send a request to the cluster: Exchange.Asker is nil")
	}
	inner := *x
	inner.Key = r.Key()
	inner.Version = r.GetVersion()
	inner.values = nil
	inner.skipped = 0
	inner.requestBuffers = nil
	inner.responseBuffers = nil
	inner.firstFilter = x.running + 1
	inner.endFilter = len(x.chain.filters)
	resp, err := inner.Request(r)
	if resp == nil && err == nil {
		resp, err = x.Asker(r)
	}
	if err != nil {
		return nil, err
	}
	resp.SetVersion(inner.Version)
	return resp, inner.Response(resp)
}

// Set stores a value for the other hooks of the running filter in the same exchange.
func (x *Exchange) Set(v any) {
	if x.values == nil {
		x.values = make([]any, len(x.chain.filters))
	}
	x.values[x.running] = v
}

// SkipResponse declares that the running filter does not need the response to this request. Before
// and Request hooks may call it. If no other filter needs the response, the proxy forwards it
// without decoding it.
func (x *Exchange) SkipResponse() { x.skipped |= 1 << x.running }

// DemandRequest makes the proxy decode the request for a Hook with OnDemand, unless it is TooLarge. Only
// Before hooks may call it.
func (x *Exchange) DemandRequest() { x.isDemanded = !x.TooLarge }

// Get returns the value stored by Set, or nil.
func (x *Exchange) Get() any {
	if x.values == nil {
		return nil
	}
	return x.values[x.running]
}

// Wait delays the exchange and all later ones on the same connection. It returns early if the
// connection ends.
func (x *Exchange) Wait(d time.Duration) error {
	if d <= 0 {
		return nil
	}
	if x.Flush != nil {
		if err := x.Flush(); err != nil {
			return err
		}
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-x.Context.Done():
		return context.Cause(x.Context)
	}
}

// Refused is an error that answers a request with an error code.
type Refused struct {
	Code protocol.Code
	Why  string
}

func (r *Refused) Error() string { return fmt.Sprintf("%s: %s", r.Code, r.Why) }

// Refuse returns a *Refused. The response carries the code wherever it has room for one.
func Refuse(code protocol.Code, why string) error { return &Refused{Code: code, Why: why} }

// Begins reports whether clients need an API key to start a connection: ApiVersions and the SASL
// requests.
func Begins(key int16) bool {
	switch kmsg.Key(key) {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate:
		return true
	}
	return false
}

// Key returns the API key with a Kafka name such as "Produce".
func Key(name string) (int16, error) {
	for _, a := range protocol.APIs {
		if a.Name == name {
			return a.Key, nil
		}
	}
	return 0, fmt.Errorf("unknown API %q; use a Kafka API name such as Produce", name)
}

// Keys returns the API keys with these names, or EveryKey if there are no names.
func Keys(names []string) ([]int16, error) {
	if len(names) == 0 {
		return []int16{EveryKey}, nil
	}
	var all []int16
	for _, name := range names {
		key, err := Key(name)
		if err != nil {
			return nil, err
		}
		all = append(all, key)
	}
	return all, nil
}
