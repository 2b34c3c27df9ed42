package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
)

// forwardTimeout limits requests to the controller that have no timeout of their own.
func (s *Server) forwardTimeout() time.Duration {
	return s.Config.Duration("request.timeout.ms")
}

// respondLater runs f in a new goroutine, and returns a Pending for its response. f must not use
// the request's body, whose memory may be reused before f returns. f runs to its end even if the
// client disconnects. respondLater recovers from panics of f.
func respondLater(log *slog.Logger, f func() Response) *Pending {
	done := make(chan Response, 1)
	go func() {
		defer close(done)
		defer recoverAndLog(log)
		done <- f()
	}()
	return &Pending{Wait: func(ctx context.Context) (Response, error) {
		select {
		case r, ok := <-done:
			if !ok {
				return nil, errNoAnswer
			}
			return r, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}}
}

// errNoAnswer closes the connection after a panic in the goroutine of a request.
var errNoAnswer = errors.New("the request failed without a response")

// recoverAndLog recovers from a panic and logs it. Defer it in goroutines outside of a connection.
func recoverAndLog(log *slog.Logger) {
	if p := recover(); p != nil {
		log.Error("panic while handling a request; closing the connection", "panic", p,
			"stack", string(debug.Stack()))
	}
}

// submit sends a request to the controller and returns its response. An error that is a code stands
// for the whole request. As in Kafka, a request whose timeout has already expired is not sent.
func submit[R kmsg.Response](to Controller, timeout time.Duration, req kmsg.Request) (R, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var none R
	if ctx.Err() != nil {
		return none, protocol.RequestTimedOut
	}
	resp, err := to.Submit(ctx, req)
	if err != nil {
		return none, err
	}
	r, ok := resp.(R)
	if !ok {
		return none, fmt.Errorf("the controller responded to %T with %T", req, resp)
	}
	return r, nil
}

// quotaClient identifies the client whose controller_mutation_rate quota a request counts against.
// strict means that the client knows THROTTLING_QUOTA_EXCEEDED.
func (c *Call) quotaClient(strict bool) *controller.Client {
	return &controller.Client{
		User:     c.Session.User(),
		ClientID: string(c.Header.ClientID),
		Strict:   strict,
	}
}

// addClient adds the client to the context of a request for the controller. The client may be nil.
func addClient(client *controller.Client, req kmsg.Request) kmsg.Request {
	if client == nil {
		return req
	}
	return &controller.ClientRequest{Request: req, Client: *client}
}

// forward sends a request to the controller and answers with its response. If that fails, it
// answers with what refuse returns for the code.
func forward[Q kmsg.Request](
	s *Server, timeout time.Duration, q Q, refuse func(code protocol.Code) Response,
) (Response, error) {
	q, err := copyRequest(q)
	if err != nil {
		return nil, err
	}
	return s.forwardDetached(timeout, q, refuse), nil
}

// forwardDetached is forward for a request that copyRequest has already copied.
func (s *Server) forwardDetached(
	timeout time.Duration, q kmsg.Request, refuse func(code protocol.Code) Response,
) Response {
	return respondLater(s.Log, func() Response {
		resp, err := submit[kmsg.Response](s.Controller, timeout, q)
		if err != nil {
			return refuse(s.submitErrorCode(err))
		}
		return resp
	})
}

// forwardForClient is forward for a request whose response depends on the principal of the client.
func forwardForClient[Q kmsg.Request](
	s *Server, c *Call, q Q, refuse func(code protocol.Code) Response,
) (Response, error) {
	q, err := copyRequest(q)
	if err != nil {
		return nil, err
	}
	who := c.quotaClient(false)
	return respondLater(s.Log, func() Response {
		resp, err := submit[kmsg.Response](s.Controller, s.forwardTimeout(), addClient(who, q))
		if err != nil {
			return refuse(s.submitErrorCode(err))
		}
		return resp
	}), nil
}

// refuseWith returns a function that puts a code and its message into the fields of a response that
// stand for the whole request.
func refuseWith(resp Response, errorCode *int16, message **string) func(code protocol.Code) Response {
	return func(code protocol.Code) Response {
		*errorCode = int16(code)
		*message = text(code.Message())
		return resp
	}
}

// submitErrorCode returns the client's error code for an error of submit. It logs errors without a
// code, because the client gets no details.
func (s *Server) submitErrorCode(err error) protocol.Code {
	var code protocol.Code
	switch {
	case err == nil:
		return protocol.None
	case errors.As(err, &code):
		return code
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return protocol.RequestTimedOut
	}
	s.Log.Error("a request to the controller failed", "error", err.Error())
	return protocol.UnknownServerError
}

// maxForward is how long a Kafka broker tries to reach the controller for a request, whatever the
// timeout in the request is.
const maxForward = time.Minute

// timeoutOf returns what is left of the timeout in a request. The timeout starts when the request
// is received. Zero and negative timeouts have expired by then, and Kafka answers
// REQUEST_TIMED_OUT.
//
// Use forwardTimeout for requests whose timeout Kafka ignores: ListPartitionReassignments,
// UpdateFeatures and AddRaftVoter.
func (s *Server) timeoutOf(c *Call, timeoutMs int32) time.Duration {
	left := min(time.Duration(timeoutMs)*time.Millisecond, maxForward)
	if !c.Received.IsZero() {
		left -= s.Now().Sub(c.Received)
	}
	return left
}

// text returns a nullable string for a response; "" becomes null.
func text(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// copyRequest copies a request, so that the copy can be used after the handler has returned.
func copyRequest[Q kmsg.Request](q Q) (Q, error) {
	c := kmsg.RequestForKey(q.Key())
	c.SetVersion(q.GetVersion())
	body, err := protocol.Append(nil, q)
	if err == nil {
		err = c.ReadFrom(body)
	}
	return c.(Q), err
}
