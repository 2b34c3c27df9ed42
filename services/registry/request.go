package registry

import (
	"errors"
	"fmt"
	"math"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"unicode"

	"weir/internal/net/httpmemory"
	"weir/schema/state"
)

// maxBody limits the body of a request. A schema has to fit into a record of the topic.
const maxBody = 16 << 20

// bodyCost is how many bytes of memory a request needs for each byte of its body.
const bodyCost = 5

// elementCost is how many bytes it needs for each reference, rule or property.
const elementCost = 200

// request is a request with the parameters that several routes have.
type request struct {
	*http.Request
	w    http.ResponseWriter
	body []byte // as far as it was read
	user User   // nil if clients need no login

	// For the routes of encryption keys:
	keys       Store  // replaces the server's Store in a change
	keySubject string // the subject, or the target of its alias

	// For the audit trail:
	operation    string // the change that was attempted
	isUnchanged  bool   // it succeeded without a record
	leaderStatus int    // of the leader's response, if it was forwarded
}

// subject returns the full name of the subject in the path, and "" if the path has none.
func (q *request) subject() string {
	// A record of the topic could not have other bytes.
	name := strings.ToValidUTF8(q.PathValue("subject"), "\ufffd")
	return state.CleanSubject(q.qualify(name))
}

// checkSubject returns an error for a name that no subject can have.
func checkSubject(name string) error {
	bare := state.NameInContext(name)
	if strings.ContainsFunc(name, unicode.IsControl) || bare == "__GLOBAL" || bare == "__EMPTY" {
		return &state.Error{
			Code:    42208,
			Message: fmt.Sprintf("The specified subject '%s' is not a valid.", name),
		}
	}
	return nil
}

// checkContext returns an error for a name that no context can have.
func checkContext(name string) error {
	if strings.Contains(strings.TrimSuffix(strings.TrimPrefix(name, ":"), ":"), ":") {
		return &state.Error{
			Code:    http.StatusBadRequest,
			Message: "Context name cannot contain a colon",
		}
	}
	return nil
}

// qualify adds the context in the path to the name of a subject.
func (q *request) qualify(name string) string {
	context := q.PathValue("context")
	if context == "" || strings.HasPrefix(name, ":.") || strings.HasPrefix(name, ":*:") {
		return name
	}
	return state.QualifySubject(context, name)
}

// flag returns a parameter that is true or false. Python's client sends both with a capital letter.
func (q *request) flag(name string) bool {
	return strings.EqualFold(q.URL.Query().Get(name), "true")
}

// format returns the name of the form in which the client wants the text of a schema.
func (q *request) format() string { return q.URL.Query().Get("format") }

// number returns a parameter that is a number. Like Jersey, the registry does not find a page whose
// parameter is no number.
func (q *request) number(name string, missing int) (int, error) {
	text := q.URL.Query().Get(name)
	if text == "" {
		return missing, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return 0, httpError(http.StatusNotFound)
	}
	return int(n), nil
}

// id returns the id of a schema in the path.
func (q *request) id() (int32, error) {
	id, err := strconv.ParseInt(q.PathValue("id"), 10, 32)
	if err != nil {
		return 0, httpError(http.StatusNotFound)
	}
	return int32(id), nil
}

// version returns the number of a version in the path. "latest" and -1 are the latest version.
func (q *request) version() (int32, error) {
	text := q.PathValue("version")
	if strings.EqualFold(text, "latest") {
		return state.Latest, nil
	}
	number, err := strconv.ParseInt(strings.TrimSpace(text), 10, 32)
	if err != nil || number < 1 && number != state.Latest || number > math.MaxInt32 {
		return 0, &state.Error{Code: 42202,
			Message: fmt.Sprintf("The specified version '%s' is not a valid version id. "+
				"Allowed values are between [1, 2^31-1] and the string \"latest\"", text)}
	}
	return int32(number), nil
}

// selection returns which versions the client wants to see.
func (q *request) selection() state.Selection {
	switch {
	case q.flag("deletedOnly"), q.flag("deleted_only"):
		return state.OnlyDeleted
	case q.flag("deleted"):
		return state.WithDeleted
	}
	return state.OnlyActive
}

// page returns the part of a list that the parameters offset and limit select. A limit of 0 or less
// stands for no limit.
func page[T any](q *request, all []T) ([]T, error) {
	offset, err := q.number("offset", 0)
	if err != nil {
		return nil, err
	}
	limit, err := q.number("limit", -1)
	if err != nil {
		return nil, err
	}
	all = all[min(max(offset, 0), len(all)):]
	if limit > 0 {
		all = all[:min(limit, len(all))]
	}
	if all == nil {
		all = []T{} // an empty list, and not null
	}
	return all, nil
}

// acceptedTypes are the types of bodies that clients send and accept.
var acceptedTypes = map[string]bool{
	"application/vnd.schemaregistry.v1+json": true,
	"application/vnd.schemaregistry+json":    true,
	"application/json":                       true,
	"application/octet-stream":               true,
}

// readBody decodes the JSON body of a request.
func (q *request) readBody(into any) error {
	kind, _, err := mime.ParseMediaType(q.Header.Get("Content-Type"))
	if q.Header.Get("Content-Type") != "" && (err != nil || !acceptedTypes[kind]) {
		return httpError(http.StatusUnsupportedMediaType)
	}
	body, err := httpmemory.ReadBody(q.w, q.Request, maxBody, bodyCost)
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		return &state.Error{
			Code:    http.StatusRequestEntityTooLarge,
			Message: fmt.Sprintf("The request has more than %d bytes", maxBody),
		}
	case err != nil:
		return err
	}
	q.body = body // the request may be forwarded later
	memory := httpmemory.FromContext(q.Context())
	err = memory.Reserve(q.Context(), elementCost*httpmemory.CountElements(body, math.MaxInt)-len(body))
	if err != nil {
		return err
	}
	return decodeBody(body, into)
}
