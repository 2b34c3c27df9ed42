package findings

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"weir/internal/text/quantity"
)

// HTTPRequest is a kind of request to the schema registry or the REST proxy.
type HTTPRequest struct {
	Service      string // such as "schema registry"
	Method, Path string
}

type httpRejection struct {
	HTTPRequest
	status int
	rejected
}

// These are net/http's, which a pure package must not import.
const (
	statusBadRequest   = 400
	statusUnauthorized = 401
	statusNotFound     = 404
	statusConflict     = 409
)

// HTTPRejections has the RejectedRequests facts of the HTTP services. Its zero value is empty. It is not safe for
// concurrent use.
type HTTPRejections struct {
	all        []httpRejection // the newest comes last
	overflowed bool
}

// maxHTTPRejections is small, because each request is compared with all of them.
const maxHTTPRejections = 100

// Note records the status of a response, with the message of an error.
func (h *HTTPRejections) Note(now time.Time, q HTTPRequest, status int, message string) {
	if status < statusBadRequest {
		h.all = slices.DeleteFunc(h.all, func(x httpRejection) bool { return x.isStepTo(q) })
		return
	}
	if status == statusNotFound && q.isProbe() {
		return
	}
	q.Method, q.Path = clip(q.Method), clip(q.Path)
	x := httpRejection{q, status, rejected{first: now}}
	if i := slices.IndexFunc(h.all, func(old httpRejection) bool { return old.HTTPRequest == q && old.status == status }); i >= 0 {
		x = h.all[i]
		h.all = slices.Delete(h.all, i, i+1)
	} else if len(h.all) == maxHTTPRejections {
		h.all, h.overflowed = h.all[1:], true
	}
	x.reason, x.times, x.last = clip(message), x.times+1, now
	h.all = append(h.all, x)
}

// isProbe reports whether a request asks for something optional. Confluent's serializers send these.
func (q HTTPRequest) isProbe() bool {
	below := q.Path
	if rest, ok := strings.CutPrefix(below, "/contexts/"); ok {
		below = rest[max(strings.Index(rest, "/"), 0):]
	}
	return q.Method == "GET" && slices.ContainsFunc([]string{"/associations/", "/config/", "/mode/"}, func(prefix string) bool {
		return strings.HasPrefix(below, prefix)
	})
}

// isStepTo reports whether a rejection was only a step to a request that has succeeded: a client authenticates after
// a challenge, and creates what it has looked for. For a schema, it looks at several paths of the subject.
func (x httpRejection) isStepTo(q HTTPRequest) bool {
	switch subject := q.registers(); {
	case x.status == statusUnauthorized:
		return x.HTTPRequest == q
	case x.status != statusNotFound || x.Service != q.Service:
		return false
	case subject != "":
		return strings.Contains(x.Path+"/", "/"+subject+"/")
	}
	// The body of another POST can name another schema or partition.
	return x.Method == "GET" && (x.HTTPRequest == q || q.Method == "POST" && path.Dir(x.Path) == q.Path)
}

// registers returns the subject in which a request registers a schema, or "".
func (q HTTPRequest) registers() string {
	prefix, hasVersions := strings.CutSuffix(q.Path, "/versions")
	_, subject, _ := strings.Cut(prefix, "/subjects/")
	if !hasVersions || q.Method != "POST" || strings.Contains(prefix, "/compatibility/subjects/") {
		return ""
	}
	return subject
}

// Facts returns the rejections, and whether there were more than it keeps.
func (h *HTTPRejections) Facts(now time.Time) (all []Finding, overflowed bool) {
	for _, x := range h.all {
		all = append(all, Finding{
			Name: RejectedRequests, Severity: Fact, Instance: fmt.Sprint(x.HTTPRequest, x.status), FirstSeen: x.first, LastSeen: x.last,
			Evidence: fmt.Sprintf("The %s rejected %s %q with status %d, most recently %s ago: %q.", x.Service,
				quantity.Of(x.times, "request"), x.Method+" "+x.Path, x.status, span(now.Sub(x.last)), strings.TrimSuffix(x.reason, ".")),
			Fix: x.advice(),
		})
	}
	return all, h.overflowed
}

func (x httpRejection) advice() string {
	switch {
	case x.status == statusConflict && x.registers() != "":
		return "Make the schema compatible with the subject's earlier versions, or change the subject's compatibility level."
	case x.status == statusNotFound:
		return "Create it first, or correct its name."
	}
	return otherErrorAdvice
}
