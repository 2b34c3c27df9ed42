package registry

import (
	"errors"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"weir/internal/net/httpmemory"
	"weir/schema/state"
)

const ownType = "application/vnd.schemaregistry.v1+json"

// text is an answer that is JSON already.
type text string

// noContent is a response without a body.
type noContent struct{}

// serve returns the HTTP handler for a route.
func (s *server) serve(to route) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		kind := chooseType(r.Header.Values("Accept"))
		if kind == "" {
			writeError(w, httpError(http.StatusNotAcceptable))
			return
		}
		w.Header().Set("Content-Type", kind)
		q := &request{Request: r, w: w}
		err := checkContext(r.PathValue("context"))
		if err == nil {
			err = s.admit(q, to.needs)
		}
		var answer any
		if err == nil {
			answer, err = to.handle(s, q)
		}
		s.auditRequest(q, answer, err)
		if err == nil && r.Method == http.MethodGet { // others have reserved more for their body
			err = httpmemory.FromContext(r.Context()).Reserve(r.Context(), textCost*findLongest(answer))
		}
		var known *state.Error
		switch {
		case errors.Is(err, errForwarded):
		case errors.As(err, &known):
			writeError(w, known)
		case httpmemory.IsRefusal(err):
			writeError(w, &state.Error{Code: httpmemory.Status(err), Message: err.Error()})
		case r.Context().Err() != nil: // the client has disconnected
		case err != nil:
			s.Log.Warn("a request to the schema registry failed", "path", r.URL.Path, "error",
				err.Error())
			writeError(w, &state.Error{
				Code:    50001,
				Message: "Error in the backend data store: " + err.Error(),
			})
		case answer == noContent{}:
			w.WriteHeader(http.StatusNoContent)
		default:
			writeJSON(w, http.StatusOK, answer)
		}
	})
}

// chooseType returns the type of the response that a client prefers, or "" if it accepts none.
func chooseType(accept []string) string {
	all := strings.Join(accept, ",")
	if strings.TrimSpace(all) == "" {
		return ownType
	}
	best := ""
	weight := -1.0
	for _, entry := range strings.Split(all, ",") {
		kind, parameters, err := mime.ParseMediaType(entry)
		switch {
		case err != nil:
			continue
		case kind == "*/*", kind == "application/*", kind == "application/octet-stream":
			kind = ownType
		case !acceptedTypes[kind]:
			continue
		}
		wanted, err := strconv.ParseFloat(parameters["q"], 64)
		if err != nil {
			wanted = 1
		}
		if wanted > weight {
			best, weight = kind, wanted
		}
	}
	return best
}

// textCost is how many bytes of memory the answer needs for each byte of its longest schema. The
// other schemas of a list are written before or after it.
const textCost = 4

// findLongest returns the length of the longest schema in an answer.
func findLongest(answer any) (longest int) {
	switch a := answer.(type) {
	case text:
		longest = len(a)
	case shownSchema:
		longest = len(a.Text)
	case shownVersion:
		longest = len(a.Text)
	case []shownVersion:
		for i := range a {
			longest = max(longest, len(a[i].Text))
		}
	}
	return longest
}

// writeJSON fails only if the client has disconnected.
func writeJSON(w http.ResponseWriter, status int, answer any) {
	w.WriteHeader(status)
	if raw, ok := answer.(text); ok {
		_, _ = w.Write([]byte(raw))
		return
	}
	_ = httpmemory.WriteJSON(w, answer)
}

func writeError(w http.ResponseWriter, e *state.Error) {
	if w.Header().Get("Content-Type") == "" {
		w.Header().Set("Content-Type", ownType)
	}
	writeJSON(w, e.Status(), struct {
		Code    int    `json:"error_code"`
		Message string `json:"message"`
	}{e.Code, e.Message})
}

// httpStatus returns a status with its name, such as "404 Not Found".
func httpStatus(status int) string { return strconv.Itoa(status) + " " + http.StatusText(status) }
