package registry

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"weir/internal/report/audit"
	"weir/schema/state"
	"weir/security/acl"
)

// unchangedHeader marks the leader's response to a forwarded request that changed nothing.
const unchangedHeader = "Weir-Unchanged"

// auditEvent returns an event for an operation of the client on a subject.
func (q *request) auditEvent(operation, subject string) audit.Event {
	e := audit.Event{Address: q.RemoteAddr, Listener: "registry", Operation: operation,
		Service: cmp.Or(audit.Via(q.Context()), "registry"), Request: audit.RequestLine(q.Request)}
	if named, ok := q.user.(interface{ Principal() string }); ok {
		e.Principal = named.Principal()
	} else if q.user == nil {
		e.Principal = "User:ANONYMOUS"
	}
	if subject == "" {
		subject = "<global>"
	}
	e.Resource = audit.Resource("Subject", subject)
	return e
}

// isBrowsing reports whether the console looks up a schema for a page: that of a record, a topic's latest, or a
// listed subject. The registry's API has no authorized operations, so the console cannot ask first.
func (q *request) isBrowsing() bool {
	return audit.Via(q.Context()) == audit.Console && q.Method == http.MethodGet &&
		(q.subject() == "" || strings.HasSuffix(q.URL.Path, "/versions/latest") || q.may(acl.Describe, q.subject()))
}

// auditRequest logs a request that was denied, or that tried to change the state.
func (s *server) auditRequest(q *request, answer any, err error) {
	if d, ok := errors.AsType[*denial](err); ok {
		if !q.isBrowsing() {
			s.Audit.Denied(q.auditEvent(d.op.String(), d.subject))
		}
		return
	}
	// Each producer registers its schema again when it starts.
	if q.operation == "" || q.isUnchanged {
		return
	}
	e := q.auditEvent(q.operation, q.subject())
	status := http.StatusInternalServerError
	// The reason is only a code, because error messages quote schemas.
	switch known, isKnown := errors.AsType[*state.Error](err); {
	case err == nil:
		status = http.StatusOK
	case errors.Is(err, errForwarded):
		status = q.leaderStatus
	case isKnown:
		status = known.Status()
	}
	if status != http.StatusOK && status != http.StatusNoContent {
		e.Result, e.Reason = audit.Failed, "HTTP "+httpStatus(status)
	}
	if status >= http.StatusInternalServerError {
		e.Result = audit.Unknown
	}
	if err != nil {
		answer = nil
	}
	e.Detail = q.auditDetail(answer)
	s.Audit.Change(e)
}

func (q *request) auditDetail(answer any) string {
	var words []string
	switch a := answer.(type) {
	case registration:
		words = append(words, fmt.Sprintf("id=%d", a.ID))
	case int32:
		words = append(words, fmt.Sprintf("version=%d", a))
	case modeBody:
		words = append(words, "mode="+string(a.Mode))
	case configChange:
		if a.Level != nil {
			words = append(words, "compatibility="+string(*a.Level))
		}
	}
	for _, name := range []string{"permanent", "force", "recursive"} {
		if q.flag(name) {
			words = append(words, name)
		}
	}
	// Any client can send the header, so it must not suppress the line.
	if q.Header.Get(forwardedHeader) != "" {
		words = append(words, "forwarded")
	}
	return strings.Join(words, " ")
}
