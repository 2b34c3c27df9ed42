package api

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/audit"
	"weir/protocol"
)

// auditRule says what the requests of an API key change. The node that the client talks to logs the
// changes: forwarded requests reach the controller without passing a handler.
type auditRule struct {
	// applies reports whether a request is an administrative change; nil means always. It must not
	// allocate for the requests of producers and consumers.
	applies func(s *Server, c *Call) bool
	// describe runs before the handler, which may modify the request. It adds the requested
	// changes, and returns a function that settles them by the response.
	describe func(x *changes, q kmsg.Request) func(Response)
}

func changesBy[Q kmsg.Request, R kmsg.Response](describe func(*changes, Q) func(R)) auditRule {
	return auditRule{describe: func(x *changes, q kmsg.Request) func(Response) {
		settle := describe(x, q.(Q))
		return func(r Response) { settle(r.(R)) }
	}}
}

func (r auditRule) when(applies func(*Server, *Call) bool) auditRule {
	r.applies = applies
	return r
}

// audited returns the row with a handler that notes the request for the lines of its denials, and logs
// its changes if the key has a rule. Handlers check permissions before the connection begins a request
// with another key, so the latest request is the denied one.
func audited(row Row, operation string) Row {
	rule, hasRule := auditRules[kmsg.Key(row.Key)]
	return Row{row.Key, func(s *Server, c *Call) (Response, error) {
		c.Session.request.Store(&operation)
		if !hasRule || rule.applies != nil && !rule.applies(s, c) || onlyValidates(c.Body) {
			return row.Handle(s, c)
		}
		x := s.beginChanges(c.Session, operation)
		if x == nil {
			return row.Handle(s, c)
		}
		settle := rule.describe(x, c.Body)
		resp, err := row.Handle(s, c)
		if err != nil { // malformed or too large, so nothing was done
			x.end(protocol.InvalidRequest)
			return resp, err
		}
		if p, ok := resp.(*Pending); ok {
			return x.await(p, settle), nil
		}
		settle(resp)
		x.end(protocol.None)
		return resp, nil
	}}
}

// await waits for a response apart from the connection, so that a client can neither delay the
// lines by not reading, nor hide the result by disconnecting.
func (x *changes) await(p *Pending, settle func(Response)) *Pending {
	var resp Response
	err := errNoAnswer
	waiting, stop := context.WithCancel(context.Background())
	done := make(chan struct{})
	x.s.Background(func(running context.Context) {
		defer close(done)
		defer recoverAndLog(x.s.Log)
		defer stop()
		defer context.AfterFunc(running, stop)()
		code := protocol.RequestTimedOut
		defer func() { x.end(code) }()
		if resp, err = p.Wait(waiting); err == nil {
			settle(resp)
			code = protocol.None
		}
	})
	return &Pending{Held: p.Held, Wait: func(ctx context.Context) (Response, error) {
		select {
		case <-done:
			return resp, err
		case <-ctx.Done():
			limit := time.AfterFunc(maxForward, stop) // the request's own timeout may be weeks
			context.AfterFunc(waiting, func() { limit.Stop() })
			return nil, ctx.Err()
		}
	}}
}

// auditEvent returns an event that names the client.
func (s *Session) auditEvent(operation string) audit.Event {
	e := audit.Event{Principal: s.Principal, Address: s.RemoteHost, Listener: s.ListenerName, Operation: operation,
		Service: s.Service}
	if request := s.request.Load(); request != nil {
		e.Request = *request
	}
	if s.RemotePort != "" && s.Service == "" { // a service passes on no port
		e.Address = net.JoinHostPort(s.RemoteHost, s.RemotePort)
	}
	return e
}

// target is what one line is about: a resource, or a part of it such as a partition.
type target struct {
	kind, name, part string
	topic            string // of a group's offsets
}

// maxTargets limits the memory of a request's changes. Further targets get their lines from the
// response alone, without details.
const maxTargets = 10_000

// changes holds the changes of one request until their results are known. Each target gets one line.
type changes struct {
	s       *Server
	who     *Session
	event   audit.Event
	record  func(audit.Event)
	order   []target
	targets map[target]*targetChange
	isFull  bool  // there are more than maxTargets
	code    int16 // the response's error code for the whole request
}

type targetChange struct {
	detail      string
	code        int16
	isSettled   bool
	isDropped   bool
	isAmbiguous bool // any error leaves the result unknown
}

// beginChanges returns nil if the changes are not logged here. The control API logs its own, and
// those of the broker itself have no session.
func (s *Server) beginChanges(who *Session, operation string) *changes {
	record := s.Audit.BeginChange()
	if record == nil || who == nil || who.isControl {
		return nil
	}
	return &changes{s: s, who: who, event: who.auditEvent(operation), record: record, targets: map[target]*targetChange{}}
}

// add adds a target if it is new, and appends to its details.
func (x *changes) add(t target, format string, args ...any) {
	c := x.targets[t]
	if c == nil {
		if len(x.order) == maxTargets {
			x.isFull = true
			return
		}
		c = new(targetChange)
		x.targets[t] = c
		x.order = append(x.order, t)
	}
	if len(c.detail) <= audit.MaxField {
		c.detail = joinWords(c.detail, fmt.Sprintf(format, args...))
	}
}

func joinWords(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + " " + b
}

// settle sets the result for a target. If a request names a target twice, an error for one of the
// entries does not hide the success of the other.
func (x *changes) settle(t target, code int16) {
	x.add(t, "")
	if c := x.targets[t]; c == nil {
		x.log(t, &targetChange{}, code)
	} else if !c.isSettled || code == 0 {
		c.isSettled, c.code = true, code
	}
}

// drop omits the line for a target that the response names more exactly, unless it is settled too.
func (x *changes) drop(t target) {
	if c := x.targets[t]; c != nil {
		c.isDropped = true
	}
}

func (x *changes) log(t target, c *targetChange, errorCode int16) {
	e := x.event
	// The reason is only the code, because error messages can quote the values of configs.
	switch code := protocol.Code(errorCode); {
	case code == protocol.None:
	case audit.IsDenial(code):
		return // Server.may has logged it
	case c.isAmbiguous, mayHaveApplied(code):
		e.Result, e.Reason = audit.Unknown, code.String()
	default:
		e.Result, e.Reason = audit.Failed, code.String()
	}
	e.Resource, e.Detail = audit.Resource(t.kind, t.name), joinWords(t.part, c.detail)
	e.Topic = t.topic
	x.record(e)
}

// mayHaveApplied reports whether a change can have taken effect despite an error, for example
// because the leader changed after the write.
func mayHaveApplied(code protocol.Code) bool {
	switch code {
	case protocol.RequestTimedOut, protocol.UnknownServerError, protocol.NetworkException,
		protocol.NotController, protocol.NotCoordinator, protocol.CoordinatorNotAvailable,
		protocol.NotLeaderOrFollower, protocol.NotEnoughReplicasAfterAppend, protocol.KafkaStorageError:
		return true
	}
	return false
}

// end writes the lines. Unsettled targets get the code of the whole request, which is failure if
// there is no response.
func (x *changes) end(failure protocol.Code) {
	if failure != protocol.None {
		x.code = int16(failure)
	}
	for _, t := range x.order {
		if c := x.targets[t]; c.isSettled {
			x.log(t, c, c.code)
		} else if !c.isDropped {
			x.log(t, c, x.code)
		}
	}
	if x.isFull && x.code != 0 {
		x.log(clusterTarget(fmt.Sprintf("more resources than the %d listed", maxTargets)), &targetChange{}, x.code)
	}
}
